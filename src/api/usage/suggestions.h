#pragma once
// Suggests a task's reservation from what it has used (docs/reference/usage.md#suggestions).

#include "model/answers/usage_history.h"

namespace nl::api {

/// Adds another node's summary of the same task.
void merge_task_usage(model::TaskUsageSummary& sum, const model::TaskUsageSummary& more);

/// Fills in the suggestions and the note. Unless `is_complete`, a node that may have seen a higher
/// peak is missing, and no value is lowered.
void suggest_reservation(model::TaskUsageSummary& task, bool is_complete);

/// The most of each resource that any node offers to tasks, or 0 without nodes.
struct LargestNode {
    std::int64_t cpu{};
    std::int64_t memory_mb{};
};

/// Lowers a suggestion that no node could hold.
void limit_suggestion(model::TaskUsageSummary& task, const LargestNode& largest);

}  // namespace nl::api
