#include "detect/application.h"

#include "base/shell_quote.h"
#include "base/strings.h"
#include "compose/env_secrets.h"
#include "compose/reading/env_file.h"
#include "compose/value_parsers.h"
#include "detect/dockerfile.h"
#include "detect/generated_file.h"
#include "detect/stacks/stack.h"
#include "detect/startup_advice.h"
#include "expr/capture_adapter.h"
#include "wire/value_json.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

namespace nl::detect {
namespace {

/// The default port, which the container receives in PORT.
constexpr std::int64_t kDefaultContainerPort = 8080;
constexpr std::string_view kDockerfileHeader =
    "# Written by `nomad-lite deploy`, which never overwrites ";
/// Each one is an argument of the builder and a line of the Dockerfile.
constexpr std::size_t kPublicVariablesMax = 500;

bool is_public_variable(std::string_view name) {
    constexpr std::string_view kPrefixes[] = {
        "VITE_",
        "REACT_APP_",
        "VUE_APP_",
        "GATSBY_",
        "PUBLIC_",
        "NEXT_PUBLIC_",
        "NUXT_PUBLIC_",
        "EXPO_PUBLIC_"
    };
    constexpr std::string_view kNameCharacters =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_";
    return name.find_first_not_of(kNameCharacters) == std::string_view::npos &&
           std::ranges::any_of(kPrefixes, [&](std::string_view prefix) {
               return name.starts_with(prefix) && name != prefix;
           });
}

/// A manifest that reads as empty would be ignored, or reported as malformed.
Result<void> check_manifests_are_readable(const SourceTree& tree) {
    for (const char* file :
         {"package.json",
          "requirements.txt",
          "pyproject.toml",
          "Pipfile",
          "Gemfile",
          "composer.json",
          "go.mod",
          "Cargo.toml",
          "pom.xml"}) {
        if (const auto text = tree.read(file); !text && text.error().code != ErrorCode::NotFound) {
            return std::unexpected(text.error());
        }
    }
    return {};
}

/// Infers the command of a program that declares no dependencies; empty if there is none.
std::string plain_program_command(const SourceTree& tree) {
    const std::string script = tree.first_of({"app.py", "main.py", "server.py", "server.js"});
    if (!script.empty()) {
        return (script.ends_with(".py") ? "python3 " : "node ") + script;
    }
    std::vector<std::string> found = tree.list("");
    std::erase_if(found, [&](const std::string& name) {
        return name.contains(".so") || !tree.is_binary(name);
    });
    return found.size() == 1 ? shell_word("./" + found.front()) : "";
}

/// Returns a file near the top of `prefix` that belongs to a server; empty if there is none.
std::string server_source_in(const SourceTree& tree, const std::string& prefix) {
    for (const char* below : {"", "server/", "backend/", "api/"}) {
        for (const std::string& name : tree.list(prefix + below)) {
            std::string path = prefix + below + name;
            if (expr::contains_match(
                    name,
                    R"(\.(php|go|csproj|fsproj|cabal)$|^(requirements\.txt|pyproject\.toml|Pipfile|manage\.py|Gemfile|config\.ru|composer\.json|go\.mod|Cargo\.toml|pom\.xml|mix\.exs|deno\.jsonc?|build\.sbt|project\.clj|Package\.swift)$)"
                ) ||
                (name.ends_with("js") &&
                 expr::contains_match(
                     tree.text(path), R"(\.listen\((process\.env|\d{2}|(?i:port)\b))"
                 ))) {
                return path;
            }
        }
    }
    return "";
}

/// Returns the arguments of the COPY instruction for a built site. The project chooses `output`.
std::string site_copy_paths(const std::string& output) {
    return expr::contains_match(output, R"(\A[\w./-]*\z)")
               ? fmt::format("/app/{} /", output)
               : wire::write_json(Value::List{"/app/" + output, "/"}, wire::Layout::Compact);
}

Result<std::string> render_dockerfile(
    const SourceTree& tree, const StackPlan& plan, const DeployOptions& options
) {
    const bool keeps_data = std::ranges::count(options.databases, "postgres") > 0 ||
                            !options.volumes.empty() || options.release;
    const std::int64_t port = options.port.value_or(kDefaultContainerPort);
    StringMap values{
        {"tools", ""},
        {"assets", ""},
        {"runtime", ""},
        {"site", ""},
        {"temporary_database", keeps_data ? "" : plan.temporary_database},
        {"build", ""},
        {"arguments", ""},
        {"volumes", ""},
        {"secrets", ""},
        {"port", std::to_string(port)}
    };
    NL_TRY(StringMap arguments, public_build_variables(tree));
    for (const std::string& argument : options.build_arguments) {
        arguments.try_emplace(argument.substr(0, argument.find('=')));
    }
    for (const auto& [name, value] : arguments) {
        values["arguments"] += "ARG " + name + "\n";
    }
    for (const std::string& path : options.volumes) {
        values["volumes"] += " " + shell_word(path);
    }
    for (const std::string& id : options.build_secrets) {
        values["secrets"] += fmt::format("--mount=type=secret,id={},mode=0444 ", id);
        values["arguments"] += id == "npmrc"   ? "ARG NPM_CONFIG_USERCONFIG=/run/secrets/npmrc\n"
                               : id == "netrc" ? "ARG NETRC=/run/secrets/netrc\n"
                                               : "";
    }
    values["finish"] = plan.site_output.empty() ? command_instruction(plan.command)
                                                : fill_placeholders(
                                                      template_text("site.Dockerfile"),
                                                      {{"paths", site_copy_paths(plan.site_output)}}
                                                  );
    std::string text(template_text(plan.base + ".Dockerfile"));
    // A blank line separates the stages, and a site needs only the first.
    if (const std::size_t end = text.find("\n\n");
        !plan.site_output.empty() && end != std::string::npos) {
        text = text.substr(0, end) + "\n@finish@";
    }
    // The plan's steps contain placeholders too, whereas the user's values must stay as they are.
    text = fill_placeholders(fill_placeholders(text, plan.values), values);
    // These are the options that the job file does not repeat.
    DeployOptions recorded{
        .name = project_name_of(options),
        .command = options.command,
        .build_secrets = options.build_secrets
    };
    for (const std::string& argument : options.build_arguments) {
        recorded.build_arguments.push_back(argument.substr(0, argument.find('=')));
    }
    return with_generation_record(
        fmt::format("{}your changes.\n{}", kDockerfileHeader, text), recorded
    );
}

class ApplicationDetector {
public:
    ApplicationDetector(const SourceTree& tree, const DeployOptions& options)
        : tree_(tree), options_(options) {}

