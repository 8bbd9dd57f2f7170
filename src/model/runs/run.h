#pragma once
// A run is the execution of one version of a workflow. A workflow is a job whose groups have
// dependencies (steps.h), and each group is a step. A run's record outlives its allocations.

#include "base/codec.h"
#include "base/strong.h"
#include "base/time.h"
#include "base/uuid.h"
#include "base/value.h"
#include "model/runs/item_record.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace nl::model {

enum class StepState : unsigned char {
    /// Waiting for its dependencies.
    Waiting = 0,
    Running = 1,
    /// Failed and will be retried.
    Retrying = 2,
    Succeeded = 3,
    Failed = 4,
    /// Its conditions can no longer be met, although no dependency failed.
    Skipped = 5,
    /// Its conditions can no longer be met, because a dependency failed.
    Unreached = 6,
    /// Stopped by a user or by another step.
    Stopped = 7,
};
enum class RunState : unsigned char { Running = 0, Succeeded = 1, Failed = 2, Stopped = 3 };

/// Returns "waiting", "running" and so on, or "" for an invalid value.
std::string_view to_string(StepState state);
std::string_view to_string(RunState state);

/// Returns true if the step has finished. A manual retry can still reopen it.
constexpr bool is_over(StepState s) {
    return s >= StepState::Succeeded;
}
constexpr bool is_running(StepState s) {
    return s == StepState::Running || s == StepState::Retrying;
}
/// Returns true if the step failed, was stopped, or was not reached because of a failure.
constexpr bool is_broken(StepState s) {
    return s == StepState::Failed || s == StepState::Unreached || s == StepState::Stopped;
}

/// Exit codes of `job run` and of runs.
inline constexpr std::int64_t kExitSucceeded = 0;
inline constexpr std::int64_t kExitFailed = 1;
inline constexpr std::int64_t kExitStopped = 3;

struct Run {
    Uuid id{};
    std::string namespace_{};
    std::string job_id{};
    std::uint64_t job_version{};
    /// Distinguishes the run from those of an earlier job with the same ID.
    Index job_create_index{};
    RunState state{};
    std::string why{};
    /// True if the run is paused, so that no new step starts.
    bool paused{};
    /// The run's cancellation level: 0 is not cancelled, 1 cancels all but the cleanup steps, and 2
    /// cancels those too.
    std::uint32_t cancelled{};
    /// The total and the finished number of steps.
    std::int64_t steps{};
    std::int64_t steps_over{};
    WallTime began{};
    /// When the run finished; zero while it is active.
    WallTime ended{};
    Index create_index{};
    Index modify_index{};
    /// If true, steps that are unchanged since they succeeded keep their results, as in service
    /// jobs.
    bool resumes{};
    /// The nodes that have the run's output files, if outputs are stored on nodes (output.h).
    std::vector<Uuid> output_nodes{};

    NL_FIELDS(
        Run,
        (1, id),
        (2, namespace_),
        (3, job_id),
        (4, job_version),
        (5, job_create_index),
        (6, state),
        (7, why),
        (8, paused),
        (9, cancelled),
        (10, steps),
        (11, steps_over),
        (12, began),
        (13, ended),
        (14, create_index),
        (15, modify_index),
        (16, resumes),
        (17, output_nodes)
    )
};

/// An earlier attempt of a step that was retried.
struct StepAttempt {
    StepState state{};
    std::string why{};
    WallTime began{};
    WallTime ended{};
    std::optional<std::int64_t> exit_code{};
    /// The state index at which the attempt started. It owns the allocations created from this
    /// index up to the next attempt's.
    Index since{};

    NL_FIELDS(StepAttempt, (1, state), (2, why), (3, began), (4, ended), (5, exit_code), (6, since))
};

struct RunStep {
    Uuid run_id{};
    /// The name of the task group.
    std::string name{};
    /// The group's index in the job.
    std::uint32_t number{};
    StepState state{};
    std::string why{};
    WallTime began{};
    WallTime ended{};
    /// The exit code of a failed copy of the step, or else of any finished copy; unset if no copy
    /// has one.
    std::optional<std::int64_t> exit_code{};
    /// The state index at which the current attempt started. Allocations created before it belong
    /// to earlier attempts.
    Index since{};
    /// If true, copies of the step that succeeded in an earlier attempt keep their results.
    bool keeps_results{};
    std::int64_t count{};
    std::int64_t done{};
    std::int64_t failed{};
    /// The fan-out items, if they were determined at run time (`each` over an earlier step's
    /// output).
    Value items{};
    /// The run whose result was reused, or nil.
    Uuid taken_from{};
    std::vector<StepAttempt> attempts{};
    Index create_index{};
    Index modify_index{};
    /// The copies that do not run, because they succeeded before the run was resumed.
    std::vector<ReusedItem> reused{};
    /// The indexes of the copies that a user has cancelled, in ascending order.
    std::vector<std::uint32_t> cancelled{};

    NL_FIELDS(
        RunStep,
        (1, run_id),
        (2, name),
        (3, number),
        (4, state),
        (5, why),
        (6, began),
        (7, ended),
        (8, exit_code),
        (9, since),
        (10, keeps_results),
        (11, count),
        (12, done),
        (13, failed),
        (14, items),
        (15, taken_from),
        (16, attempts),
        (17, create_index),
        (18, modify_index),
        (19, reused),
        (20, cancelled)
    )
};

/// The output values of one copy of a step.
struct StepValues {
    Uuid run_id{};
    std::string step{};
    std::uint32_t copy{};
    ValueMap values{};
    Index create_index{};
    Index modify_index{};

    NL_FIELDS(
        StepValues,
        (1, run_id),
        (2, step),
        (3, copy),
        (4, values),
        (5, create_index),
        (6, modify_index)
    )
};

}  // namespace nl::model
