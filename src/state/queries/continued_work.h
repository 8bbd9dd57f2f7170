#pragma once
// A submitted array that reads its inputs again may get another upload, and other labels. Its items
// still count as the same work (work_hash), so that their successes last.

#include "model/job/job.h"

namespace nl::state {

/// The key in the job's meta whose value is "EARLIER:OWN". While the job's own hash is OWN, its
/// work is EARLIER, so any further change of the job is new work.
inline constexpr const char* kContinuedWorkMeta = "nomad_lite_continued_work";

/// Gives `job` the work of `earlier`. It sets the key only if their hashes differ. Both jobs must
/// have one group.
void continue_work(model::Job& job, const model::Job& earlier);

}  // namespace nl::state
