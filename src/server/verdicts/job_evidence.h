#pragma once
// Reduces all that the state has of a job to the states of the table, with the evidence for each.
// Internal to server/verdicts.

#include "model/job/job.h"
#include "server/verdicts/evidence.h"
#include "state/snapshot.h"

namespace nl::server::verdicts {

struct JobSeen {
    JobStates states{};
    Evidence job{};
    Evidence tasks{};
    Evidence checks{};
    Evidence room{};
    Evidence release{};
    Evidence run{};
    /// When any state may change although nothing happens; zero: never.
    WallTime until{};

    const Evidence& from(Source source) const;
};

/// A version that is not current is over.
JobSeen look_at_job(
    const state::Snapshot& state, const model::Job& job, WallTime now, bool is_current
);

}  // namespace nl::server::verdicts
