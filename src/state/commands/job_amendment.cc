#include "state/commands/job_amendment.h"

#include "model/runs/steps.h"
#include "state/commands/job.h"

#include <algorithm>

namespace nl::state::commands {

bool only_steers(const model::Job& known, const Range<AllocRow>& allocs, const model::Job& fresh) {
    const bool has_items =
        known.task_groups.size() > 1 || model::is_workflow(known) ||
        std::ranges::any_of(known.task_groups, [](const auto& group) { return group.count > 1; });
    if (known.type != "batch" || known.stop || known.status == "dead" || known.multiregion ||
        !has_items || known.task_groups.size() != fresh.task_groups.size()) {
        return false;
    }
    // A workflow's run has its own record of the counts, and a gang's members know its size.
    const bool may_scale = !known.gang && !model::is_workflow(known) && !model::is_workflow(fresh);
    model::Job rest = fresh;
    rest.priority = known.priority;
    for (std::size_t i = 0; i < known.task_groups.size(); ++i) {
        model::TaskGroup& group = rest.task_groups[i];
        group.max_parallel = known.task_groups[i].max_parallel;
        group.count = may_scale ? known.task_groups[i].count : group.count;
    }
    if (spec_changed(known, rest)) {
        return false;
    }
    bool has_started = false;
    for (const AllocView alloc : allocs) {
        if (alloc.job().create_index != known.create_index ||
            alloc.job().version != known.version) {
            continue;
        }
        const std::uint32_t group = alloc.row().origin->share->group;
        const std::int64_t count = fresh.task_groups.at(group).count;
        if (count < known.task_groups.at(group).count && alloc.name_index() >= count) {
            return false;
        }
        has_started = has_started || !alloc.client_terminal() ||
                      alloc.client_status() == model::AllocClientStatus::Complete;
    }
    return has_started;
}

}  // namespace nl::state::commands
