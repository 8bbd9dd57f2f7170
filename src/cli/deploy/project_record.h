#pragma once
// Reads and writes a project's record (release/project.h).

#include "cli/context.h"
#include "release/project.h"

#include <functional>
#include <string>
#include <vector>

namespace nl::cli {

/// A token that may not read the record gets an empty one.
Result<release::Project> read_project(Api& api, const std::string& name);
/// Also has the copies that were deployed without a change of the record.
Result<release::Project> read_adopted_project(Api& api, const std::string& name);
/// Applies `change` to the adopted record, and repeats that after a concurrent write.
Result<void> update_project(
    Api& api, const std::string& name, const std::function<void(release::Project&)>& change
);

/// Returns the jobs of the project's previews and environments. A token may see none.
Result<std::vector<std::string>> copies_of_project(Api& api, const std::string& project);

/// Returns the password and address filter that the site of `job` has had last, or else those of
/// production.
Result<release::Protection> last_protection(Api& api, const std::string& job);

}  // namespace nl::cli