    Result<Application> detect() {
        NL_TRY(processes_, read_procfile(tree_));
        NL_TRY_VOID(choose_kind());
        if (out_.kind == Application::Kind::Container || out_.kind == Application::Kind::Program) {
            add_processes();
        } else if (!options_.volumes.empty() || !options_.databases.empty() || options_.release) {
            return fail(
                ErrorCode::InvalidArgument,
                "-volume, -with and -release cannot be used with {}",
                out_.kind == Application::Kind::Site
                    ? "a static site"
                    : "a compose project: declare volumes, databases and migrations in the compose "
                      "file"
            );
        }
        out_.health =
            first_nonempty({options_.health, out_.health, options_.lacks_front_page ? "" : "/"});
        if (out_.is_port_assumed && options_.image_port > 0) {
            out_.port = options_.image_port;
            out_.port_source = "EXPOSE in the base image";
        }
        if (std::ranges::count(options_.databases, "postgres") > 0) {
            out_.postgres_driver = find_postgres_driver(tree_);
        }
        note_ignored_files();
        return std::move(out_);
    }

private:
    bool serves() const { return options_.schedule.empty() && options_.port != 0; }

    /// Removes a process from the Procfile's list, and returns its command.
    std::string take_process(const std::string& name) {
        const auto node = processes_.extract(name);
        return node.empty() ? "" : node.mapped();
    }

    /// A job that serves nothing takes its command from the Procfile's worker.
    DetectedStack detect_source(std::string& command) {
        NL_TRY_VOID(check_manifests_are_readable(tree_));
        command = command.empty() && !serves() ? take_process("worker") : command;
        return detect_stack(tree_, command);
    }

