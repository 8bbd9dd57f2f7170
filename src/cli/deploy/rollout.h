#pragma once
// Monitors a deployed version until it is healthy or has clearly failed. On failure, reports the
// cause and the line of the job file to change.

#include "cli/context.h"
#include "cli/deploy/deploy_output.h"

#include <optional>
#include <string>

namespace nl::cli {

struct DeployedVersion {
    std::string job;
    std::int64_t version{};
    /// The evaluation ID; empty if none was created.
    std::string evaluation;
};

/// A running job version and its number of instances.
struct RunningVersion {
    std::int64_t version{};
    std::int64_t count{};
};
Result<std::optional<RunningVersion>> running_version(
    Api& api, const std::string& job, std::optional<std::int64_t> except = {}
);

/// Fails if a group of an unchanged service job has no running, healthy instance, or crashes.
Result<void> check_still_running(Api& api, Doc job);

struct RolloutOutcome {
    enum class Kind : unsigned char {
        Healthy,
        Failed,
        /// It is still waiting for placement.
        Unplaced,
        /// It failed because the application has no public page at the path of its check.
        MissingPage
    };
    Kind kind{};
    std::string reason{};

    Result<void> as_result() const {
        return kind == Kind::Healthy ? Result<void>() : failure("{}", reason);
    }
};

/// Waits for the version to become healthy, and prints that. Errors: the outcome is unknown.
Result<RolloutOutcome> follow_version(
    const Context& context, Api& api, const JobFile& file, const DeployedVersion& deployed
);

/// Waits for the steps that no service depends on, such as one that seeds a database. Call it after
/// follow_version. Errors: a step failed; the version keeps running.
Result<void> follow_last_steps(
    const Context& context, Api& api, const JobFile& file, const DeployedVersion& deployed
);

}  // namespace nl::cli
