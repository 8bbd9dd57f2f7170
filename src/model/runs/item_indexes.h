#pragma once
// An input normally keeps its result when it moves in its list.

#include "model/job/job.h"

namespace nl::model {

/// Returns true if the group's results are known to be stored under the index of their item. An
/// input that moves must then run again, because another input will write under its old index.
bool stores_results_by_index(const Job& job, const TaskGroup& group);

}  // namespace nl::model
