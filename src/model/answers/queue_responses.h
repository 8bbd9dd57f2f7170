#pragma once
// The responses of the routes under /v1/queue.

#include "base/codec.h"
#include "base/value.h"

#include <cstdint>
#include <string>
#include <vector>

namespace nl::model {

struct QueuedJob {
    /// From 1, among the jobs of its node pool, or among its siblings if it waits for its parent's
    /// limit. It is an estimate while several namespaces wait.
    std::int64_t position{};
    std::string namespace_{};
    std::string job_id{};
    std::string parent_id{};
    std::string type{};
    std::string node_pool{};
    std::int64_t priority{};
    std::int64_t submit_time{};
    /// The number of allocations that wait.
    std::int64_t allocations{};
    /// A noun phrase, such as "memory".
    std::string waits_for{};
    /// True if capacity is being kept free for the job.
    bool reserved{};
    /// When that capacity is expected to be free, in nanoseconds since the epoch; 0 if unknown.
    std::int64_t expected_start{};
    /// The job whose reservation holds this one back, if there is one and the caller may read it.
    std::string held_by{};
    std::string held_by_namespace{};
    /// The name of the token that submitted the job; "" without ACLs.
    std::string submitter_name{};
    /// What one allocation requests, in MHz and MiB.
    std::int64_t cpu{};
    std::int64_t memory_mb{};
    /// "moving", "held" by a reservation, or "unfit" even without the running batch work
    /// (server/evals/queue_answers.h).
    std::string standing{};
    /// The jobs among which the position counts, such as "the jobs of pool default".
    std::string counted_among{};
    /// The cores, in thousandths, and the GPUs that one allocation requests in addition to `cpu`.
    std::int64_t millicores{};
    std::int64_t gpus{};
    /// Set if the job stays on its submitter's machine while another has room for it: the value of
    /// its kPinnedLabel (model/runs/team_settings.h), and a sentence with the cause and the remedy.
    std::string pinned_by{};
    std::string hint{};

    NL_FIELDS(
        QueuedJob,
        (1, position),
        (2, namespace_),
        (3, job_id),
        (4, parent_id),
        (5, type),
        (6, node_pool),
        (7, priority),
        (8, submit_time),
        (9, allocations),
        (10, waits_for),
        (11, reserved),
        (12, expected_start),
        (13, held_by),
        (14, held_by_namespace),
        (15, submitter_name),
        (16, cpu),
        (17, memory_mb),
        (18, standing),
        (19, counted_among),
        (20, millicores),
        (21, gpus),
        (30, pinned_by),
        (31, hint)
    )
};

/// Numbers of allocations. They hold until the next sample.
struct QueueSample {
    /// In nanoseconds since the epoch.
    std::int64_t time{};
    std::int64_t waiting{};
    std::int64_t running{};

    NL_FIELDS(QueueSample, (1, time), (2, waiting), (3, running))
};

struct QueueTenant {
    std::string namespace_{};
    std::int64_t waiting_jobs{};
    /// Numbers of allocations. Only batch work counts as running.
    std::int64_t waiting{};
    std::int64_t running{};
    /// The largest part of the cluster's CPU, memory or devices that the running work holds.
    double share{};
    /// The oldest sample comes first. A new leader starts without samples.
    std::vector<QueueSample> history{};
    /// The same for its finished work, as a moving average over about an hour.
    double recent_share{};

    NL_FIELDS(
        QueueTenant,
        (1, namespace_),
        (2, waiting_jobs),
        (3, waiting),
        (4, running),
        (5, share),
        (6, history),
        (7, recent_share)
    )
};

/// What a job's running batch allocations hold on one node.
struct RunningOnNode {
    std::string node_name{};
    std::int64_t allocations{};
    /// The numbers of its cores, and how much it holds of them together.
    std::vector<std::int64_t> cores{};
    std::int64_t millicores{};
    std::vector<std::string> gpus{};
    /// When the oldest was placed, and when the last reaches its time limit, or 0 if one has none.
    std::int64_t start_time{};
    std::int64_t deadline{};

    NL_FIELDS(
        RunningOnNode,
        (1, node_name),
        (2, allocations),
        (3, cores),
        (4, millicores),
        (5, gpus),
        (6, start_time),
        (7, deadline)
    )
};

/// A job's running batch allocations, and what they hold together, in MHz and MiB.
struct RunningJob {
    std::string namespace_{};
    std::string job_id{};
    std::string submitter_name{};
    std::int64_t allocations{};
    std::int64_t cpu{};
    std::int64_t memory_mb{};
    /// When the oldest of them was placed, in nanoseconds since the epoch.
    std::int64_t start_time{};
    /// By node ID.
    Map<RunningOnNode> nodes{};
    /// See model/runs/submission_numbers.h.
    std::int64_t number{};

    NL_FIELDS(
        RunningJob,
        (1, namespace_),
        (2, job_id),
        (3, submitter_name),
        (4, allocations),
        (5, cpu),
        (6, memory_mb),
        (7, start_time),
        (8, nodes),
        (9, number)
    )
};

}  // namespace nl::model
