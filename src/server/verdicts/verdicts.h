#pragma once
// One verdict for each job, run, node and service (docs/verdicts.md): what answers, commands,
// filters, notifications and metrics say of how something is doing comes from here. Made from the
// state and the time alone, so that all servers agree and nothing is stored or written for it.
// `last_error` quotes a task's output: callers hide it from those who may not read logs. Pure.

#include "base/time.h"
#include "model/answers/verdict.h"
#include "state/snapshot.h"

#include <span>
#include <string_view>

namespace nl::server {

/// How long a job says that it was rolled back, unless it gets a new version.
inline constexpr Duration kRollbackShown = hours(24);

/// Of a job as it is registered now. A run of a periodic or parameterized job is a job.
model::Verdict job_verdict(const state::Snapshot& state, const model::Job& job, WallTime now);

struct RunVerdict {
    model::Verdict verdict;
    /// The same in the words of model::JobRun; "" for one that goes on and has no steps.
    std::string_view status;
};
/// Of a job as a run. Not `is_current`: of the run that an earlier version of it was.
RunVerdict run_verdict(
    const state::Snapshot& state, const model::Job& job, WallTime now, bool is_current
);

/// Whether lists and counts of verdicts name the job: a run is told of by its parent while there is
/// one.
bool has_own_verdict(const state::Snapshot& state, const model::Job& job);

model::Verdict node_verdict(const model::Node& node);

/// Of the instances of one service, of which there is at least one.
model::Verdict service_verdict(
    const state::Snapshot& state,
    std::span<const model::ServiceRegistration* const> instances,
    WallTime now
);

/// Of an allocation or a deployment that has failed: the reason, last error line and help that its
/// job's verdict has for it.
model::Verdict failure_verdict(const state::Snapshot& state, const state::AllocView& alloc);
model::Verdict failure_verdict(const state::Snapshot& state, const model::Deployment& deployment);

/// The deployment of the job's version if it failed, or the one that it was rolled back from within
/// kRollbackShown; else null.
const model::Deployment* failed_release(
    const state::Snapshot& state, const model::Job& job, WallTime now
);

}  // namespace nl::server
