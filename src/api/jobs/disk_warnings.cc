#include "api/jobs/disk_warnings.h"

#include "model/allocation/instance_data.h"
#include "model/runs/steps.h"
#include "state/queries/sticky_disks.h"

#include <fmt/format.h>

#include <algorithm>

namespace nl::api {

std::vector<std::string> sticky_disk_warnings(const model::Job& job, const model::Job* old) {
    std::vector<std::string> out;
    if (old == nullptr) {
        return out;
    }
    for (const model::TaskGroup& group : old->task_groups) {
        if (model::has_sticky_disk(group) && !model::runs_to_completion(*old, group) &&
            std::ranges::count(job.task_groups, group.name, &model::TaskGroup::name) == 0) {
            out.push_back(fmt::format(
                "Group \"{}\" has a sticky disk, and this version removes or renames the group. No "
                "other group gets its data, which is deleted after {} hours.",
                group.name,
                state::kSupersededDiskKept.ns / hours(1).ns
            ));
        }
    }
    return out;
}

}  // namespace nl::api
