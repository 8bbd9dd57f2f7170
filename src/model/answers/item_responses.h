#pragma once
// The responses of /v1/job/ID/items and the routes below it.

#include "base/codec.h"
#include "base/time.h"
#include "base/uuid.h"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace nl::model {

/// An item, as of its latest attempt. Times are nanoseconds since the epoch, or 0 if unset.
struct JobItem {
    std::string group{};
    std::int64_t index{};
    std::string input{};
    /// "waiting", "running", or a state::outcome_name(). An item that will run again is waiting.
    std::string outcome{};
    std::optional<std::int64_t> exit_code{};
    Uuid alloc_id{};
    std::uint64_t job_version{};
    /// True if it succeeded in an earlier run, which this one has resumed.
    bool reused{};
    std::int64_t attempts{};
    std::int64_t start_time{};
    std::int64_t end_time{};
    Duration cpu_time{};
    std::int64_t peak_memory_bytes{};
    /// The memory that the attempt requested.
    std::int64_t memory_mb{};
    /// Names the background processes that were killed after a success, whose output may be cut
    /// off.
    std::string killed{};
    /// See model/runs/submission_numbers.h; 0 if it has none.
    std::int64_t number{};
    /// These two are known as long as the allocation is stored.
    std::string node_name{};
    std::int64_t signal{};
    /// True if it is running, and has been told to stop.
    bool stopping{};
    std::optional<std::int64_t> stdout_bytes{};
    /// The index under which a reused item ran, if the job's inputs have moved since.
    std::optional<std::int64_t> earlier_index{};
    /// Its attempts in the job's other runs, which `attempts` does not count.
    std::int64_t earlier_attempts{};

    bool has_ended() const { return outcome != "waiting" && outcome != "running"; }

    NL_FIELDS(
        JobItem,
        (1, group),
        (2, index),
        (3, input),
        (4, outcome),
        (5, exit_code),
        (6, alloc_id),
        (7, job_version),
        (8, reused),
        (9, attempts),
        (10, start_time),
        (11, end_time),
        (12, cpu_time),
        (13, peak_memory_bytes),
        (14, memory_mb),
        (15, killed),
        (16, number),
        (17, node_name),
        (18, signal),
        (19, stopping),
        (30, stdout_bytes),
        (31, earlier_index),
        (32, earlier_attempts)
    )
};

struct JobItems {
    std::string job_id{};
    std::string namespace_{};
    std::uint64_t job_version{};
    /// As JobRun::status.
    std::string status{};
    /// The total is the sum of the next five. Failures include timeouts and lack of memory, and
    /// stopped items include lost ones.
    std::int64_t total{};
    std::int64_t waiting{};
    std::int64_t running{};
    std::int64_t succeeded{};
    std::int64_t failed{};
    std::int64_t stopped{};
    /// The part of the successes that come from earlier runs.
    std::int64_t reused{};
    std::vector<JobItem> items{};
    /// The part of the stopped items that were cancelled singly.
    std::int64_t cancelled{};
    /// See model/runs/submission_numbers.h; 0 if the job has none.
    std::int64_t number{};
    /// True if the job starts no items until it is released.
    bool held{};
    bool waits_for_dependency{};
    /// Why a hold or a dependency keeps the job from starting, or has ended it; otherwise "".
    std::string reason{};
    /// As Submission::max_failures.
    std::int64_t max_failures{};
    /// The `from` that requests the next page of `items`, or 0 after the last.
    std::int64_t next{};

    /// Returns true if no item will run any more. Those of a stopped job may take a while to exit.
    bool have_ended() const { return status != "pending" && status != "running" && running == 0; }

    NL_FIELDS(
        JobItems,
        (1, job_id),
        (2, namespace_),
        (3, job_version),
        (4, status),
        (5, total),
        (6, waiting),
        (7, running),
        (8, succeeded),
        (9, failed),
        (10, stopped),
        (11, reused),
        (12, items),
        (13, cancelled),
        (14, number),
        (15, held),
        (16, waits_for_dependency),
        (17, reason),
        (18, max_failures),
        (19, next)
    )
};

/// The indexes of the items that were named, by whether the request has had its effect on them.
struct ItemChanges {
    std::vector<std::int64_t> changed{};
    std::vector<std::int64_t> unchanged{};

    NL_FIELDS(ItemChanges, (1, changed), (2, unchanged))
};

/// What resuming an array with a given list of inputs would do.
struct ItemPlan {
    /// The positions in that list of the inputs that would keep their success, in ascending order.
    std::vector<std::int64_t> reused{};
    /// For each input of that list, the index under which it has succeeded or is running, or -1.
    std::vector<std::int64_t> last_indexes{};

    NL_FIELDS(ItemPlan, (1, reused), (2, last_indexes))
};

}  // namespace nl::model