    Result<void> choose_kind() {
        const bool has_command = !options_.command.empty() || !options_.schedule.empty();
        const std::string compose_file = compose_file_in(tree_);
        if (!options_.static_root.empty()) {
            if (has_command || options_.compose || !options_.dockerfile.empty()) {
                return fail(
                    ErrorCode::InvalidArgument,
                    "-static cannot be used with -command, -schedule, -compose or -dockerfile"
                );
            }
            return use_site(strings::clean_path(options_.static_root + "/index.html"));
        }
        if (options_.compose) {
            const bool has_file = !compose_file.empty() || !options_.compose_files.empty();
            if (has_command || !has_file || !options_.dockerfile.empty()) {
                return fail(
                    ErrorCode::InvalidArgument,
                    "-compose requires a compose file in the directory and cannot be used with "
                    "-command, -schedule or -dockerfile"
                );
            }
            out_.kind = Application::Kind::Compose;
            return {};
        }
        std::string command = first_nonempty({options_.command, take_process("web")});
        if (const std::string file = first_nonempty({options_.dockerfile, dockerfile_in(tree_)});
            !file.empty()) {
            const auto record = read_generation_record(tree_.text(file));
            // Another job of the directory may have generated the file, with its own command.
            if (file == "Dockerfile" && record && !record->is_edited &&
                record->options.name == project_name_of(options_)) {
                NL_TRY(const auto plan, detect_source(command));
                if (plan) {
                    return use_source(*plan);
                }
            }
            return use_dockerfile(file, command);
        }
        const bool may_compose = !has_command && !compose_file.empty();
        if (may_compose &&
            expr::contains_match(
                tree_.text(compose_file), R"(^[^#\n]*\b(build|include|extends)["']?\s*:)"
            )) {
            out_.kind = Application::Kind::Compose;
            return {};
        }
        if (options_.has_image) {
            if (command != options_.command) {
                ignored_.emplace_back("the Procfile's web");
            }
            use_container("An image", 0);
            out_.is_port_assumed = serves() && !options_.port;
            out_.command = options_.command;
            return {};
        }
        NL_TRY(const auto plan, detect_source(command));
        if (plan) {
            return use_source(*plan);
        }
        // Next to source code, a compose file that builds nothing only has services for
        // development.
        if (may_compose && server_source_in(tree_, "").empty()) {
            out_.kind = Application::Kind::Compose;
            return {};
        }
        return use_plain_files(first_nonempty({command, plain_program_command(tree_)}));
    }

    void use_container(std::string description, std::int64_t exposed) {
        out_.kind = Application::Kind::Container;
        out_.description = std::move(description);
        if (options_.schedule.empty()) {
            out_.port = options_.port.value_or(exposed > 0 ? exposed : kDefaultContainerPort);
            out_.port_source = !options_.port && exposed > 0 ? "EXPOSE in the Dockerfile"
                                                             : "the port in the container";
        }
    }

    Result<void> use_dockerfile(const std::string& file, const std::string& command) {
        if (!tree_.has(file)) {
            return fail(
                ErrorCode::InvalidArgument, "-dockerfile: {} does not exist in the directory", file
            );
        }
        const std::string text = tree_.text(file);
        const DockerfileInfo info = read_dockerfile(text);
        if (info.builds_site) {
            out_.kind = Application::Kind::Site;
            out_.description = "A static site built by " + file;
            out_.site_dockerfile = file;
        } else {
            use_container(
                options_.dockerfile.empty() ? "A " + file : "The Dockerfile " + file, info.port
            );
            out_.is_port_assumed = serves() && !options_.port && info.port == 0;
            out_.volumes = info.volumes;
            out_.command = info.has_command ? options_.command : command;
        }
        if (text.starts_with(kDockerfileHeader)) {
            // The user may have edited the command that the file was generated with.
            if (const auto record = read_generation_record(text);
                record && info.has_command && record->options.command == out_.command) {
                out_.command.clear();
            }
            if (command.empty() && !serves()) {
                take_process("worker");
            }
            // A regenerated job file needs the same framework settings as the first one.
            out_.is_port_assumed = false;
            if (const auto plan = detect_stack(tree_, command); plan && *plan) {
                use_framework_settings(**plan);
            }
        } else if (command != out_.command) {
            out_.notes.emplace_back(
                "The web process in the Procfile is ignored, because the Dockerfile has its own "
                "command."
            );
        }
        return {};
    }

