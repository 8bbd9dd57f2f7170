#pragma once
// Reads the facts that `deploy` needs from a job file or a job. It parses them, so comments and
// formatting do not matter.

#include "base/value.h"

#include <set>
#include <string>
#include <string_view>

namespace nl::release {

/// What a job file declares. Reading it needs neither its variables' values nor its files.
struct JobFileOutline {
    std::set<std::string> variables{};
    /// The keys of the job's `meta`.
    std::set<std::string> meta_keys{};
    /// The literal paths that it passes to file() or fileset().
    std::set<std::string> embedded_paths{};
    /// The groups that have a `count` other than 1, which earlier releases wrote for every service.
    std::set<std::string> counted_groups{};
};

/// A file with syntax errors yields the parts that can be read.
JobFileOutline outline_job_file(std::string_view text);

/// How templates use the items of variables.
struct VariableUse {
    /// The names that they read as `.NAME` or `.NAME.Value`.
    std::set<std::string> items{};
    /// True if one quotes an item's value as JSON, as those for a Compose project's env files do.
    bool quotes_values{};
    /// True if one sets environment variables from a variable that need not exist.
    bool reads_optional_variable{};
};

/// The destination of the template that `deploy` adds for values from `var set`.
inline constexpr const char* kOverridesFile = "secrets/overrides.env";

/// Where a task's environment comes from.
struct EnvironmentUse {
    StringMap literals{};
    /// The item behind each name that a template sets; empty if it is not simply an item.
    StringMap templated{};
    /// The same for kOverridesFile, which takes precedence.
    StringMap overrides{};
    /// True if a template passes on the items that `var set` has added.
    bool gets_added_items{};
};

EnvironmentUse environment_of_task(const Value& task);

/// Both take the API's JSON. Templates with syntax errors are left out.
VariableUse variable_use_of_task(const Value& task);
VariableUse variable_use_of_job(const Value& job);

}  // namespace nl::release
