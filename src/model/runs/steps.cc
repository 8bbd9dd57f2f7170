#include "model/runs/steps.h"

#include "model/runs/run.h"

#include <algorithm>
#include <array>

namespace nl::model {

std::string_view to_string(StepState state) {
    constexpr std::array<std::string_view, 8> kNames{
        "waiting", "running", "retrying", "succeeded", "failed", "skipped", "unreached", "stopped"
    };
    const auto position = static_cast<std::size_t>(state);
    return position < kNames.size() ? kNames[position] : "";
}

std::string_view to_string(RunState state) {
    constexpr std::array<std::string_view, 4> kNames{"running", "succeeded", "failed", "stopped"};
    const auto position = static_cast<std::size_t>(state);
    return position < kNames.size() ? kNames[position] : "";
}

bool is_workflow(const Job& job) {
    return !job.after.empty() || !job.on_failure.empty() ||
           std::ranges::any_of(job.task_groups, [](const TaskGroup& group) {
               return !group.after.empty() || !group.type.empty() || !group.when.empty() ||
                      !group.each.is_null() || group.max_parallel != 0 ||
                      !group.max_failed.empty() || !group.output.empty() || group.reuse.ns != 0;
           });
}

}  // namespace nl::model
