// Django projects. The settings of most are written for development, so the image appends what
// production needs.

#include "base/strings.h"
#include "detect/stacks/python_project.h"
#include "expr/capture_adapter.h"

#include <fmt/ranges.h>

#include <set>

namespace nl::detect {
namespace {

constexpr std::size_t kSettingsFilesMax = 10;
constexpr std::size_t kRequiredVariablesMax = 50;
constexpr const char* kSettingsModulePattern =
    R"(^[^#\n]*DJANGO_SETTINGS_MODULE["']\]?\s*[,=]\s*["']([\w.]+)["'])";

struct DjangoSite {
    /// The directory of manage.py, which is empty or ends in "/".
    std::string root{};
    /// The package with wsgi.py, and the settings module.
    std::string package{};
    std::string module{};
    std::string file{};
    /// The text of that file and those that it imports, without comment lines.
    std::string settings{};

    bool has(std::string_view pattern) const { return expr::contains_match(settings, pattern); }
    std::string manage(std::string_view variables, std::string_view arguments) const {
        return fmt::format(
            "{}{}python manage.py {}",
            root.empty() ? "" : "cd " + root + " && ",
            variables,
            arguments
        );
    }
};

std::string python_module_file(const SourceTree& tree, const std::string& path) {
    return tree.has(path + "/__init__.py") ? path + "/__init__.py"
           : tree.has(path + ".py")        ? path + ".py"
                                           : "";
}

std::string django_settings_text(const SourceTree& tree, const DjangoSite& site) {
    std::vector<std::string> files{site.file};
    std::string out;
    for (std::size_t i = 0; i < std::min(files.size(), kSettingsFilesMax); ++i) {
        const std::string text = tree.text(files[i]);
        for (const std::string& line : expr::all_captures(text, R"(^([ \t]*[^#\s].*))")) {
            out += line + "\n";
        }
        for (const std::string& name : expr::all_captures(text, R"(^\s*from ([\w.]+) import \*)")) {
            const std::string path = strings::replace_all(strings::trim_left(name, "."), ".", "/");
            const std::string file = python_module_file(
                tree, (name.starts_with('.') ? directory_of(files[i]) : site.root) + path
            );
            if (!file.empty() && std::ranges::count(files, file) == 0) {
                files.push_back(file);
            }
        }
    }
    return out;
}

std::optional<DjangoSite> find_django_site(const SourceTree& tree, const PythonProject& project) {
    // Django itself may be only a dependency of its extensions.
    const bool uses_django = std::ranges::any_of(project.packages, [](const auto& package) {
        return package.first.starts_with("django") || package.first == "wagtail";
    });
    const bool may_be_nested = uses_django && !tree.has("mkdocs.yml");
    for (const std::string& root :
         may_be_nested ? source_directories(tree) : std::vector<std::string>{""}) {
        DjangoSite site{
            .root = root, .module = tree.find(root + "manage.py", kSettingsModulePattern)
        };
        if (site.module.empty()) {
            continue;
        }
        site.package = site.module.substr(0, site.module.find('.'));
        // manage.py often defaults to the settings for development.
        site.module = first_nonempty(
            {tree.find(root + site.package + "/wsgi.py", kSettingsModulePattern), site.module}
        );
        const std::string path = strings::replace_all(site.module, ".", "/");
        site.file = first_nonempty(
            {python_module_file(tree, root + path), python_module_file(tree, "src/" + path)}
        );
        site.settings = django_settings_text(tree, site);
        return site;
    }
    return std::nullopt;
}

std::string django_command(
    const SourceTree& tree, const PythonProject& project, const DjangoSite& site
) {
    const std::string directory = site.root + site.package;
    // Only Channels needs an asynchronous server.
    if (project.uses({"channels"}) && tree.has(directory + "/asgi.py")) {
        const std::string target = site.package + ".asgi:application";
        return project.uses({"daphne"})
                   ? "daphne --bind 0.0.0.0 --port $PORT --proxy-headers " + target
                   : "uvicorn " + target + " --host 0.0.0.0 --port $PORT";
    }
    const std::string named = expr::first_capture(
        site.settings, R"(^WSGI_APPLICATION\s*=\s*["']([\w.]+)\.application["'])"
    );
    if (!named.empty() || tree.has(directory + "/wsgi.py")) {
        return gunicorn_command(
            tree, site.root, first_nonempty({named, site.package + ".wsgi"}) + ":application"
        );
    }
    return find_python_server(tree, project).command;
}

/// The settings module may import the files next to it in any way.
bool django_reads_database_url(const SourceTree& tree, const DjangoSite& site) {
    const std::string directory = directory_of(site.file);
    return std::ranges::any_of(tree.list(directory), [&](const std::string& name) {
        return name.ends_with(".py") &&
               expr::contains_match(
                   tree.text(directory + name),
                   R"((?i)database_?url|\.(dj_)?db(_url)?\(|django_(on_)?heroku)"
               );
    });
}