    Result<void> use_source(const StackPlan& plan) {
        if (plan.site_output.empty()) {
            use_container(fmt::format("A {} application ({})", plan.title, plan.command), 0);
        } else if (!options_.schedule.empty()) {
            return fail(
                ErrorCode::InvalidArgument,
                "-schedule requires -command, because this directory builds a static site"
            );
        } else {
            out_.kind = Application::Kind::Site;
            out_.description = "A static site built with " + plan.title;
            out_.site_dockerfile = "Dockerfile";
        }
        NL_TRY(out_.dockerfile, render_dockerfile(tree_, plan, options_));
        out_.dockerignore = tree_.has(".dockerignore") || tree_.has("Dockerfile")
                                ? ""
                                : "**/node_modules\n" + plan.ignored;
        out_.notes = plan.notes;
        use_framework_settings(plan);
        constexpr std::pair<const char*, const char*> kManifests[] = {
            {"package.json", "node"},
            {"requirements.txt", "python"},
            {"Gemfile", "ruby"},
            {"composer.json", "php"},
            {"go.mod", "golang"},
            {"Cargo.toml", "rust"},
            {"pom.xml", "maven"}
        };
        for (const auto& [file, image] : kManifests) {
            if (tree_.has(file) &&
                !expr::contains_match(out_.dockerfile, fmt::format("[ =]{}[:-]", image))) {
                ignored_.emplace_back(file);
            }
        }
        return {};
    }

    void warn_of_local_service(const std::string& kind) {
        if (!kind.empty()) {
            out_.service_warning = fmt::format(
                "The source expects {} on localhost, but deploy starts no such server there. Read "
                "its address from a variable, and {}.",
                kind,
                kind == "postgres" || kind == "redis"
                    ? fmt::format(
                          "deploy with -with {}, which sets {}", kind, database_url(kind).variable
                      )
                    : "set that with nomad-lite var set"
            );
        }
    }

    void use_framework_settings(const StackPlan& plan) {
        if (plan.site_output.empty()) {
            const StringMap extensions{{"python", "py"}, {"node", "[cm]?[jt]s"}, {"go", "go"}};
            const auto known = extensions.find(plan.base);
            warn_of_local_service(first_nonempty(
                {plan.local_service,
                 known == extensions.end() ? "" : local_service_in_source(tree_, known->second)}
            ));
        }
        // PORT receives the same number, so this is harmless if the program does read it.
        if (const std::int64_t fixed = fixed_port_in_source(tree_, plan);
            fixed > 0 && !options_.port && out_.port == kDefaultContainerPort) {
            out_.port = fixed;
            out_.port_source = "the port in the source code";
        }
        out_.is_single_page = plan.is_single_page;
        out_.health = plan.health;
        out_.memory_mb = plan.memory_mb;
        out_.generated_secrets = plan.generated_secrets;
        const bool has_postgres = std::ranges::count(options_.databases, "postgres") > 0;
        if (has_postgres && tree_.has("artisan")) {
            out_.environment = {{"DB_CONNECTION", "pgsql"}};
        }
        const bool uses_postgres = has_postgres && plan.ignores_database_url.empty();
        if (has_postgres && !uses_postgres) {
            out_.notes.push_back(fmt::format(
                "{} does not read DATABASE_URL, so the application will not use PostgreSQL. "
                "Configure the database from that variable.",
                plan.ignores_database_url
            ));
        }
        const bool uses_sqlite =
            plan.uses_sqlite || !plan.temporary_database.empty() ||
            (!plan.migration.empty() &&
             expr::contains_match(
                 tree_.text("config/database.yml") + tree_.text(".env.example") +
                     tree_.text("prisma/schema.prisma"),
                 R"(^\s*(adapter:|DB_CONNECTION=|provider\s*=)\s*"?sqlite)"
             ));
        out_.has_transient_sqlite =
            uses_sqlite && !uses_postgres && options_.volumes.empty() && !options_.release;
        if (has_postgres || !options_.volumes.empty()) {
            out_.release = plan.migration;
        } else if (plan.needs_database_url && !options_.release) {
            out_.data_warning = fmt::format(
                "The application needs DATABASE_URL: deploy with -with postgres. For an external "
                "database, set it with nomad-lite var set, and use -release \"{}\".",
                plan.migration
            );
        } else if (!plan.migration.empty() && !options_.release && !uses_sqlite) {
            out_.data_warning = fmt::format(
                "No database is set up, so no migration runs. Deploy with -with postgres, or for "
                "an "
                "external database with -release \"{}\".",
                plan.migration
            );
        }
    }

