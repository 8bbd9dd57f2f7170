// Python applications, installed with pip, uv, Poetry, PDM or Pipenv.

#include "base/format.h"
#include "base/strings.h"
#include "detect/stacks/stack.h"
#include "expr/capture_adapter.h"

namespace nl::detect {
namespace {

bool python_requires(const SourceTree& tree, std::string_view package) {
    std::string all;
    for (const char* file : {"requirements.txt", "pyproject.toml", "Pipfile", "setup.py"}) {
        all += tree.text(file) + "\n";
    }
    for (const std::string& name : tree.list("requirements")) {
        all += tree.text("requirements/" + name) + "\n";
    }
    return expr::contains_match(all, fmt::format(R"((?i)(^|[\s"'])({})($|[^\w-]))", package));
}

std::string requirements_file(const SourceTree& tree) {
    return tree.first_of(
        {"requirements.txt", "requirements/production.txt", "requirements/prod.txt"}
    );
}

/// Returns the newest Python that old releases of common packages support; empty if none is pinned.
std::string newest_python_for_pins(std::string_view requirements) {
    constexpr std::pair<const char*, const char*> kLimits[] = {
        {"3.9", R"(django==(2|3\.[01])|psycopg2-binary==2\.8|pyyaml==5)"},
        {"3.10", R"(django==(3\.2|4\.0)|psycopg2-binary==2\.9\.[1-4]|numpy==1\.2[12])"},
        {"3.11", R"(django==4\.1|psycopg2-binary==2\.9\.[5-8]|numpy==1\.2[3-5])"},
        {"3.12", R"(django==(4\.2|5\.0)|psycopg2-binary==2\.9\.9|numpy==(1\.26|2\.0))"},
    };
    for (const auto& [version, pins] : kLimits) {
        if (expr::contains_match(requirements, fmt::format(R"((?i)^({})\b)", pins))) {
            return version;
        }
    }
    return "";
}

/// Returns the version for which the dependencies were pinned. They may have no wheels for others.
std::string implied_python_version(const SourceTree& tree) {
    constexpr const char* kHeader = R"((?i)^#.*pip-compile with python (3\.\d+))";
    if (const std::string file = requirements_file(tree); !file.empty()) {
        return first_nonempty({tree.find(file, kHeader), newest_python_for_pins(tree.text(file))});
    }
    return first_nonempty(
        {tree.find(
             tree.first_of({".readthedocs.yaml", ".readthedocs.yml"}),
             R"(^ +python: *["']?(3\.\d+))"
         ),
         tree.find("docs/requirements.txt", kHeader)}
    );
}

/// `then` is appended to the installation command.
void add_python_install(const SourceTree& tree, const std::string& then, StackPlan& plan) {
    const std::string project = tree.text("pyproject.toml");
    const std::string requirements = requirements_file(tree);
    const bool has_local = expr::contains_match(
        project + tree.text("Pipfile"), R"(\b(path|workspace|dynamic)\s*[=\]]|file:)"
    );
    const auto install =
        [&](std::initializer_list<const char*> files, const std::string& command, bool reads_source
        ) { plan.values["install"] = dependency_steps(tree, files, command + then, reads_source); };
    std::string& tools = plan.values["tools"];
    if (tree.has("uv.lock")) {
        tools =
            "RUN pip install uv\nENV UV_PROJECT_ENVIRONMENT=/opt/venv "
            "UV_PYTHON=/opt/venv/bin/python UV_NO_CACHE=1 UV_NO_SYNC=1";
        install(
            {"pyproject.toml", "uv.lock"},
            "uv sync --frozen --no-dev --inexact --no-install-project",
            has_local
        );
        plan.values["install"] += "\nRUN uv sync --frozen --no-dev --inexact";
    } else if (tree.has("poetry.lock") ||
               (requirements.empty() && project.contains("[tool.poetry"))) {
        tools = "RUN pip install poetry";
        install(
            {"pyproject.toml", "poetry.lock"},
            "poetry install --no-cache --only main --no-root",
            has_local
        );
        plan.values["install"] +=
            project.contains(".scripts]") ? "\nRUN poetry install --only-root" : "";
    } else if (tree.has("pdm.lock")) {
        tools = "RUN pip install pdm";
        install({"pyproject.toml", "pdm.lock"}, "pdm sync --prod --no-self", has_local);
    } else if (tree.has("Pipfile.lock") || (requirements.empty() && tree.has("Pipfile"))) {
        tools = "RUN pip install pipenv";
        install(
            {"Pipfile", "Pipfile.lock"},
            tree.has("Pipfile.lock") ? "pipenv sync" : "pipenv install",
            has_local
        );
    } else if (!requirements.empty()) {
        // Options such as -r and -e, and local paths, refer to other files.
        const bool reads_source = expr::contains_match(
            tree.text(requirements),
            R"(^\s*(-[rcef]|--(req|con|edit|find)|\.|[\w.-]+/)|file:|\.whl\s*$)"
        );
        install({"requirements.txt"}, "pip install -r " + requirements, reads_source);
    } else if (tree.has("setup.py") ||
               expr::contains_match(
                   project, R"(^\[(build-system|project\.scripts|tool\.setuptools))"
               )) {
        install({}, "pip install .", true);
    } else if (project.contains("[project]")) {
        // pip cannot package an application that has several top-level modules or directories.
        tools = "RUN pip install uv";
        install({"pyproject.toml"}, "uv pip install --no-cache -r pyproject.toml", has_local);
    } else {
        install({}, "pip --version", true);
    }
}

std::string gunicorn_command(const SourceTree& tree, const std::string& target) {
    return fmt::format(
        "gunicorn --bind 0.0.0.0:$PORT {}{}",
        tree.has("gunicorn.conf.py") ? "" : "--threads 8 --forwarded-allow-ips '*' ",
        target
    );
}

/// Returns the command that serves the application object in `file`; empty if it defines none.
std::string python_server_command(const SourceTree& tree, const std::string& file) {
    const std::string text = tree.text(file);
    if (text.empty()) {
        return "";
    }
    std::string module = strings::replace_all(file.substr(0, file.rfind('.')), "/__init__", "");
    module = strings::replace_all(module, "/", ".");
    const auto object_of = [&](std::string_view constructors) {
        return expr::first_capture(
            text, fmt::format(R"(^(\w+)\s*(?::[^=\n]+)?=\s*(?:\w+\.)?(?:{})\()", constructors)
        );
    };
    if (expr::contains_match(text, "^import streamlit")) {
        return fmt::format(
            "streamlit run {} --server.address 0.0.0.0 --server.port $PORT --server.headless true",
            file
        );
    }
    const bool uses_asgi = python_requires(tree, "fastapi|starlette|quart|litestar");
    const bool uses_wsgi = python_requires(tree, "flask|bottle|falcon");
    std::string asgi = object_of("FastAPI|Starlette|Quart|Litestar|get_asgi_application");
    std::string wsgi = object_of("Flask|Bottle|get_wsgi_application");
    if (asgi.empty() && wsgi.empty() && (uses_asgi || uses_wsgi)) {
        const bool has_factory = expr::contains_match(text, R"(^def create_app\()");
        (uses_asgi ? asgi : wsgi) = first_nonempty(
            {object_of(R"((?:create|make|get)_app\w*)"),
             !has_factory ? ""
             : uses_asgi  ? "create_app --factory"
                          : "'create_app()'"}
        );
    }
    if (!asgi.empty()) {
        return fmt::format(
            "uvicorn {}:{} --host 0.0.0.0 --port $PORT --forwarded-allow-ips '*'", module, asgi
        );
    }
    return wsgi.empty() ? "" : gunicorn_command(tree, module + ":" + wsgi);
}

std::string django_settings_module(const SourceTree& tree) {
    return tree.find("manage.py", R"(DJANGO_SETTINGS_MODULE["']\s*,\s*["']([\w.]+))");
}

std::string python_start_command(const SourceTree& tree) {
    std::vector<std::string> packages{"", "app/", "src/", "api/"};
    if (const std::string settings = django_settings_module(tree); !settings.empty()) {
        packages.insert(packages.begin(), settings.substr(0, settings.find('.')) + "/");
    }
    // The project's own package needs no __init__.py.
    const std::string project =
        strings::replace_all(tree.find("pyproject.toml", R"(^name\s*=\s*["']([\w-]+))"), "-", "_");
    for (const std::string parent : {"", "src/"}) {
        for (const std::string& name : tree.list(parent)) {
            if ((name == project || tree.has(parent + name + "/__init__.py")) &&
                !name.starts_with("test") && expr::contains_match(name, R"(\A\w+\z)")) {
                packages.push_back(parent + name + "/");
            }
        }
    }
    for (const std::string& package : packages) {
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
            if (std::string command = python_server_command(tree, package + name + ".py");
                !command.empty()) {
                return command;
            }
        }
    }
    const std::string script = tree.first_of({"app.py", "main.py", "server.py"});
    return script.empty() ? "" : "python3 " + script;
}

/// `path` is that of the settings module, which may import the files next to it.
bool django_reads_database_url(const SourceTree& tree, const std::string& path) {
    for (const std::string& directory : {path + "/", path.substr(0, path.rfind('/') + 1)}) {
        for (const std::string& name : tree.list(directory)) {
            if (name.ends_with(".py") &&
                expr::contains_match(
                    tree.text(directory + name),
                    R"((?i)database_?url|\.(dj_)?db(_url)?\(|django_(on_)?heroku)"
                )) {
                return true;
            }
        }
    }
    return false;
}

void add_django_steps(const SourceTree& tree, StackPlan& plan) {
    const std::string path = strings::replace_all(django_settings_module(tree), ".", "/");
    const std::string settings = tree.text(path + ".py") + tree.text(path + "/base.py") +
                                 tree.text(path.substr(0, path.rfind('/')) + "/base.py");
    plan.migration = "python manage.py migrate --noinput";
    if (!settings.empty() && !django_reads_database_url(tree, path)) {
        plan.ignores_database_url = tree.has(path + ".py") ? path + ".py" : path;
    }
    if (settings.contains("STATIC_ROOT") && !plan.command.contains("collectstatic")) {
        // Django loads the database's driver at startup, but does not connect.
        plan.values["build"] = fmt::format(
            "# Secrets are not available here. Add a placeholder for each one that the settings "
            "require.\nRUN SECRET_KEY=build DJANGO_SECRET_KEY=build DATABASE_URL={} "
            "python manage.py collectstatic --noinput",
            python_requires(tree, R"(psycopg2?(-binary)?)")
                ? "postgres://build@localhost:5432/build"
                : "sqlite:////tmp/build.sqlite3"
        );
    }
    if (const std::string key =
            expr::first_capture(settings, R"(["']((?:DJANGO_)?SECRET_KEY)["'])");
        !key.empty()) {
        plan.generated_secrets.push_back(key);
    }
    if (expr::contains_match(settings, R"(^DEBUG\s*=\s*True)")) {
        plan.notes.emplace_back(
            "The Django settings have DEBUG = True, which shows visitors your code and settings."
        );
    }
    if (!python_requires(tree, "whitenoise|django-storages")) {
        plan.notes.emplace_back(
            "Django does not serve static files in production: add WhiteNoise to the project."
        );
    }
}

}  // namespace

StackPlan python_environment(const SourceTree& tree, const std::string& extra) {
    StackPlan plan{.base = "python", .ignored = ".venv\nvenv\n**/__pycache__\n"};
    const std::string version = choose_runtime_version(
        first_nonempty(
            // pyenv also accepts the name of an environment, which is not a version.
            {tree.find(".python-version", R"(^\s*((?:[a-z]+[-@]?)?\d\.\d[^#\s]*))"),
             tree.find("runtime.txt", R"((\d[\d.]*))"),
             pinned_tool_version(tree, "python"),
             tree.find("Pipfile", R"(^[ \t]*python_(?:full_)?version\s*=\s*["']([^"']+))"),
             tree.find("pyproject.toml", R"(^[ \t]*(?:requires-)?python\s*=\s*["']([^"']+))"),
             implied_python_version(tree)}
        ),
        {"3.13", "3.12", "3.11", "3.10", "3.9", "3.14"},
        plan
    );
    plan.title = "Python " + version;
    plan.values["version"] = version;
    // The full image has a compiler, git and the databases' client libraries.
    plan.values["variant"] =
        python_requires(tree, "psycopg2?|mysqlclient|uwsgi|django-heroku|git") &&
                !python_requires(tree, R"(psycopg.binary)")
            ? ""
            : "-slim";
    add_python_install(tree, extra.empty() ? "" : " && pip install " + extra, plan);
    if (tree.has("src")) {
        plan.values["install"] += "\nENV PYTHONPATH=/app/src";
    }
    return plan;
}

DetectedStack detect_python(const SourceTree& tree, const std::string& command) {
    if (requirements_file(tree).empty() &&
        tree.first_of({"pyproject.toml", "Pipfile", "setup.py"}).empty()) {
        return std::nullopt;
    }
    const std::string start = command.empty() ? python_start_command(tree) : command;
    if (start.empty()) {
        return std::nullopt;
    }
    // pip keeps the version that the dependencies have already installed.
    StackPlan plan =
        python_environment(tree, expr::first_capture(start, R"((?:^| )(gunicorn|uvicorn)(?: |$))"));
    plan.command = start;
    add_node_assets(tree, plan);
    if (!django_settings_module(tree).empty()) {
        add_django_steps(tree, plan);
    } else if (tree.has("alembic.ini")) {
        plan.migration = "alembic upgrade head";
    }
    return plan;
}

}  // namespace nl::detect