/// Returns the variables without which the settings cannot be loaded.
std::set<std::string> required_django_variables(const DjangoSite& site) {
    std::set<std::string> out;
    for (const char* pattern :
         {R"(environ\[["']([A-Z]\w*)["']\](?:$|[^ ]| [^=]| ==))",
          R"(\b(?:env|config)(?:\.\w+)?\(\s*["']([A-Z]\w*)["']\s*(?:\)|,\s*cast=[\w()]+\s*\)))"}) {
        for (const std::string& name : expr::all_captures(site.settings, pattern)) {
            // The settings may test for the variable first, or declare its default elsewhere.
            if (out.size() < kRequiredVariablesMax &&
                !site.has(fmt::format(
                    R"((["']{0}["'] (not )?in |(get|getenv|setdefault)\(["']{0}["']|\b{0}=\())",
                    name
                ))) {
                out.insert(name);
            }
        }
    }
    if (site.has(R"(^[^\n]*(env\.db(_url)?\(\)))")) {
        out.insert("DATABASE_URL");
    }
    return out;
}

/// Returns assignments for the build, in which no secrets are available.
std::string django_placeholders(const PythonProject& project, const std::set<std::string>& names) {
    // Django loads the database's driver at startup, but does not connect.
    const bool has_driver = project.uses({"psycopg", "psycopg2", "psycopg2-binary"});
    std::string out;
    for (const std::string& name : names) {
        out += fmt::format(
            "{}={} ",
            name,
            name == "DATABASE_URL" ? (has_driver ? "postgres://build@localhost:5432/build"
                                                 : "sqlite:////tmp/build.sqlite3")
            : name.ends_with("REDIS_URL") || name == "CACHE_URL" ? "redis://localhost"
                                                                 : "0"
        );
    }
    return out;
}

/// Returns the step that appends to the settings, and adds a note that explains it.
std::string django_production_step(
    const DjangoSite& site, bool reads_hosts, bool serves_files, StackPlan& plan
) {
    std::vector<std::string> lines{"DEBUG = False"};
    if (!reads_hosts) {
        lines.emplace_back(
            "ALLOWED_HOSTS = ['*']  # the load balancer forwards only the published names"
        );
    }
    if (serves_files) {
        lines.emplace_back("STATIC_ROOT = globals().get('STATIC_ROOT') or '/app/.static'");
        // Git does not store empty directories, and Django before 4.0 fails on a missing one.
        if (site.has("^(STATICFILES_DIRS)")) {
            lines.emplace_back("import os");
            lines.emplace_back(
                "STATICFILES_DIRS = [d for d in STATICFILES_DIRS if isinstance(d, (tuple, list)) "
                "or os.path.isdir(str(d))]"
            );
            lines.emplace_back(
                "STATIC_ROOT = '/app/.static' if os.path.abspath(str(STATIC_ROOT)) in "
                "[os.path.abspath(str(d)) for d in STATICFILES_DIRS] else STATIC_ROOT"
            );
        }
        lines.emplace_back("_static = 'whitenoise.middleware.WhiteNoiseMiddleware'");
        lines.push_back(fmt::format(
            "{0} = {0} if _static in {0} else list({0}[:1]) + [_static] + list({0}[1:])",
            site.has(R"(^(MIDDLEWARE)\b)") ? "MIDDLEWARE" : "MIDDLEWARE_CLASSES"
        ));
    }
    plan.notes.push_back(fmt::format(
        "In the image, {} gets DEBUG = False{} accepts the published host names{}. To change that, "
        "edit the Dockerfile.",
        site.file,
        serves_files ? "," : " and",
        serves_files ? ", and serves static files with WhiteNoise" : ""
    ));
    return fmt::format(
        "# Settings for production.\nRUN printf '\\n%s' \\\n    \"{}\" \\\n    >> {}\n",
        fmt::join(lines, "\" \\\n    \""),
        site.file
    );
}

/// Returns the step that creates the SQLite database, also for applications without migrations.
std::string django_database_step(
    const PythonProject& project, const DjangoSite& site, const std::string& variables
) {
    // Before 1.10, the shell reads commands only from its input.
    const bool is_old = project.pins_before("django", "1.10");
    const std::string code = fmt::format(
        "\"from django.core.management import call_command; from django.db import connection; "
        "connection.vendor == 'sqlite' and call_command({})\"",
        project.pins_before("django", "1.9") ? "'syncdb', interactive=False"
                                             : "'migrate', run_syncdb=True"
    );
    return "# Without a database, each version starts with this one. No other kind is "
           "touched.\nRUN " +
           (is_old ? fmt::format(
                         "echo {} \\\n    | ({})", code, site.manage(variables, "shell --plain")
                     )
                   : site.manage(variables, "shell -c \\\n    " + code));
}

}  // namespace

