#pragma once
// Keeps the values of env files out of the job file that `deploy` writes, since users commit it.
// The values become items of the job's variable.

#include "base/error.h"
#include "compose/hcl_text.h"
#include "compose/reading/node.h"

#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace nl::compose {

struct Draft;
using EnvPairs = std::vector<std::pair<std::string, std::string>>;

/// The item of the job's variable that records what `deploy` has imported, as " NAME=HASH" for
/// each item. A service with an env_file also gets all items that are not listed there.
inline constexpr const char* kImportedItems = "_imported";

/// Makes a template of the job's variable restart a long-running service with a health check.
void set_change_mode(const Draft& draft, const Node& service, HclBody& block);

/// Returns true if the name suggests a credential, or the value is a URL with a password.
bool looks_secret(std::string_view name, std::string_view value);

/// Adds a template to `task` for the variables whose values look secret or come from outside the
/// compose file, and returns the remaining variables. Unless the import is for `deploy`, it
/// only adds a note for each secret from outside the compose file.
Result<EnvPairs> move_env_to_variable(
    Draft& draft, const Node& service, EnvPairs pairs, HclBody& task
);
/// Does the same for secrets that were interpolated into the finished task's commands.
Result<void> move_arguments_to_variable(Draft& draft, const Node& service, HclBody& task);

}  // namespace nl::compose
