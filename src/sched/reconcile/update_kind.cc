#include "sched/reconcile/update_kind.h"

#include "base/check.h"
#include "model/allocation/instance_data.h"
#include "model/job/field_effects.h"
#include "overlay/jobs.h"

#include <algorithm>

namespace nl::sched {
namespace {

model::FieldScope group_scope(const model::Job& job, std::string_view name) {
    const model::TaskGroup* group = find_group(job, name);
    NL_ASSERT(group != nullptr);
    return {job, *group};
}

}  // namespace

const model::TaskGroup* find_group(const model::Job& job, std::string_view name) {
    const auto at = std::ranges::find(job.task_groups, name, &model::TaskGroup::name);
    return at == job.task_groups.end() ? nullptr : &*at;
}

bool needs_replacement(
    const model::Job& before, const model::Job& after, std::string_view group_name
) {
    const model::FieldScope a = group_scope(before, group_name);
    const model::FieldScope b = group_scope(after, group_name);
    // An allocation that is older than the private network has no address to enforce rules on.
    return model::changes_field(model::FieldEffect::Replaces, a, b) ||
           (overlay::requires_network(b.group) && !overlay::requires_network(a.group));
}

bool needs_steps(const model::Job& before, const model::Job& after, std::string_view group_name) {
    return model::changes_field(
        model::FieldEffect::AppliesInSteps,
        group_scope(before, group_name),
        group_scope(after, group_name)
    );
}

bool needs_trial(const model::Job& before, const model::Job& after, std::string_view group_name) {
    return needs_replacement(before, after, group_name) ||
           (!model::has_single_writer_data(group_scope(after, group_name).group) &&
            needs_steps(before, after, group_name));
}

}  // namespace nl::sched
