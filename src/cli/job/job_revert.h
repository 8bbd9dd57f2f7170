#pragma once
// What `job revert` and `job rollback` share.

#include "cli/context.h"

#include <string>

namespace nl::cli {

/// What becomes of the values that `deploy` has imported.
enum class RevertedValues : unsigned char { Kept, RestoredExceptSecrets, Restored };

/// Registers the version with the number or tag `wanted` again, and follows it. Returns the exit
/// code. The command needs the flags of `job revert`.
Result<int> revert_to_version(
    Context& context,
    Api& api,
    const std::string& job,
    const std::string& wanted,
    RevertedValues values
);

}  // namespace nl::cli
