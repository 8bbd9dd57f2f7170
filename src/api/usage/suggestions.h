#pragma once
// Suggests a task's reservation from what it has used (docs/reference/usage.md#suggestions).

#include "model/answers/usage_history.h"

namespace nl::api {

/// Adds another node's summary of the same task.
void merge_task_usage(model::TaskUsageSummary& sum, const model::TaskUsageSummary& more);

/// Fills in the suggestions and the note. Unless `is_complete`, a node that may have seen a higher
/// peak is missing, and no value is lowered.
void suggest_reservation(model::TaskUsageSummary& task, bool is_complete);

}  // namespace nl::api