    Result<void> use_plain_files(const std::string& command) {
        if (!command.empty()) {
            out_.kind = Application::Kind::Program;
            out_.description = fmt::format("A program ({})", command);
            out_.command = command;
            warn_of_local_service(local_service_in_source(tree_, "py|js"));
            return {};
        }
        // With a package.json, the top-level index.html may be a source file.
        const std::string index = first_nonempty(
            {tree_.has("package.json") ? tree_.first_of({"dist/index.html", "build/index.html"})
                                       : "",
             tree_.first_of(
                 {"index.html",
                  "public/index.html",
                  "dist/index.html",
                  "build/index.html",
                  "site/index.html",
                  "_site/index.html",
                  "out/index.html"}
             )}
        );
        const std::string source = first_nonempty(
            {server_source_in(tree_, ""),
             server_source_in(tree_, index.substr(0, index.find("index.html"))),
             tree_.first_of({"Procfile"})}
        );
        if (!source.empty()) {
            return fail(
                ErrorCode::InvalidArgument,
                "found {}, but cannot detect how to start this application: add a Dockerfile, or "
                "specify -command \"...\"{}{}",
                source,
                index.empty() ? "" : "; to publish the files as they are, use -static DIRECTORY",
                compose_file_in(tree_).empty() ? "" : "; to run only the compose file, use -compose"
            );
        }
        if (index.empty() || !options_.schedule.empty()) {
            return fail(
                ErrorCode::InvalidArgument,
                "cannot detect how to run this directory: found no Dockerfile, compose file, "
                "index.html or program. Specify a command: nomad-lite deploy -command \"...\""
            );
        }
        if (expr::contains_match(
                tree_.text(index), R"(<script[^>]*type="module"[^>]*\.(jsx|tsx?)\b|%PUBLIC_URL%)"
            )) {
            return fail(
                ErrorCode::InvalidArgument,
                "{} is a source file that must be built: add a build script to package.json, or "
                "build the site and use -static DIRECTORY",
                index
            );
        }
        return use_site(index);
    }

    Result<void> use_site(const std::string& index) {
        if (index.starts_with('/') || index.starts_with("../") || !tree_.has(index)) {
            return fail(
                ErrorCode::InvalidArgument, "-static: {} does not exist inside the directory", index
            );
        }
        out_.kind = Application::Kind::Site;
        out_.description = fmt::format("A static site ({})", index);
        out_.root = index.contains('/') ? index.substr(0, index.rfind('/')) : "";
        return {};
    }

    void add_processes() {
        // The order decides the names of volumes whose paths are alike.
        const std::vector<std::string> declared =
            std::exchange(out_.volumes, options_.known_volumes);
        append_missing(out_.volumes, declared);
        append_missing(out_.volumes, options_.volumes);
        if (options_.schedule.empty()) {
            out_.release = first_nonempty({take_process("release"), out_.release});
            // By convention, these processes are started only on request.
            for (const char* name : {"console", "rake", "postdeploy"}) {
                if (!take_process(name).empty()) {
                    ignored_.push_back(fmt::format("the Procfile's {}", name));
                }
            }
            out_.workers = std::exchange(processes_, {});
        }
        out_.release = options_.release.value_or(out_.release);
    }

    void note_ignored_files() {
        if (out_.kind != Application::Kind::Compose) {
            if (const std::string file = compose_file_in(tree_); !file.empty()) {
                out_.notes.push_back(
                    file +
                    " is ignored. To run its services, deploy with "
                    "-compose. "
                    "For only a database, use -with postgres or -with redis."
                );
            }
        }
        for (const char* file :
             {"app.json",
              "heroku.yml",
              "project.toml",
              "Aptfile",
              "fly.toml",
              "render.yaml",
              "railway.json",
              "railway.toml",
              "nixpacks.toml",
              "vercel.json",
              "netlify.toml",
              "_redirects",
              "_headers",
              "app.yaml",
              "captain-definition",
              "config/deploy.yml",
              "environment.yml"}) {
            if (tree_.has(file)) {
                ignored_.emplace_back(file);
            }
        }
        for (const std::string& name : tree_.list("")) {
            if ((name.starts_with("Dockerfile.") || name.ends_with(".Dockerfile")) &&
                name != options_.dockerfile && !name.ends_with("ignore") &&
                out_.kind != Application::Kind::Compose) {
                ignored_.push_back(name + " (see -dockerfile)");
            }
        }
        for (const auto& [name, command] : processes_) {
            ignored_.push_back("the Procfile's " + name);
        }
        if (!ignored_.empty()) {
            out_.notes.push_back(
                fmt::format("These settings are ignored: {}.", fmt::join(ignored_, ", "))
            );
        }
    }

    const SourceTree& tree_;
    const DeployOptions& options_;
    /// The Procfile's processes that have not been used yet.
    StringMap processes_;
    std::vector<std::string> ignored_;
    Application out_;
};

}  // namespace

