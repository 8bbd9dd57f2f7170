#pragma once
// Evaluates the dependencies of a submission on other jobs (model::kSubmissionDependency). A
// predecessor has the result that its list of items shows, also after it was collected.

#include "model/job/job.h"
#include "state/snapshot.h"

#include <string>
#include <string_view>

namespace nl::server {

/// Returns the ID of the job that the entry of a job's `after` names, or "" for other entries.
std::string_view predecessor_id(const model::Dependency& dependency);

enum class PredecessorState : unsigned char { Unknown, Unfinished, Succeeded, Failed, Stopped };

/// Only jobs that were created before the index count, so dependencies cannot form a cycle.
PredecessorState predecessor_state(
    const state::Snapshot& snapshot, std::string_view ns, std::string_view id, Index before
);

struct PredecessorWait {
    /// What the job waits for, or why it can never start. It is "" if the job may start.
    std::string reason{};
    bool is_hopeless{};
};

/// Returns true if a step of the run has ever started, also before a rerun reopened it.
bool has_ever_begun(const state::Snapshot& snapshot, const model::Run& run);

/// Decides whether `run`, whose version is `job`, may start or start again. A job that has begun
/// has met its conditions, and its predecessors may have been collected since. It only heeds one
/// that was running again when it was told to run.
PredecessorWait check_predecessors(
    const state::Snapshot& snapshot, const model::Job& job, const model::Run& run
);

}  // namespace nl::server
