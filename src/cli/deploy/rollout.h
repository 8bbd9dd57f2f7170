#pragma once
// Follows a version that `deploy` has registered until it is healthy, or until it is plain that it
// will not be: then it says why, and what to change in which line.

#include "cli/context.h"
#include "cli/deploy/words.h"

#include <optional>
#include <string>

namespace nl::cli {

struct DeployedVersion {
    std::string job;
    std::int64_t version{};
    /// "" where none was made.
    std::string evaluation;
};

/// The version whose instances run, and how many; nothing if none do.
struct RunningVersion {
    std::int64_t version{};
    std::int64_t count{};
};
std::optional<RunningVersion> running_version(
    Api& api, const std::string& job, std::optional<std::int64_t> except = {}
);

/// Tells of its success. Errors: ResourceExhausted if it has no place, and still waits for one;
/// after any other its deployment has failed.
Result<void> follow_version(
    const Context& context, Api& api, const JobFile& file, const DeployedVersion& deployed
);

}  // namespace nl::cli
