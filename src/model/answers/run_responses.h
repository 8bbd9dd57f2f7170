#pragma once
// API response types for workflow runs (run.h). Times are nanoseconds since the Unix epoch, or 0 if
// unset.

#include "base/codec.h"
#include "base/uuid.h"
#include "base/value.h"
#include "model/job/dependency.h"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace nl::model {

struct AttemptInfo {
    std::string state{};
    std::string why{};
    std::int64_t began{};
    std::int64_t ended{};
    std::optional<std::int64_t> exit_code{};
    std::vector<Uuid> alloc_ids{};

    NL_FIELDS(
        AttemptInfo, (1, state), (2, why), (3, began), (4, ended), (5, exit_code), (6, alloc_ids)
    )
};

struct StepInfo {
    std::string name{};
    /// The step's state: waiting, running, retrying, succeeded, failed, skipped, unreached or
    /// stopped.
    std::string state{};
    /// A one-line reason for the state; may be empty.
    std::string why{};
    std::vector<Dependency> after{};
    std::int64_t count{};
    std::int64_t done{};
    std::int64_t failed{};
    std::int64_t running{};
    /// The step's output values by name. Each is a list if the step had copies.
    ValueMap values{};
    /// The step's attempts, oldest first. Empty until the step starts.
    std::vector<AttemptInfo> attempts{};

    NL_FIELDS(
        StepInfo,
        (1, name),
        (2, state),
        (3, why),
        (4, after),
        (5, count),
        (6, done),
        (7, failed),
        (8, running),
        (9, values),
        (10, attempts)
    )
};

struct RunInfo {
    Uuid id{};
    std::string namespace_{};
    std::string job_id{};
    std::uint64_t job_version{};
    /// The run's state: waiting (there is no run yet), running, succeeded, failed or stopped.
    std::string state{};
    std::string why{};
    /// The run's exit code: 0 (succeeded), 1 (failed) or 3 (stopped). Unset until the run finishes.
    std::optional<std::int64_t> exit_code{};
    bool paused{};
    std::int64_t began{};
    std::int64_t ended{};
    std::vector<StepInfo> steps{};
    /// True from the request to cancel the run, while its steps may still be exiting.
    bool cancelled{};

    NL_FIELDS(
        RunInfo,
        (1, id),
        (2, namespace_),
        (3, job_id),
        (4, job_version),
        (5, state),
        (6, why),
        (7, exit_code),
        (8, paused),
        (9, began),
        (10, ended),
        (11, steps),
        (12, cancelled)
    )
};

/// The result of retrying a run (`again`), or of a dry run of that.
struct RunAgainInfo {
    std::uint64_t job_version{};
    /// Steps that run again, in their order, and those that keep their results.
    std::vector<std::string> steps{};
    std::vector<std::string> kept{};

    NL_FIELDS(RunAgainInfo, (1, job_version), (2, steps), (3, kept))
};

}  // namespace nl::model
