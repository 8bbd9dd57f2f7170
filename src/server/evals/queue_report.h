#pragma once
// The queue as the API shows it.

#include "base/codec.h"
#include "base/time.h"
#include "base/uuid.h"
#include "model/allocation/alloc_metric.h"
#include "model/allocation/evaluation.h"
#include "model/job/job.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace nl::sched {
struct Turn;
}

namespace nl::server {

/// A batch job that has not been registered, with the evaluation that it would get.
struct ProposedJob {
    std::shared_ptr<const model::Job> job;
    model::Evaluation eval;
    Instant now;
    WallTime wall;
};

struct QueueQuery {
    /// The namespaces to report. Positions also count the jobs of the others.
    std::set<std::string> namespaces;
    /// If not empty, only this job or its children are listed.
    std::string job_id;
    /// The most jobs to list.
    std::size_t limit{0};
    /// The namespaces whose jobs may be named as holding others back.
    std::set<std::string> readable{};
    /// If set, the report only tells what a pass for this job would have to respect.
    std::optional<ProposedJob> proposed{};
};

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
    /// (queue_answers.h).
    std::string standing{};
    /// The jobs among which the position counts, such as "the jobs of pool default".
    std::string counted_among{};
    /// The cores, in thousandths, and the GPUs that one allocation requests in addition to `cpu`.
    std::int64_t millicores{};
    std::int64_t gpus{};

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
        (21, gpus)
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

struct QueueReport {
    std::vector<QueuedJob> jobs;
    /// The number of jobs that match the query, whatever its limit.
    std::int64_t total{};
    std::vector<QueueTenant> tenants;
    /// For a proposed job: what its pass must respect, or null. `jobs` then has that job alone.
    std::shared_ptr<const sched::Turn> turn{};
};

inline constexpr std::string_view kWaitsForResume = "its parent to be resumed";
inline constexpr std::string_view kWaitsForReserved = "capacity that is reserved for another job";
inline constexpr std::string_view kWaitsForOwnResume = "the end of its pause";
/// The constraint that holds back the items of a paused array.
inline constexpr std::string_view kOwnPauseConstraint = "job is paused";

/// Returns what a failed placement waits for, as a noun phrase.
std::string describe_wait(const model::AllocMetric& reason);

}  // namespace nl::server
