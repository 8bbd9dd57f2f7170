#include "cli/follow/poststart.h"

#include "cli/follow/observe.h"
#include "cli/requests/lookup.h"
#include "outcome/task_failures.h"

#include <set>

namespace nl::cli {

void warn_of_failing_poststart_tasks(
    const Context& context, Api& api, const std::string& job, Doc allocs
) {
    std::set<std::pair<std::string, std::string>> failing;
    for (const outcome::Allocation& alloc : observe_allocations(allocs)) {
        for (const outcome::Task& task : alloc.tasks) {
            if (alloc.is_live() && task.state != outcome::Task::State::Dead &&
                !outcome::crashes_of(task).empty()) {
                failing.emplace(alloc.group, task.name);
            }
        }
    }
    const Value definition = failing.empty() ? Value() : api.get_for_display({"job", job});
    for (const auto& [group, name] : failing) {
        for (const Doc task : job_group(definition, group)["Tasks"].list()) {
            const Doc lifecycle = task["Lifecycle"];
            if (task["Name"].text() == name && lifecycle["Hook"].text() == "poststart" &&
                !lifecycle["Sidecar"].flag()) {
                context.ui().warn(fmt::format(
                    "The poststart task {1} of group {2} has failed and has not succeeded yet, "
                    "which does not count against the version's health. More: {0} job logs -task "
                    "{1} {3}",
                    context.program(),
                    name,
                    group,
                    job
                ));
            }
        }
    }
}

}  // namespace nl::cli
