#pragma once
// The record of a job's restart, which server/updates/restarts.h advances.

#include "base/codec.h"
#include "base/time.h"
#include "base/uuid.h"

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace nl::model {

enum class RestartMethod : unsigned char {
    /// A planned replacement (replacement.h), within the group's disruption limit.
    Rolling = 0,
    InPlace = 1,
    /// The allocation stops at once, and the scheduler replaces it.
    Reschedule = 2,
};

enum class RestartStage : unsigned char {
    Stopping = 0,
    /// The tasks or the successor run, and have yet to stay healthy for min_healthy_time.
    Started = 1,
    Done = 2,
    Failed = 3,
    /// It has failed, but the restart goes on with the next one.
    Ignored = 4,
};

std::span<const std::string_view> value_names(RestartMethod);
std::span<const std::string_view> value_names(RestartStage);

struct RestartOptions {
    RestartMethod method{};
    /// Empty lists select everything.
    std::vector<std::string> groups{};
    std::vector<std::string> tasks{};
    bool all_tasks{};
    bool no_shutdown_delay{};
    bool no_min_healthy_time{};
    /// The number or percentage of allocations per batch. With 0, the leader chooses the batches.
    std::int64_t batch_size{};
    bool is_percentage{};
    Duration batch_wait{};
    bool pause_after_batch{};
    bool pause_on_error{};
    /// Groups that do not depend on each other restart at the same time.
    bool concurrent_groups{};

    NL_FIELDS(
        RestartOptions,
        (1, method),
        (2, groups),
        (3, tasks),
        (4, all_tasks),
        (5, no_shutdown_delay),
        (6, no_min_healthy_time),
        (7, batch_size),
        (8, is_percentage),
        (9, batch_wait),
        (10, pause_after_batch),
        (11, pause_on_error),
        (12, concurrent_groups)
    )
};

/// The restart of one allocation.
struct RestartStep {
    Uuid alloc_id{};
    std::string group{};
    /// Counts from 1.
    std::int64_t batch{};
    RestartStage stage{};
    /// It served, so the next batch waits for it, and its failure ends the restart.
    bool was_serving{};
    /// It served until this restart or an earlier one, so it has to serve again.
    bool must_serve{};
    /// Runs that began by this time, on the node's clock, are older than the step.
    WallTime node_time{};
    /// The allocation that has taken its place, or nil.
    Uuid successor{};
    /// Why it has failed.
    std::string problem{};

    NL_FIELDS(
        RestartStep,
        (1, alloc_id),
        (2, group),
        (3, batch),
        (4, stage),
        (5, was_serving),
        (6, must_serve),
        (7, node_time),
        (8, successor),
        (9, problem)
    )
};

struct RestartRecord {
    RestartOptions options{};
    /// Those that have begun, oldest first.
    std::vector<RestartStep> steps{};
    /// Nothing begins until a user resumes the restart.
    bool paused{};
    /// The last batch after which a user has done that.
    std::int64_t approved_batch{};
    /// What is wrong at the end, apart from the steps that have failed.
    std::vector<std::string> problems{};

    NL_FIELDS(
        RestartRecord, (1, options), (2, steps), (3, paused), (4, approved_batch), (5, problems)
    )
};

}  // namespace nl::model
