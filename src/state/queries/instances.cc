#include "state/queries/instances.h"

#include "model/allocation/instance_data.h"
#include "model/node.h"
#include "model/runs/steps.h"

#include <algorithm>
#include <tuple>

namespace nl::state {
namespace {

bool runs_once_per_node(const model::Job& job) {
    return job.type == "system" || job.type == "sysbatch";
}

/// Orders the allocations of an instance by how current their data is. The one that was created
/// last is not always the one that ran last: a failed canary is not, nor is the replacement that
/// was stopped when a disconnected node returned.
auto data_recency(const AllocView& alloc) {
    return std::tuple(
        !alloc.canary(), !alloc.terminal(), alloc.alloc_modify_index(), alloc.create_index()
    );
}

}  // namespace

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
            (!last || data_recency(*last) < data_recency(alloc)) && has_started(alloc)) {
            last = alloc;
        }
    }
    return last;
}

bool is_canary_beside(const AllocView& alloc, const AllocView& last) {
    return alloc.canary() && !last.canary() && !runs_once_per_node(alloc.job());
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
    if (alloc.client_terminal() || !is_never_replaced || !model::has_sticky_disk(group)) {
        return false;
    }
    // Only `alloc stop` sets both. Drains and deployments each set one.
    const model::DesiredTransition& wish = alloc.details().desired_transition;
    return !wish.migrate.has_value() || !wish.reschedule.has_value();
}

bool is_disk_awaited(const Snapshot& snapshot, const AllocView& alloc) {
    const Instance instance = Instance::of(alloc);
    for (const AllocView other : snapshot.allocs_of_job(alloc.namespace_(), alloc.job_id())) {
        if (instance.includes(other) && !other.terminal() &&
            model::has_sticky_disk(other.group()) && !has_started(other)) {
            const auto source = started_before(snapshot, other);
            if (source && source->id() == alloc.id() && !is_canary_beside(other, alloc)) {
                return true;
            }
        }
    }
    return false;
}

bool is_disk_needed(const Snapshot& snapshot, const AllocView& alloc) {
    if (!model::has_sticky_disk(alloc.group())) {
        return false;
    }
    if (!alloc.client_terminal() || is_disk_awaited(snapshot, alloc)) {
        return true;
    }
    const auto job = snapshot.job(alloc.namespace_(), alloc.job_id());
    // A job with a time to live is meant to disappear after its end.
    if (job == nullptr || job->create_index != alloc.job().create_index ||
        (job->ttl && job->stop)) {
        return false;
    }
    const auto group =
        std::ranges::find(job->task_groups, alloc.task_group(), &model::TaskGroup::name);
    if (group == job->task_groups.end() || !model::has_sticky_disk(*group)) {
        return false;
    }
    if (model::runs_to_completion(*job, *group)) {
        const bool is_done =
            alloc.client_status() == model::AllocClientStatus::Complete && !alloc.server_terminal();
        if (is_done || job->stop || job->status == "dead") {
            return false;
        }
    }
    // These get no successor elsewhere, and would keep a dead node from being collected for good.
    const model::Node* node = snapshot.node(alloc.node_id());
    if ((node == nullptr || node->status == model::NodeStatus::Down) &&
        (runs_once_per_node(*job) || alloc.name_index() >= std::max<std::int64_t>(group->count, 1)
        )) {
        return false;
    }
    const auto last =
        last_started(snapshot, {*job, *group, alloc.name_index(), alloc.node_id()}, Uuid{});
    return last && last->id() == alloc.id();
}

}  // namespace nl::state
