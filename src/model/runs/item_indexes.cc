#include "model/runs/item_indexes.h"

#include "base/value_access.h"
#include "model/runs/submitted.h"

#include <algorithm>

namespace nl::model {

bool stores_results_by_index(const Job& job, const TaskGroup& group) {
    const auto uses_index = [](const Task& task) {
        return std::ranges::any_of(std::array{"shell", "entrypoint", "args"}, [&](const char* key) {
            return std::ranges::any_of(
                text_list_at(task.config, {key}),
                [](const std::string& word) { return word.contains("NOMAD_ALLOC_INDEX"); }
            );
        });
    };
    return !group.output.empty() ||
           (job.meta.contains(kSubmittedMeta) && std::ranges::any_of(group.tasks, uses_index));
}

}  // namespace nl::model
