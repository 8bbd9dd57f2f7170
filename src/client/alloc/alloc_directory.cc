#include "client/alloc/alloc_directory.h"

#include "model/job/job.h"
#include "model/runs/submission.h"

#include <algorithm>

namespace nl::client {

env::MakeAllocDir alloc_directory(const model::Allocation& alloc) {
    env::MakeAllocDir out{.alloc = alloc.id};
    if (!alloc.job) {
        return out;
    }
    const auto group =
        std::ranges::find(alloc.job->task_groups, alloc.task_group, &model::TaskGroup::name);
    if (group == alloc.job->task_groups.end()) {
        return out;
    }
    out.is_private = group->tasks.size() == 1 && model::runs_as_submitter(*group);
    // Containers get their directories as mounts, so their users need no access.
    for (const model::Task& task : group->tasks) {
        if (task.driver == "static" || task.driver == "http") {
            out.users.push_back(task.user.empty() ? "nobody" : task.user);
        } else if (task.driver == "qemu") {
            out.users.push_back(task.user);
        } else if (task.driver == "raw_exec") {
            out.users.push_back(task.user);
            out.raw_exec_users.push_back(task.user);
        }
        if ((task.driver == "qemu" || task.driver == "raw_exec") && !task.user.empty()) {
            out.tasks_with_user.push_back(task.name);
        }
    }
    return out;
}

}  // namespace nl::client
