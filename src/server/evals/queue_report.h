#pragma once
// The queue as the API shows it.

#include "base/codec.h"
#include "base/time.h"
#include "base/uuid.h"
#include "model/allocation/alloc_metric.h"
#include "model/allocation/evaluation.h"
#include "model/answers/queue_responses.h"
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

/// A longer time limit for a job that may be running.
struct ProposedExtension {
    std::string namespace_;
    std::string job_id;
    /// Zero for no limit.
    Duration limit;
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
    /// If set, the report only has QueueReport::extension_delays_holder.
    std::optional<ProposedExtension> extension{};
};

using model::QueuedJob;
using model::QueueSample;
using model::QueueTenant;

struct QueueReport {
    std::vector<QueuedJob> jobs;
    /// The number of jobs that match the query, whatever its limit.
    std::int64_t total{};
    std::vector<QueueTenant> tenants;
    /// For a proposed job: what its pass must respect, or null. `jobs` then has that job alone.
    std::shared_ptr<const sched::Turn> turn{};
    /// True if the extension would postpone the start of a job for which room is kept.
    bool extension_delays_holder{};
};

inline constexpr std::string_view kWaitsForResume = "its parent to be resumed";
inline constexpr std::string_view kWaitsForReserved = "capacity that is reserved for another job";
inline constexpr std::string_view kWaitsForOwnResume = "the end of its pause";
/// The constraint that holds back the items of a paused array.
inline constexpr std::string_view kOwnPauseConstraint = "job is paused";

/// Returns what a failed placement waits for, as a noun phrase.
std::string describe_wait(const model::AllocMetric& reason);

}  // namespace nl::server
