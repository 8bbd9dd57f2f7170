#pragma once
// Reduces a job's state to the inputs of the status rules, with evidence for each. Internal to
// server/verdicts.

#include "model/job/job.h"
#include "server/evals/queue_answers.h"
#include "server/verdicts/evidence.h"
#include "state/snapshot.h"

namespace nl::server::verdicts {

struct JobObservation {
    JobStates states{};
    Evidence job{};
    Evidence tasks{};
    Evidence checks{};
    Evidence room{};
    Evidence release{};
    Evidence run{};
    /// When the result may change through time alone. Zero means never.
    WallTime until{};

    const Evidence& from(Source source) const;
};

/// Inspects a job. A version that is not current is treated as finished.
JobObservation inspect_job(
    const state::Snapshot& state,
    const model::Job& job,
    WallTime now,
    bool is_current,
    QueueAnswers* queue = nullptr
);

}  // namespace nl::server::verdicts
