#pragma once
// What a job's groups are as steps of a workflow.

#include "model/job/job.h"

#include <string_view>

namespace nl::model {

/// Whether the job uses any of the words that make it a workflow: it then has runs (run.h).
bool is_workflow(const Job& job);

/// Whether the group runs to its end ("batch") or serves until it is stopped ("service"): its own
/// type if it has one, else the job's.
inline std::string_view type_of(const Job& job, const TaskGroup& group) {
    return group.type.empty() ? std::string_view(job.type) : std::string_view(group.type);
}
inline bool runs_to_end(const Job& job, const TaskGroup& group) {
    const std::string_view type = type_of(job, group);
    return type == "batch" || type == "sysbatch";
}

}  // namespace nl::model
