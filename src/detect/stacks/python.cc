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

/// Returns the releases that an old Flask needs. Its own requirements allow newer ones, from which
/// names that it imports were removed.
std::string flask_compatibility_pins(const PythonProject& project) {
    std::string out;
    const auto limit = [&](const char* flask, const char* package, const char* version) {
        if (project.pins_before("flask", flask) && !project.pins_before(package, "99999")) {
            out += fmt::format(" '{}<{}'", package, version);
        }
    };
    limit("2.0", "jinja2", "3.1");
    limit("2.0", "itsdangerous", "2.1");
    limit("2.0", "markupsafe", "2.1");
    limit("2.3", "werkzeug", project.pins_before("flask", "2.1") ? "2.1" : "3");
    return out;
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
            "pip install -r " + requirements + flask_compatibility_pins(project),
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
        for (const std::string& file :
             {server.file, std::string("config.py"), directory_of(server.file) + "config.py"}) {
            for (const std::string& name : expr::all_captures(
                     tree.text(file),
                     R"((?:getenv|environ(?:\.get)?)[\[(]["']((?:FLASK_)?SECRET_KEY)["'])"
                 )) {
                append_missing(plan.generated_secrets, {name});
            }
        }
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
    const std::string manager =
        add_python_install(tree, project, extra.empty() ? "" : " && pip install " + extra, plan);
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
