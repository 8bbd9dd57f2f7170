#pragma once

#include "model/runs/submission.h"
#include "state/snapshot.h"

namespace nl::state {

/// Returns what commands have noted about a group of the job.
inline model::SubmissionNotes submission_notes(
    const Snapshot& snapshot, const model::Job& job, const model::TaskGroup& group
) {
    const ScalingEventsRow* row = snapshot.scaling_events(job.namespace_, job.id);
    return row != nullptr && row->groups.contains(group.name)
               ? model::submission_notes(row->groups.at(group.name))
               : model::SubmissionNotes{};
}

}  // namespace nl::state