Result<StringMap> read_procfile(const SourceTree& tree) {
    if (const auto file = tree.read("Procfile");
        !file && file.error().code != ErrorCode::NotFound) {
        return std::unexpected(file.error());
    }
    const std::string text = tree.text("Procfile");
    StringMap out;
    int number = 0;
    for (const std::string_view written : strings::split(text, "\n")) {
        ++number;
        const std::string_view line = strings::trim(written);
        if (line.empty() || line.starts_with('#') || line.starts_with("//")) {
            continue;
        }
        const std::string name = expr::first_capture(line, R"(^([\w-]+)\s*:\s*\S)");
        if (name.empty()) {
            return fail(
                ErrorCode::InvalidArgument,
                "Procfile, line {}: expected a name and a command, such as \"web: ./server\"",
                number
            );
        }
        out[name] = strings::trim(line.substr(line.find(':') + 1));
    }
    return out;
}

std::string dockerfile_in(const SourceTree& tree) {
    return tree.first_of({"Dockerfile", "Containerfile", "dockerfile"});
}

std::string compose_file_in(const SourceTree& tree) {
    return tree.first_of(
        {"compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml"}
    );
}

std::string project_name_of(const DeployOptions& options) {
    return options.environment.empty() ? options.name
                                       : options.name.substr(0, options.name.rfind("--"));
}

Result<StringMap> public_build_variables(const SourceTree& tree, const std::string& environment) {
    StringMap out;
    // Later files override earlier ones, as in Vite.
    std::vector<std::string> files{
        ".env", ".env.local", ".env.production", ".env.production.local"
    };
    if (!environment.empty()) {
        files = {".env." + environment};
    }
    for (const std::string& file : files) {
        const auto entries = compose::read_env_file(
            tree.text(file),
            file,
            [](std::string_view) { return std::nullopt; },
            [](int, std::string_view) {}
        );
        for (const compose::EnvEntry& entry : entries.value_or(std::vector<compose::EnvEntry>())) {
            if (entry.value && is_public_variable(entry.name)) {
                out[entry.name] = *entry.value;
            }
        }
        if (out.size() > kPublicVariablesMax) {
            return fail(
                ErrorCode::InvalidArgument,
                "{} brings the number of public variables to {}, but a build can have at most {}",
                file,
                out.size(),
                kPublicVariablesMax
            );
        }
    }
    return out;
}

bool is_public_assignment(std::string_view argument) {
    const auto parts = strings::split(argument, "=", 2);
    return parts.size() == 2 &&
           (is_public_variable(parts[0]) || !compose::looks_secret(parts[0], parts[1]));
}

std::vector<std::string> command_argv(const std::string& line, bool in_local) {
    auto args = compose::split_words(line).value_or(std::vector<std::string>());
    const bool is_one_command = line.find_first_of(";&|()\n") == std::string::npos &&
                                !args.empty() && !args.front().contains('=');
    if (!is_one_command || line.find_first_of("$<>*?`~") != std::string::npos) {
        // With exec, the program receives the stop signal instead of the shell.
        return {"/bin/sh", "-c", is_one_command ? "exec " + line : line};
    }
    if (in_local && args.front().contains('/') && !args.front().starts_with('/')) {
        args.front() = "local/" + args.front().substr(args.front().starts_with("./") ? 2 : 0);
    }
    return args;
}

std::string command_instruction(const std::string& line) {
    const bool is_plain = !expr::contains_match(line, R"([;&|\n]|^\s*(\w+=|\(|exec ))");
    const Value::List args{"/bin/sh", "-c", is_plain ? "exec " + line : line};
    return fmt::format("CMD {}\n", wire::write_json(args, wire::Layout::Compact));
}

std::string kind_of(const Application& application) {
    switch (application.kind) {
        case Application::Kind::Container:
            return "container";
        case Application::Kind::Compose:
            return "compose project";
        case Application::Kind::Program:
            return "program";
        case Application::Kind::Site:
            break;
    }
    return !application.site_dockerfile.empty()
               ? "built site"
               : "site in " + first_nonempty({application.root, "."}) + "/";
}

bool may_change_kind(std::string_view from, std::string_view to) {
    return from == to || (from == "program" && to == "container") ||
           (from.starts_with("site in ") && to == "built site");
}

Result<Application> detect_application(const SourceTree& tree, const DeployOptions& options) {
    return ApplicationDetector(tree, options).detect();
}

}  // namespace nl::detect