std::optional<StackPlan> plan_django(
    const SourceTree& tree, const PythonProject& project, const std::string& command
) {
    const auto site = find_django_site(tree, project);
    const std::string start = !site             ? ""
                              : command.empty() ? django_command(tree, project, *site)
                                                : command;
    if (!site || start.empty()) {
        return std::nullopt;
    }
    // Settings in classes, as with django-configurations, are not affected by appended lines.
    const bool can_append = site->has(R"(^(INSTALLED_APPS)\b)");
    const bool has_files = site->has(R"((django\.contrib\.staticfiles))");
    const bool serves_files = can_append && has_files &&
                              site->has(R"(^(MIDDLEWARE)(_CLASSES)?\b)") &&
                              site->has(R"(^(STATIC_URL)\b)");
    // Later releases support neither Python 2 nor MIDDLEWARE_CLASSES.
    const char* whitenoise = project.pins_before("django", "2.0") && !project.uses({"whitenoise"})
                                 ? " 'whitenoise<5'"
                                 : " whitenoise";
    StackPlan plan = python_environment(
        tree,
        project,
        std::string(strings::trim(
            expr::first_capture(start, R"((?:^| )(gunicorn|uvicorn)(?: |$))") +
            (serves_files ? whitenoise : "")
        ))
    );
    plan.command = start;
    plan.migration = site->manage("", "migrate --noinput");
    std::string& environment = plan.values["environment"];
    environment += " DJANGO_SETTINGS_MODULE=" + site->module;
    if (!site->root.empty() && site->root != "src/") {
        environment =
            strings::replace_all(environment, "PYTHONPATH=", "PYTHONPATH=/app/" + site->root + ":");
    }
    if (!site->file.empty() && !django_reads_database_url(tree, *site)) {
        plan.ignores_database_url = site->file;
    }

    std::set<std::string> required = required_django_variables(*site);
    const auto key_line = python_variables(
        expr::first_capture(site->settings, R"(^\s*SECRET_KEY\s*=(.*\n?(?:\s+["'].*)?))")
    );
    const auto variables = python_variables(site->settings);
    bool reads_hosts = false;
    for (const std::string& name : std::set(variables.begin(), variables.end())) {
        if (name.ends_with("ALLOWED_HOSTS")) {
            environment += fmt::format(
                " {}={}",
                name,
                site->has(R"((loads|json|eval)\(.*ALLOWED_HOSTS)") ? R"('["*"]')" : "*"
            );
            reads_hosts =
                reads_hosts || site->has(fmt::format(R"(^(ALLOWED_HOSTS)\s*=.*{})", name));
            required.erase(name);
        } else if (name.ends_with("DEBUG") && required.erase(name) > 0) {
            environment += fmt::format(" {}=0", name);
        } else if (name == "SECRET_KEY" || name == "DJANGO_SECRET_KEY" ||
                   std::ranges::count(key_line, name) > 0) {
            plan.generated_secrets.push_back(name);
            required.erase(name);
        }
    }
    if (plan.generated_secrets.empty() && site->has(R"(^(SECRET_KEY)\s*=\s*["'])")) {
        plan.notes.emplace_back(
            "SECRET_KEY is written in the settings, so anyone who can read them can forge "
            "sessions. Read it from the environment variable SECRET_KEY, which then gets a random "
            "value."
        );
    }
    std::set<std::string> placeholders = required;
    placeholders.insert(plan.generated_secrets.begin(), plan.generated_secrets.end());
    plan.needs_database_url =
        required.erase("DATABASE_URL") > 0 ||
        (plan.ignores_database_url.empty() && site->has("^(DATABASES)") && !site->has("(sqlite)"));
    if (!plan.ignores_database_url.empty() && !site->has("(sqlite)") &&
        site->has(R"(["']HOST["']\s*:\s*["'](localhost|127\.0\.0\.1)["'])")) {
        plan.local_service = expr::first_capture(site->settings, R"(backends\.(postgres|mysql))");
    }
    if (!plan.needs_database_url && site->has("(sqlite)")) {
        plan.temporary_database =
            django_database_step(project, *site, django_placeholders(project, placeholders));
    }
    if (!required.empty()) {
        plan.notes.push_back(fmt::format(
            "The settings read {} without a default: set each one with nomad-lite var set.",
            fmt::join(required, ", ")
        ));
    }

    std::string& build = plan.values["build"];
    if (can_append) {
        build = django_production_step(*site, reads_hosts, serves_files, plan);
    } else if (site->has(R"(^\s*(DEBUG)\s*=\s*True)")) {
        plan.notes.emplace_back(
            "The Django settings have DEBUG = True, which shows visitors your code and settings."
        );
    }
    if ((serves_files || site->has("(STATIC_ROOT)")) && !start.contains("collectstatic")) {
        if (plan.ignores_database_url.empty()) {
            placeholders.insert("DATABASE_URL");
        }
        build +=
            "# Secrets are not available here. Add a placeholder for each one that the settings "
            "require.\nRUN " +
            site->manage(django_placeholders(project, placeholders), "collectstatic --noinput");
    }
    return plan;
}

}  // namespace nl::detect
