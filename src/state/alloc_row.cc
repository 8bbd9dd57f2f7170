#include "state/alloc_row.h"

#include "base/check.h"
#include "base/codec.h"
#include "state/containers/keys.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

namespace nl::state {
namespace {

/// Descriptions most allocations have, by position. Positions are not stored anywhere: the saved
/// state has the text.
constexpr std::array<std::string_view, 15> kCommonDescriptions{
    "",
    "Tasks are running",
    "No tasks have started",
    "All tasks have completed",
    "Failed tasks",
    "alloc not needed due to job update",
    "alloc not needed due to disconnected client reconnect",
    "alloc is being migrated",
    "alloc is being updated due to job update",
    "alloc is lost since its node is down",
    "alloc is unknown since its node is disconnected",
    "alloc updating in-place",
    "alloc not needed as node is tainted",
    "alloc was rescheduled because it failed",
    "Preempted",
};

const AllocDetails& no_details() {
    static const AllocDetails kNone;
    return kNone;
}

const std::optional<bool>& no_health() {
    static const std::optional<bool> kNone;
    return kNone;
}

void set_description(std::uint8_t& position, std::string& text, std::string_view value) {
    const auto at = std::ranges::find(kCommonDescriptions, value);
    if (at != kCommonDescriptions.end()) {
        position = static_cast<std::uint8_t>(at - kCommonDescriptions.begin());
        text.clear();
    } else {
        position = 0;
        text = value;
    }
}

/// Tasks that run at the same time add up; a sidecar started first runs with all of them.
enum class Phase { Before, Beside, Main, After };

Phase phase_of(const model::TaskLifecycleConfig* lifecycle) {
    if (lifecycle == nullptr || lifecycle->hook.empty() || lifecycle->hook == "poststart") {
        return Phase::Main;
    }
    if (lifecycle->hook == "prestart") {
        return lifecycle->sidecar ? Phase::Beside : Phase::Before;
    }
    return Phase::After;
}

class PhaseSums {
public:
    void add(const model::TaskLifecycleConfig* lifecycle, const ResourceSum& sum) {
        sums_[static_cast<std::size_t>(phase_of(lifecycle))] += sum;
    }
    ResourceSum total() const {
        const auto most = [this](std::int64_t ResourceSum::* member) {
            return std::max(
                       {of(Phase::Before).*member, of(Phase::Main).*member, of(Phase::After).*member
                       }
                   ) +
                   of(Phase::Beside).*member;
        };
        return {
            most(&ResourceSum::cpu),
            most(&ResourceSum::memory_mb),
            most(&ResourceSum::memory_max_mb),
            0
        };
    }

private:
    const ResourceSum& of(Phase phase) const { return sums_[static_cast<std::size_t>(phase)]; }

