#pragma once
// Computes the health status (verdict) of jobs, runs, nodes and services for the API, CLI, filters,
// notifications and metrics (docs/reference/verdicts.md). It depends only on the state and the
// time, so all servers agree and nothing is stored. `last_error` contains task output, so callers
// must hide it from users who may not read logs. Pure.

#include "base/time.h"
#include "model/answers/verdict.h"
#include "state/snapshot.h"

#include <span>
#include <string_view>

namespace nl::server {

class QueueAnswers;

/// How long a job has the status "rolled back", unless a new version is registered.
inline constexpr Duration kRollbackStatusDuration = hours(24);

/// Returns the health status of a job's current version. Also accepts the children of periodic and
/// parameterized jobs. Callers that ask about many jobs pass the same `queue` each time.
model::Verdict job_verdict(
    const state::Snapshot& state, const model::Job& job, WallTime now, QueueAnswers* queue = nullptr
);

struct RunVerdict {
    model::Verdict verdict;
    /// The status value for model::JobRun. Empty for an active run without steps.
    std::string_view status;
};
/// Returns the status of a job as a run. Pass false for `is_current` if `job` is an earlier
/// version.
RunVerdict run_verdict(
    const state::Snapshot& state,
    const model::Job& job,
    WallTime now,
    bool is_current,
    QueueAnswers* queue = nullptr
);

/// Returns true if status lists and counts include the job. A child job is represented by its
/// parent while that exists.
bool has_own_verdict(const state::Snapshot& state, const model::Job& job);

model::Verdict node_verdict(const model::Node& node);

/// Returns the health status of a service. `instances` must not be empty.
model::Verdict service_verdict(
    const state::Snapshot& state,
    std::span<const model::ServiceRegistration* const> instances,
    WallTime now
);

/// Returns the reason, last error line and hint for a failed allocation or deployment.
model::Verdict failure_verdict(const state::Snapshot& state, const state::AllocView& alloc);
model::Verdict failure_verdict(const state::Snapshot& state, const model::Deployment& deployment);

/// Returns the failed deployment of the job's version, or the deployment that was rolled back
/// within kRollbackStatusDuration, or null.
const model::Deployment* failed_release(
    const state::Snapshot& state, const model::Job& job, WallTime now
);

}  // namespace nl::server
