#pragma once
// A run: one version of a workflow being carried out. A workflow is a job whose groups say what
// they come after (steps.h); each of its groups is a step. What the servers keep of a run outlives
// its allocations.

#include "base/codec.h"
#include "base/strong.h"
#include "base/time.h"
#include "base/uuid.h"
#include "base/value.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace nl::model {

enum class StepState : unsigned char {
    /// For what it comes after.
    Waiting = 0,
    Running = 1,
    /// Failed, and to be tried again.
    Retrying = 2,
    Succeeded = 3,
    Failed = 4,
    /// Its conditions can't hold any more, although nothing before it failed.
    Skipped = 5,
    /// Its conditions can't hold any more, because something before it failed.
    Unreached = 6,
    /// Ended by a person or by another step.
    Stopped = 7,
};
enum class RunState : unsigned char { Running = 0, Succeeded = 1, Failed = 2, Stopped = 3 };

/// "waiting", "running" and so on; "" for a number that no state has.
std::string_view to_string(StepState state);
std::string_view to_string(RunState state);

/// Whether the step is over, unless it is begun again.
constexpr bool is_over(StepState s) {
    return s >= StepState::Succeeded;
}
constexpr bool is_running(StepState s) {
    return s == StepState::Running || s == StepState::Retrying;
}
/// Whether a step is over because something went wrong in it or before it.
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
    /// Tells it from runs of an earlier job of the same name.
    Index job_create_index{};
    RunState state{};
    std::string why{};
    /// No step begins.
    bool paused{};
    /// 1: all but steps that clean up ends; 2: those too.
    std::uint32_t cancelled{};
    /// Steps, and those that are over.
    std::int64_t steps{};
    std::int64_t steps_over{};
    WallTime began{};
    /// Zero while it goes on.
    WallTime ended{};
    Index create_index{};
    Index modify_index{};
    /// Steps that are unchanged since they succeeded keep their results, as in service jobs.
    bool resumes{};
    /// Nodes that hold files of its steps, where nodes keep outputs (output.h).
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

/// An earlier attempt of a step, before it was begun again.
struct StepAttempt {
    StepState state{};
    std::string why{};
    WallTime began{};
    WallTime ended{};
    std::optional<std::int64_t> exit_code{};
    /// Allocations made at or after this index, and before the next attempt's, are its own.
    Index since{};

    NL_FIELDS(StepAttempt, (1, state), (2, why), (3, began), (4, ended), (5, exit_code), (6, since))
};

struct RunStep {
    Uuid run_id{};
    /// The group's.
    std::string name{};
    /// Its place among the job's groups.
    std::uint32_t number{};
    StepState state{};
    std::string why{};
    WallTime began{};
    WallTime ended{};
    /// Of the copy that failed, else of any that has ended.
    std::optional<std::int64_t> exit_code{};
    /// Allocations made before this index belong to earlier attempts.
    Index since{};
    /// Copies that succeeded in an earlier attempt keep their results.
    bool keeps_results{};
    std::int64_t count{};
    std::int64_t done{};
    std::int64_t failed{};
    /// What the copies work on, where only the run could tell (`each` of an earlier step's values).
    Value items{};
    /// The run whose result was taken over; nil if it has one of its own.
    Uuid taken_from{};
    std::vector<StepAttempt> attempts{};
    Index create_index{};
    Index modify_index{};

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
        (18, modify_index)
    )
};

/// What one copy of a step gave to those after it.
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
