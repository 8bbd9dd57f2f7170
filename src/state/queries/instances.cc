#include "state/queries/instances.h"

#include "model/allocation/instance_data.h"
#include "model/runs/steps.h"

#include <algorithm>
#include <set>
#include <tuple>

namespace nl::state {

bool runs_once_per_node(const model::Job& job) {
    return job.type == "system" || job.type == "sysbatch";
}

bool ran_before(const AllocView& a, const AllocView& b) {
    // The one that was created last is not always the one that ran last: a failed canary is not,
    // nor is the replacement that was stopped when a disconnected node returned.
    const auto recency = [](const AllocView& alloc) {
        return std::tuple(
            !alloc.canary(), !alloc.terminal(), alloc.alloc_modify_index(), alloc.create_index()
        );
    };
    return recency(a) < recency(b);
}

bool Instance::includes(const AllocView& alloc) const {
    return alloc.name_index() == name_index && alloc.task_group() == group.name &&
           (!runs_once_per_node(job) || alloc.node_id() == node);
}

bool has_started(const AllocView& alloc) {
    return alloc.client_status() == model::AllocClientStatus::Running ||
           std::ranges::any_of(alloc.task_states(), [](const auto& entry) {
               return model::has_started(entry.second);
           });
}

std::optional<AllocView> last_started(
    const Snapshot& snapshot, const Instance& instance, const Uuid& previous, const Uuid& except
) {
    auto link = snapshot.alloc(previous);
    for (int i = 0; link && i < kAllocChainMax; ++i) {
        if (has_started(*link)) {
            return link;
        }
        link = snapshot.alloc(link->details().previous_allocation);
    }
    const model::Job& job = instance.job;
    // A new version of a batch job is a new run, which starts with nothing.
    const bool same_version_only = model::runs_to_completion(job, instance.group);
    std::optional<AllocView> last;
    for (const AllocView alloc : snapshot.allocs_of_job(job.namespace_, job.id)) {
        if (instance.includes(alloc) && alloc.id() != except &&
            alloc.job().create_index == job.create_index &&
            (!same_version_only || alloc.job().version == job.version) &&
            (!last || ran_before(*last, alloc)) && has_started(alloc)) {
            last = alloc;
        }
    }
    return last;
}

std::optional<AllocView> started_before(const Snapshot& snapshot, const AllocView& alloc) {
    return last_started(
        snapshot, Instance::of(alloc), alloc.details().previous_allocation, alloc.id()
    );
}

bool needs_confirmed_stop(const AllocView& alloc) {
    const model::TaskGroup& group = alloc.group();
    const bool is_never_replaced = group.prevent_reschedule_on_lost ||
                                   (group.disconnect && !group.disconnect->replace.value_or(true));
    return is_never_replaced && model::has_sticky_disk(group) && !alloc.has_stopped() &&
           !alloc.client_terminal();
}

bool keeps_high_index(const Snapshot& snapshot, const AllocView& alloc) {
    const model::Job& job = alloc.job();
    const model::TaskGroup& group = alloc.group();
    if (alloc.name_index() < group.count || alloc.canary() || job.type != "service" ||
        !model::has_instance_data(job, group)) {
        return false;
    }
    std::set<std::uint32_t> lower;
    for (const AllocView other : snapshot.allocs_of_job(job.namespace_, job.id)) {
        if (other.canary() || other.task_group() != group.name) {
            continue;
        }
        if (other.job().job_modify_index > job.job_modify_index) {
            return false;
        }
        if (other.job().job_modify_index == job.job_modify_index &&
            other.name_index() < alloc.name_index()) {
            lower.insert(other.name_index());
        }
    }
    const auto current = snapshot.job(job.namespace_, job.id);
    return current != nullptr && current->create_index == job.create_index &&
           std::ssize(lower) < group.count;
}

}  // namespace nl::state
