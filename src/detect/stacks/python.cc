// Python applications, installed with pip, uv, Poetry, PDM or Pipenv.

#include "base/format.h"
#include "base/strings.h"
#include "detect/generated_file.h"
#include "detect/stacks/python_project.h"
#include "expr/capture_adapter.h"

#include <fmt/ranges.h>

namespace nl::detect {
namespace {

/// Debian packages that dependencies load or run. The build stage has the headers.
constexpr std::pair<const char*, const char*> kPythonLibraries[] = {
    {"gitpython", "git"},
    {"lightgbm", "libgomp1"},
    {"mysqlclient", "libmariadb3"},
    {"opencv-python", "libgl1 libglib2.0-0"},
    {"pdf2image", "poppler-utils"},
    {"pycairo", "libcairo2"},
    {"pydub", "ffmpeg"},
    {"python-magic", "libmagic1"},
    {"weasyprint", "libpango-1.0-0 libpangoft2-1.0-0"},
};

/// Releases of `package` before `release` import names that `dependency` removed in `limit`,
/// although their own requirements allow that version.
struct PythonConflict {
    const char* package;
    const char* release;
    const char* dependency;
    const char* limit;
};
constexpr PythonConflict kPythonConflicts[] = {
    {"flask", "1.0", "werkzeug", "1"},
    {"flask-wtf", "0.14.3", "werkzeug", "1"},
    {"flask", "2.0", "jinja2", "3.1"},
    {"flask", "2.0", "itsdangerous", "2.1"},
    {"flask", "2.0", "markupsafe", "2.1"},
    {"flask", "2.1", "werkzeug", "2.1"},
    {"flask", "2.3", "werkzeug", "3"},
    {"flask-sqlalchemy", "2.5", "sqlalchemy", "1.4"},
    {"flask-sqlalchemy", "3.0", "sqlalchemy", "2"},
    {"pandas", "2.2.2", "numpy", "2"},
};

/// Returns arguments for pip that limit the dependencies that the project does not pin itself.
std::string python_compatibility_pins(const PythonProject& project) {
    std::string out;
    for (const PythonConflict& conflict : kPythonConflicts) {
        if (project.pins_before(conflict.package, conflict.release) &&
            !project.pins_before(conflict.dependency, "99999") &&
            !out.contains(fmt::format("'{}<", conflict.dependency))) {
            out += fmt::format(" '{}<{}'", conflict.dependency, conflict.limit);
        }
    }
    return out;
}

/// Returns the command that installs a requirements file. The output of `pip freeze` often has
/// lines that work only on its author's machine.
std::string pip_install_command(const SourceTree& tree, const std::string& file, StackPlan& plan) {
    struct Repair {
        /// An expression that sed and RE2 read alike, and what replaces its match.
        const char* pattern;
        const char* replacement;
        const char* note;
    };
    constexpr Repair kRepairs[] = {
        {"^(pywin32|pypiwin32|pywinpty|windows-curses|twisted-iocpsupport|pkg[-_]resources|hashlib|"
         "distribute)==[0-9.]* *$",
         "",
         "omits packages that install only on another system"},
        {" @ file://.*(conda|croot|/ci|/tmp/build).*", "", "omits the paths of Conda"},
        // These releases fail with the libpq of PostgreSQL 10, or with the C library of 2017.
        {"^psycopg2==2[.]([0-6]([.][0-9]+)*|7|7[.][0-3]) *$",
         "psycopg2==2.7.7",
         "installs psycopg2 2.7.7, because older releases no longer work"},
    };
    const std::string text = tree.text(file);
    std::string script;
    for (const Repair& repair : kRepairs) {
        if (expr::contains_match(text, fmt::format("(?i)({})", repair.pattern))) {
            script += fmt::format(" -e 's#{}#{}#I'", repair.pattern, repair.replacement);
            plan.notes.push_back(fmt::format("For {}, the build {}.", file, repair.note));
        }
    }
    // tr also converts the UTF-16 that PowerShell writes.
    return script.empty() ? "pip install -r " + file
                          : fmt::format(
                                "tr -cd '\\n -~' < {0} | sed -E{1} > {0}.linux \\\n && pip install "
                                "-r {0}.linux",
                                file,
                                script
                            );
}

/// Returns true if the project must itself be installed, and not only its dependencies.
bool is_python_package(const SourceTree& tree, const PythonProject& project) {
    const std::string name = project.package_name();
    return tree.has("setup.py") || !members_at(project.pyproject, {"project", "scripts"}).empty() ||
           !list_at(project.pyproject, {"project", "dynamic"}).empty() ||
           (!members_at(project.pyproject, {"build-system"}).empty() && !name.empty() &&
            (tree.has(name) || tree.has("src/" + name))) ||
           !members_at(project.pyproject, {"tool", "setuptools"}).empty();
}

/// Adds the steps that install the dependencies, and returns the package manager; empty for pip.
/// `then` is appended to the installation command.
std::string add_python_install(
    const SourceTree& tree, const PythonProject& project, const std::string& then, StackPlan& plan
) {
    const std::string& requirements = project.requirements;
    const bool has_local = expr::contains_match(
        tree.text("pyproject.toml") + tree.text("Pipfile"),
        R"(\b(path|workspace|dynamic)\s*[=\]]|file:)"
    );
    std::string& steps = plan.values["install"];
    const auto install =
        [&](std::initializer_list<const char*> files, const std::string& command, bool reads_source
        ) { steps = dependency_steps(tree, files, command + then, reads_source, ""); };
    if (tree.has("uv.lock")) {
        install(
            {"pyproject.toml", "uv.lock"},
            "uv sync --frozen --no-dev --inexact --no-install-project",
            has_local
        );
        steps += "\nRUN uv sync --frozen --no-dev --inexact";
        return "uv";
    }
    if (tree.has("poetry.lock") ||
        (requirements.empty() && !members_at(project.pyproject, {"tool", "poetry"}).empty())) {
        install(
            {"pyproject.toml", "poetry.lock"},
            "poetry install --no-cache --only main --no-root",
            has_local
        );
        const bool has_scripts =
            !members_at(project.pyproject, {"tool", "poetry", "scripts"}).empty() ||
            !members_at(project.pyproject, {"project", "scripts"}).empty();
        steps += has_scripts ? "\nRUN poetry install --only-root" : "";
        return "poetry";
    }
    if (tree.has("pdm.lock")) {
        install({"pyproject.toml", "pdm.lock"}, "pdm sync --prod --no-self", has_local);
        return "pdm";
    }
    if (tree.has("Pipfile.lock") || (requirements.empty() && tree.has("Pipfile"))) {
        install(
            {"Pipfile", "Pipfile.lock"},
            tree.has("Pipfile.lock") ? "pipenv sync" : "pipenv install",
            has_local
        );
        return "pipenv";
    }
    if (!requirements.empty()) {
        // Options such as -r and -e, and local paths, refer to other files.
        const bool reads_source = expr::contains_match(
            tree.text(requirements),
            R"(^\s*(-[rcef]|--(req|con|edit|find)|\.|[\w.-]+/)|file:|\.whl\s*$)"
        );
        install(
            {"requirements.txt"},
            pip_install_command(tree, requirements, plan) + python_compatibility_pins(project),
            reads_source
        );
    } else if (is_python_package(tree, project)) {
        install({}, "pip install .", true);
    } else if (value_at(project.pyproject, {"project"}) != nullptr) {
        // pip cannot package an application that has several top-level modules or directories.
        install({"pyproject.toml"}, "uv pip install -r pyproject.toml", has_local);
        return "uv";
    } else {
        install({}, "pip --version", true);
    }
    return "";
}

std::string python_library_step(const PythonProject& project) {
    std::vector<std::string> packages;
    if (project.uses({"psycopg2", "psycopg-c", "django-heroku"}) ||
        (project.uses({"psycopg"}) && !project.uses({"psycopg-binary"}))) {
        packages.emplace_back("libpq5");
    }
    for (const auto& [dependency, libraries] : kPythonLibraries) {
        if (project.uses({dependency})) {
            packages.emplace_back(libraries);
        }
    }
    return packages.empty() ? "" : apt_install_step(fmt::format("{}", fmt::join(packages, " ")));
}

/// Returns the step that creates the tables of Flask-SQLAlchemy, which many projects do only by
/// hand or in their development server. A failure is left for the running application to report.
std::string flask_database_step(const std::string& target, const StackPlan& plan) {
    std::string variables = "FLASK_APP=" + target;
    for (const std::string& name : plan.generated_secrets) {
        variables += " " + name + "=0";
    }
    return fmt::format(
        "# Without a database, each version starts with this one. No other kind is touched.\n"
        "RUN printf '%s\\n' \"db = app.extensions['sqlalchemy']; db = getattr(db, 'db', db)\" \\\n"
        "{}    \"db.engine.name == 'sqlite' and db.create_all()\" \\\n"
        "    | {} timeout 60 flask shell || true",
        plan.migration.starts_with("flask ")
            ? "    \"db.engine.name == 'sqlite' and __import__('flask_migrate').upgrade()\" \\\n"
            : "",
        variables
    );
}

std::optional<StackPlan> plan_python_server(
    const SourceTree& tree, const PythonProject& project, const std::string& command
) {
    const PythonServer server = find_python_server(tree, project);
    const std::string start = first_nonempty({command, server.command});
    if (start.empty()) {
        return std::nullopt;
    }
    // pip keeps the version that the dependencies have already installed.
    StackPlan plan = python_environment(
        tree, project, expr::first_capture(start, R"((?:^| )(gunicorn|uvicorn)(?: |$))")
    );
    plan.command = start;
    if (tree.has("alembic.ini")) {
        plan.migration = "alembic upgrade head";
    } else if (project.uses({"flask-migrate"}) && tree.has("migrations/alembic.ini")) {
        plan.migration = "flask db upgrade";
        plan.values["environment"] += server.target.empty() ? "" : " FLASK_APP=" + server.target;
    }
    if (project.uses({"gradio"})) {
        plan.values["environment"] += " GRADIO_SERVER_NAME=0.0.0.0 GRADIO_SERVER_PORT=@port@";
    } else if (project.uses({"dash"})) {
        plan.values["environment"] += " HOST=0.0.0.0";
    }
    // Only Flask's key is certain to belong to no other service.
    if (project.uses({"flask"})) {
        for (const std::string& name : python_variables(project.source)) {
            if (name == "SECRET_KEY" || name == "FLASK_SECRET_KEY") {
                append_missing(plan.generated_secrets, {name});
            }
        }
        // Otherwise, importing the module would start the development server.
        if (start.starts_with("gunicorn ") &&
            expr::contains_match(tree.text(server.file), R"(^(\w+)\.run\()")) {
            plan.values["environment"] += " FLASK_RUN_FROM_CLI=true";
        }
    }
    plan.uses_sqlite =
        expr::contains_match(project.source, R"(^[^#\n]*(sqlite[+\w]*://|sqlite3\.connect))");
    if (plan.uses_sqlite && project.uses({"flask-sqlalchemy"}) && !server.target.empty()) {
        plan.temporary_database = flask_database_step(server.target, plan);
    }
    return plan;
}

}  // namespace

StackPlan python_environment(
    const SourceTree& tree, const PythonProject& project, const std::string& extra
) {
    StackPlan plan{.base = "python", .ignored = ".venv\nvenv\n**/__pycache__\n"};
    const PythonVersion version = choose_python_version(tree, project, plan);
    plan.title = "Python " + version.series;
    plan.values["version"] = version.series;
    plan.values["runtime"] = python_library_step(project);
    // What is compiled may link to any library of the full image. The package archives of old
    // images no longer exist.
    const bool is_old = version_numbers(version.series) < std::vector<long>{3, 8};
    plan.values["variant"] =
        version.lacks_wheels || is_old || project.uses({"uwsgi"}) ? "" : "-slim";
    plan.values["runtime"] = is_old ? "" : plan.values["runtime"];
    plan.values["environment"] = tree.has("src") ? "PYTHONPATH=/app:/app/src" : "PYTHONPATH=/app";
    // The pip of old environments knows no recent kind of wheel, and crashes on that variable.
    plan.values["venv"] =
        version.series.starts_with('2') ? "virtualenv /opt/venv"
        : is_old
            ? "python -m venv /opt/venv && env -u PIP_NO_CACHE_DIR /opt/venv/bin/pip install -U pip"
            : "python -m venv /opt/venv";
    std::string packages = extra.empty() ? "" : " " + extra;
    // The threads of gunicorn need this backport.
    packages += version.series.starts_with('2') && extra.contains("gunicorn") ? " futures" : "";
    // Environments no longer contain pkg_resources and distutils, which older releases import.
    if (version_numbers(version.series) >= std::vector<long>{3, 12} &&
        (version.has_old_pins || project.uses({"coreapi"})) && !project.uses({"setuptools"})) {
        packages += " 'setuptools<81'";
    }
    if (!project.unlocked.empty()) {
        packages += fmt::format(" {}", fmt::join(project.unlocked, " "));
        plan.notes.push_back(fmt::format(
            "The lock file lacks {} of {}, so the build adds that. Update the lock file.",
            fmt::join(project.unlocked, ", "),
            project.requirements
        ));
    }
    const std::string manager = add_python_install(
        tree, project, packages.empty() ? "" : " && pip install" + packages, plan
    );
    if (!manager.empty()) {
        plan.values["tools"] = fmt::format(
            "RUN pip install --no-cache-dir {}\n{}",
            manager,
            manager == "uv" ? "ENV UV_PROJECT_ENVIRONMENT=/opt/venv UV_PYTHON=/opt/venv/bin/python "
                              "UV_NO_CACHE=1 UV_NO_SYNC=1\n"
                            : ""
        );
    }
    return plan;
}

DetectedStack detect_python(const SourceTree& tree, const std::string& command) {
    NL_TRY(const PythonProject project, read_python_project(tree));
    if (project.requirements.empty() &&
        tree.first_of({"pyproject.toml", "Pipfile", "setup.py"}).empty()) {
        return std::nullopt;
    }
    std::optional<StackPlan> plan = plan_django(tree, project, command);
    if (!plan) {
        plan = plan_python_server(tree, project, command);
    }
    if (!plan) {
        return std::nullopt;
    }
    if (runs_program(tree, plan->command, "uv|poetry|pdm|pipenv")) {
        plan->values["runtime"] += plan->values["tools"];
    }
    // Heroku's commands leave the address to the environment.
    if (plan->command.contains("uvicorn ") && !plan->command.contains("--host")) {
        plan->values["environment"] += " UVICORN_HOST=0.0.0.0 UVICORN_PORT=@port@";
    }
    add_node_assets(tree, *plan, "");
    return plan;
}

}  // namespace nl::detect
