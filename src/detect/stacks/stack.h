#pragma once
// Plans how to build and start an application from its source. Each language has a detector, which
// chooses a Dockerfile template from ../templates and the values of its placeholders.

#include "base/error.h"
#include "detect/source_tree.h"
#include "detect/templates.h"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace nl::detect {

/// A project's own .env is not part of the build, and some programs do not start without one.
inline constexpr const char* kEmptyEnvFileStep =
    "# The values of .env come from nomad-lite var set instead.\nRUN touch .env\n";

struct StackPlan {
    /// The language or tool, such as "Python 3.12".
    std::string title{};
    /// The template's name without its extension, and the values of its placeholders.
    std::string base{};
    StringMap values{};
    /// The command that starts the application; empty for a site.
    std::string command{};
    /// The directory into which a site is built; empty for a server.
    std::string site_output{};
    bool is_single_page{};
    /// The framework's command for database migrations, and its health check path.
    std::string migration{};
    std::string health{};
    /// The step that creates an SQLite database in the image, for a job that has no other.
    std::string temporary_database{};
    bool uses_sqlite{};
    /// The kind of database that the framework's settings expect on localhost; empty if none.
    std::string local_service{};
    /// True if the application cannot start without DATABASE_URL.
    bool needs_database_url{};
    /// The settings file of a framework, if it is known not to use DATABASE_URL.
    std::string ignores_database_url{};
    std::int64_t memory_mb{512};
    /// Environment variables that need a random secret value.
    std::vector<std::string> generated_secrets{};
    /// Lines for a new .dockerignore.
    std::string ignored{};
    std::vector<std::string> notes{};
};

/// nullopt if the directory has no application of that language that can be started. An error if it
/// has one that needs a decision from the user.
using DetectedStack = Result<std::optional<StackPlan>>;

// `command` is the user's start command, or empty.
DetectedStack detect_python(const SourceTree& tree, const std::string& command);
DetectedStack detect_node(const SourceTree& tree, const std::string& command);
DetectedStack detect_ruby(const SourceTree& tree, const std::string& command);
DetectedStack detect_php(const SourceTree& tree, const std::string& command);
DetectedStack detect_go(const SourceTree& tree, const std::string& command);
DetectedStack detect_rust(const SourceTree& tree, const std::string& command);
DetectedStack detect_java(const SourceTree& tree, const std::string& command);
DetectedStack detect_site_generator(const SourceTree& tree, const std::string& command);
/// Tries every detector, starting with the language that `command` names.
DetectedStack detect_stack(const SourceTree& tree, const std::string& command);
/// Returns the port that the application's entry point listens on; 0 unless it names exactly one.
std::int64_t fixed_port_in_source(const SourceTree& tree, const StackPlan& plan);

/// Returns a plan that installs the dependencies, but starts nothing. `usual` is the version for a
/// project that names none.
StackPlan ruby_environment(const SourceTree& tree, const std::string& usual);
/// Adds the steps that run the `build` script of package.json in another language's image.
/// `owner` is the user of those steps, or empty for root.
void add_node_assets(const SourceTree& tree, StackPlan& plan, std::string_view owner);
/// Returns true if `command` or the Procfile runs one of `programs`, a regular expression.
bool runs_program(const SourceTree& tree, const std::string& command, std::string_view programs);

/// Returns steps that run `command` and copy the source. Unless `reads_source` is set, the command
/// sees only the existing files of `manifests`, so that the builder can cache its result.
std::string dependency_steps(
    const SourceTree& tree,
    std::initializer_list<const char*> manifests,
    std::string_view command,
    bool reads_source,
    std::string_view owner
);
std::string apt_install_step(std::string_view packages);
/// Returns the version that .tool-versions or mise.toml sets for a tool of one of these names.
std::string pinned_tool_version(const SourceTree& tree, std::initializer_list<const char*> names);
/// Returns the numbers in a text such as "3.11.4".
std::vector<long> version_numbers(std::string_view text);
/// Returns the first of `preferred` that satisfies a constraint such as "3.11.4", "^20" or
/// ">=3.9,<3.12", or else the constraint's own version at the same precision. Adds a note to `plan`
/// if the constraint contains no version.
std::string choose_runtime_version(
    std::string_view constraint, const std::vector<std::string>& preferred, StackPlan& plan
);

}  // namespace nl::detect
