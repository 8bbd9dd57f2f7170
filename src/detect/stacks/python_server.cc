// Finds the module of a Python project that defines its web application.

#include "base/shell_quote.h"
#include "base/strings.h"
#include "detect/stacks/python_project.h"
#include "expr/capture_adapter.h"

namespace nl::detect {
namespace {

constexpr std::size_t kPythonFilesSearchedMax = 300;

/// Returns true if the file imports a neighbor by its bare name, so it must run in its directory.
bool imports_neighbors(const SourceTree& tree, const std::string& file, std::string_view text) {
    const std::string directory = directory_of(file);
    return std::ranges::any_of(
               expr::all_captures(text, R"(^(?:from|import) (\w+))"),
               [&](const std::string& name) {
                   return (tree.has(directory + name + ".py") || tree.has(directory + name)) &&
                          directory + name + ".py" != file && !tree.has(name + ".py") &&
                          !tree.has(name);
               }
           ) &&
           !expr::contains_match(text, R"(^from \.)");
}

/// Returns the directory from which a file is imported, which is empty or ends in "/".
std::string import_root(const SourceTree& tree, const std::string& file, std::string_view text) {
    std::string directory = directory_of(file);
    if (imports_neighbors(tree, file, text) && !file.ends_with("__init__.py")) {
        return directory;
    }
    // backend/app/main.py imports its own package as `app`.
    const std::string package = expr::first_capture(directory, R"(/(\w+)/$)");
    if (!package.empty() &&
        expr::contains_match(text, fmt::format(R"(^(from|import) {}\b)", package))) {
        return directory.substr(0, directory.size() - package.size() - 1);
    }
    return "";
}

PythonServer server_in_file(
    const SourceTree& tree, const PythonProject& project, const std::string& file
) {
    const std::string text = tree.text(file);
    if (text.empty()) {
        return {};
    }
    if (expr::contains_match(text, "^import streamlit")) {
        return {
            fmt::format(
                "streamlit run {} --server.address 0.0.0.0 --server.port $PORT --server.headless "
                "true",
                shell_word(file)
            ),
            file
        };
    }
    const auto object_of = [&](std::string_view constructors) {
        return expr::first_capture(
            text,
            fmt::format(
                R"(^(\w+)(?:\s*[,=]\s*\w+|\s*:[^=\n]+|,\s*\w+,.*?)?\s*=\s*(?:\w+\.)?(?:{})\()",
                constructors
            )
        );
    };
    const bool uses_asgi = project.uses({"fastapi", "starlette", "quart", "litestar"});
    const bool uses_wsgi = project.uses({"flask", "bottle", "falcon"});
    std::string asgi =
        object_of("FastAPI|Starlette|Quart|Litestar|FastHTML|fast_app|get_asgi_application");
    std::string wsgi = object_of("Flask|APIFlask|Bottle|get_wsgi_application");
    if (wsgi.empty() && !object_of("Dash").empty()) {
        wsgi = expr::first_capture(text, R"(^(\w+)\s*=\s*\w+\.server\b)");
    }
    if (asgi.empty() && wsgi.empty() && (uses_asgi || uses_wsgi)) {
        const bool is_asgi = uses_asgi && !(uses_wsgi && text.contains("flask"));
        // A factory qualifies if all its parameters have defaults.
        const std::string factory = expr::first_capture(
            text, R"(^def ((?:create|make)_app)\((?:(?:[^=,()]+=[^,]*|\*+\w+),?\s*)*\))"
        );
        (is_asgi ? asgi : wsgi) = first_nonempty(
            {object_of(R"((?:create|make|get|init|build)_app\w*)"),
             factory.empty() ? ""
             : is_asgi       ? factory + " --factory"
                             : "'" + factory + "()'"}
        );
    }
    // A script may only import an application that is created inside a block, and run it.
    if (asgi.empty() && wsgi.empty() && project.uses({"flask"}) &&
        !project.uses({"flask-socketio"}) && !file.contains('/') &&
        !expr::contains_match(project.source, R"(^(app)\s*=\s*Flask\()") &&
        expr::contains_match(text, R"(^from \S+ import .*\b(app)\b)") &&
        expr::contains_match(text, R"(^\s*(app)\.run\()")) {
        wsgi = "app";
    }
    const std::string root = import_root(tree, file, text);
    const std::string path = file.substr(root.size(), file.rfind('.') - root.size());
    const std::string module =
        shell_word(strings::replace_all(strings::replace_all(path, "/__init__", ""), "/", "."));
    if (!asgi.empty()) {
        return {
            fmt::format(
                "uvicorn {}:{} {}--host 0.0.0.0 --port $PORT",
                module,
                asgi,
                root.empty() ? "" : "--app-dir " + shell_word(root) + " "
            ),
            file
        };
    }
    if (wsgi.empty()) {
        return {};
    }
    return {
        gunicorn_command(tree, root, module + ":" + wsgi),
        file,
        root.empty() ? module : shell_word(file)
    };
}

/// Returns the files in the order in which they are likely to be the entry point.
std::vector<std::string> python_entry_candidates(
    const SourceTree& tree, const PythonProject& project
) {
    std::vector<std::string> packages{"", "app/", "src/", "api/"};
    // The project's own package needs no __init__.py.
    for (const std::string parent : {"", "src/"}) {
        for (const std::string& name : tree.list(parent)) {
            if ((name == project.package_name() || tree.has(parent + name + "/__init__.py")) &&
                !name.starts_with("test") && expr::contains_match(name, R"(\A\w+\z)")) {
                packages.push_back(parent + name + "/");
            }
        }
    }
    // A library with a manual may have servers among its tools.
    const bool searches_all = tree.first_of({"mkdocs.yml", "mkdocs.yaml"}).empty();
    const std::vector<std::string> others =
        searches_all ? source_directories(tree) : std::vector<std::string>();
    std::vector<std::string> out;
    const auto add_usual_names = [&](const std::vector<std::string>& directories) {
        for (const std::string& directory : directories) {
            for (const char* name :
                 {"wsgi",
                  "asgi",
                  "app",
                  "main",
                  "server",
                  "application",
                  "api",
                  "run",
                  "index",
                  "hello",
                  "streamlit_app",
                  "__init__"}) {
                if (std::string file = directory + name + ".py";
                    file != "__init__.py" && tree.has(file)) {
                    out.push_back(std::move(file));
                }
            }
        }
    };
    const auto add_other_names = [&](const std::string& directory) {
        for (const std::string& name : tree.list(directory)) {
            if (name.ends_with(".py") && !name.contains("test") && !name.starts_with('_') &&
                std::ranges::count(name, '.') == 1) {
                out.push_back(directory + name);
            }
        }
    };
    // A script at the top usually configures the application that a package defines.
    add_usual_names({""});
    if (searches_all) {
        add_other_names("");
    }
    add_usual_names(packages);
    // Other modules may be helpers of a script that starts its own server.
    if (tree.first_of({"app.py", "main.py", "server.py"}).empty()) {
        add_usual_names(others);
        std::ranges::for_each(others, add_other_names);
    }
    out.resize(std::min(out.size(), kPythonFilesSearchedMax));
    return out;
}

}  // namespace

std::string gunicorn_command(
    const SourceTree& tree, const std::string& directory, const std::string& target
) {
    return fmt::format(
        "gunicorn --bind 0.0.0.0:$PORT {}{}{}",
        directory.empty() ? "" : "--chdir " + shell_word(directory) + " ",
        tree.has("gunicorn.conf.py") ? "" : "--threads 8 ",
        target
    );
}

PythonServer find_python_server(const SourceTree& tree, const PythonProject& project) {
    for (const std::string& file : python_entry_candidates(tree, project)) {
        if (PythonServer server = server_in_file(tree, project, file); !server.command.empty()) {
            return server;
        }
    }
    const std::string script = tree.first_of({"app.py", "main.py", "server.py"});
    return {script.empty() ? "" : "python3 " + script, script};
}

std::vector<std::string> python_variables(std::string_view source) {
    return expr::all_captures(
        source,
        R"(\b(?:environ(?:\.get)?|getenv|env(?:\.\w+)?|config|get_env\w*)[\[(]\s*["']([A-Z][A-Z0-9_]*)["'])"
    );
}

}  // namespace nl::detect