    std::array<ResourceSum, 4> sums_{};
};

/// The folder of a task's secrets is in memory: its size is taken beside what the task asks for.
std::int64_t memory_asked(const model::Resources& task) {
    return task.memory_mb + task.secrets_mb;
}

/// 0 where there is none of its own, and below zero without a limit.
std::int64_t memory_max_asked(const model::Resources& task) {
    return task.memory_max_mb > 0 ? task.memory_max_mb + task.secrets_mb : task.memory_max_mb;
}

}  // namespace

ResourceSum sum_of(const model::AllocatedResources& resources) {
    PhaseSums sums;
    for (const auto& [name, task] : resources.tasks) {
        ResourceSum sum;
        sum.cpu = task.cpu ? task.cpu->cpu_shares : 0;
        if (task.memory) {
            sum.memory_mb = task.memory->memory_mb;
            sum.memory_max_mb = std::max(task.memory->memory_mb, task.memory->memory_max_mb);
        }
        const auto lifecycle = resources.task_lifecycles.find(name);
        sums.add(lifecycle == resources.task_lifecycles.end() ? nullptr : &lifecycle->second, sum);
    }
    ResourceSum total = sums.total();
    total.disk_mb = resources.shared ? resources.shared->disk_mb : 0;
    return total;
}

ResourceSum sum_of(const model::TaskGroup& group) {
    PhaseSums sums;
    for (const model::Task& task : group.tasks) {
        if (task.resources) {
            const model::Resources& ask = *task.resources;
            const std::int64_t memory = memory_asked(ask);
            sums.add(
                task.lifecycle.get(), {ask.cpu, memory, std::max(memory, memory_max_asked(ask)), 0}
            );
        }
    }
    ResourceSum total = sums.total();
    total.disk_mb = group.ephemeral_disk ? group.ephemeral_disk->size_mb : 0;
    return total;
}

model::AllocatedResources group_resources(const model::TaskGroup& group) {
    model::AllocatedResources resources;
    for (const model::Task& task : group.tasks) {
        model::AllocatedTaskResources& allocated = resources.tasks[task.name];
        allocated.cpu.ensure();
        allocated.memory.ensure();
        if (task.resources) {
            allocated.cpu->cpu_shares = task.resources->cpu;
            allocated.memory->memory_mb = memory_asked(*task.resources);
            allocated.memory->memory_max_mb = memory_max_asked(*task.resources);
        }
        if (task.lifecycle) {
            resources.task_lifecycles[task.name] = *task.lifecycle;
        }
    }
    resources.shared.ensure().disk_mb = group.ephemeral_disk ? group.ephemeral_disk->size_mb : 0;
    return resources;
}

std::shared_ptr<const GroupShare> make_group_share(
    std::shared_ptr<const model::Job> job, std::uint32_t group
) {
    NL_ASSERT(group < job->task_groups.size());
    const ResourceSum ask = sum_of(job->task_groups[group]);
    const std::uint32_t hash = pair_hash(job->namespace_, job->id);
    return std::make_shared<const GroupShare>(GroupShare{std::move(job), group, hash, ask});
}

AllocDetails all_details(const AllocRow& row) {
    AllocDetails details = AllocView(row).details();
    if (row.deployment_status) {
        details.deployment_status = *row.deployment_status;
    }
    return details;
}

void set_details(AllocRow& row, AllocDetails details) {
    const model::AllocDeploymentStatus* before = row.deployment_status.get();
    if (!details.deployment_status) {
        row.deployment_status = nullptr;
    } else if (before == nullptr || *before != *details.deployment_status) {
        row.deployment_status =
            Ref<model::AllocDeploymentStatus>::of(std::move(*details.deployment_status));
    }
    details.deployment_status.reset();
    if (details == AllocDetails{}) {
        row.details = nullptr;
    } else if (!row.details || *row.details != details) {
        row.details = Ref<AllocDetails>::of(std::move(details));
    }
}

void set_desired_description(AllocRow& row, AllocDetails& details, std::string_view text) {
    set_description(row.desired_description, details.desired_description, text);
}

void set_client_description(AllocRow& row, AllocDetails& details, std::string_view text) {
    set_description(row.client_description, details.client_description, text);
}

std::string AllocView::name() const {
    return fmt::format("{}.{}[{}]", job().id, task_group(), row_->name_index);
}

std::string_view AllocView::desired_description() const {
    return row_->desired_description != 0 ? kCommonDescriptions[row_->desired_description]
                                          : details().desired_description;
}

std::string_view AllocView::client_description() const {
    return row_->client_description != 0 ? kCommonDescriptions[row_->client_description]
                                         : details().client_description;
}

ResourceSum AllocView::takes() const {
    const model::AllocatedResources* own = own_resources();
    return own != nullptr ? sum_of(*own) : row_->origin->share->ask;
}

const model::AllocatedResources* AllocView::own_resources() const {
    return row_->details ? row_->details->resources.get() : nullptr;
}

const std::optional<bool>& AllocView::healthy() const {
    const auto* status = deployment_status();
    return status != nullptr ? status->healthy : no_health();
}

bool AllocView::canary() const {
    const auto* status = deployment_status();
    return status != nullptr && status->canary;
}

const AllocDetails& AllocView::details() const {
    return row_->details ? *row_->details : no_details();
}

Map<model::TaskState> AllocView::task_states() const {
    return row_->task_states.tasks();
}

model::Allocation AllocView::for_node() const {
    const AllocDetails& more = details();
    model::Allocation alloc;
    alloc.id = id();
    alloc.namespace_ = namespace_();
    alloc.eval_id = eval_id();
    alloc.name = name();
    alloc.node_id = node_id();
    alloc.node_name = node_name();
    alloc.job_id = job_id();
    alloc.task_group = task_group();
    alloc.allocated_resources = more.resources ? *more.resources : group_resources(group());
    alloc.desired_status = desired_status();
    alloc.desired_description = desired_description();
    alloc.desired_transition = more.desired_transition;
    alloc.client_status = client_status();
    alloc.client_description = client_description();
    alloc.task_states = task_states();
    alloc.alloc_states = more.alloc_states;
    alloc.previous_allocation = more.previous_allocation;
    alloc.next_allocation = more.next_allocation;
    alloc.deployment_id = deployment_id();
    if (deployment_status() != nullptr) {
        alloc.deployment_status = *deployment_status();
    }
    alloc.reschedule_tracker = more.reschedule_tracker;
    alloc.network_status = more.network_status;
    alloc.followup_eval_id = more.followup_eval_id;
    alloc.preempted_allocations = more.preempted_allocations;
    alloc.preempted_by_allocation = more.preempted_by_allocation;
    alloc.signing_key_id = more.signing_key_id;
    alloc.rollout = more.rollout;
    if (open_sequence() != nullptr) {
        alloc.sequence = more.sequence;
    }
    alloc.create_index = create_index();
    alloc.modify_index = modify_index();
    alloc.alloc_modify_index = alloc_modify_index();
    alloc.create_time = create_time();
    alloc.modify_time = modify_time();
    return alloc;
}

model::Allocation AllocView::expand() const {
    model::Allocation alloc = for_node();
    alloc.job = job_ptr();
    alloc.replacement = details().replacement;
    // The forms of old clients: one Resources for the whole, one for each task.
    const ResourceSum sum = takes();
    model::Resources& total = alloc.resources.ensure();
    total.cpu = sum.cpu;
    total.memory_mb = sum.memory_mb;
    total.memory_max_mb = sum.memory_max_mb;
    total.disk_mb = sum.disk_mb;
    alloc.shared_resources.ensure().disk_mb = sum.disk_mb;
    if (alloc.allocated_resources->shared) {
        alloc.shared_resources->networks = alloc.allocated_resources->shared->networks;
        total.networks = alloc.allocated_resources->shared->networks;
    }
    for (const auto& [task, allocated] : alloc.allocated_resources->tasks) {
        model::Resources& one = alloc.task_resources[task];
        one.cpu = allocated.cpu ? allocated.cpu->cpu_shares : 0;
        if (allocated.cpu && allocated.cpu->item_cores) {
            one.cpu = allocated.cpu->item_cores->cpu_shares;
        }
        one.memory_mb = allocated.memory ? allocated.memory->memory_mb : 0;
        one.memory_max_mb = allocated.memory ? allocated.memory->memory_max_mb : 0;
        one.networks = allocated.networks;
    }
    if (metrics() != nullptr) {
        alloc.metrics = *metrics();
    }
    return alloc;
}

model::AllocListStub AllocView::stub() const {
    const AllocDetails& more = details();
    model::AllocListStub stub;
    stub.id = id();
    stub.eval_id = eval_id();
    stub.name = name();
    stub.namespace_ = namespace_();
    stub.node_id = node_id();
    stub.node_name = node_name();
    stub.job_id = job_id();
    stub.job_type = job().type;
    stub.job_version = job().version;
    stub.task_group = task_group();
    stub.desired_status = desired_status();
    stub.desired_description = desired_description();
    stub.client_status = client_status();
    stub.client_description = client_description();
    stub.desired_transition = more.desired_transition;
    stub.task_states = task_states();
    if (deployment_status() != nullptr) {
        stub.deployment_status = *deployment_status();
    }
    stub.followup_eval_id = more.followup_eval_id;
    stub.next_allocation = more.next_allocation;
    stub.reschedule_tracker = more.reschedule_tracker;
    stub.preempted_allocations = more.preempted_allocations;
    stub.preempted_by_allocation = more.preempted_by_allocation;
    stub.create_index = create_index();
    stub.modify_index = modify_index();
    stub.create_time = create_time();
    stub.modify_time = modify_time();
    stub.rollout = more.rollout;
    stub.replacement = more.replacement;
    return stub;
}

}  // namespace nl::state
