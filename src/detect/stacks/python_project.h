#pragma once
// A Python project's dependencies, and the version of Python that suits them.

#include "detect/stacks/stack.h"

#include <algorithm>

namespace nl::detect {

struct PythonProject {
    Value pyproject{};
    Value pipfile{};
    /// The lock file of uv, Poetry or PDM.
    Value lock{};
    /// The path of the requirements file; empty if there is none.
    std::string requirements{};
    /// Maps normalized names to the newest allowed versions, which are empty if they are unknown.
    StringMap packages{};
    /// The requirements that the source imports, but that are missing from the lock file.
    std::vector<std::string> unlocked{};
    /// The text of the modules near the top of the project, without tests.
    std::string source{};

    bool uses(std::initializer_list<const char*> names) const {
        return std::ranges::any_of(names, [&](const char* name) {
            return packages.contains(name);
        });
    }
    /// Returns true if the package is pinned to a release before `version`.
    bool pins_before(std::string_view name, std::string_view version) const;
    /// Returns the name under which the project's own package is imported; empty if it has none.
    std::string package_name() const;
};

/// Errors: InvalidArgument for a malformed manifest.
Result<PythonProject> read_python_project(const SourceTree& tree);

struct PythonVersion {
    std::string series;
    /// True if a pinned dependency predates that version, so it may be built from source.
    bool lacks_wheels{};
    /// True if a pinned dependency predates Python 3.13.
    bool has_old_pins{};
};
PythonVersion choose_python_version(
    const SourceTree& tree, const PythonProject& project, StackPlan& plan
);

/// Returns a plan that installs the dependencies and the `extra` packages, but starts nothing.
StackPlan python_environment(
    const SourceTree& tree, const PythonProject& project, const std::string& extra
);

/// A module that defines a web application, and how to serve it.
struct PythonServer {
    std::string command{};
    /// The source file; empty if there is no application.
    std::string file{};
    /// The value of FLASK_APP.
    std::string target{};
};
PythonServer find_python_server(const SourceTree& tree, const PythonProject& project);
/// `directory` is empty or ends in "/".
std::string gunicorn_command(
    const SourceTree& tree, const std::string& directory, const std::string& target
);
/// Returns the names of the environment variables that Python source reads.
std::vector<std::string> python_variables(std::string_view source);

/// Returns nullopt if the project has no manage.py. `command` is the user's, or empty.
std::optional<StackPlan> plan_django(
    const SourceTree& tree, const PythonProject& project, const std::string& command
);

}  // namespace nl::detect
