#include "model/job/field_effects.h"

#include "model/version_values.h"

#include <algorithm>
#include <tuple>
#include <vector>

namespace nl::model {
namespace {

template <class Value>
const Value* member_in(const FieldScope& scope, Value TaskGroup::* member) {
    return scope.task == nullptr ? &(scope.group.*member) : nullptr;
}

template <class Value>
const Value* member_in(const FieldScope& scope, Value Task::* member) {
    return scope.task != nullptr ? &(scope.task->*member) : nullptr;
}

template <auto Member>
bool member_differs(const FieldScope& before, const FieldScope& after) {
    const auto* old = member_in(before, Member);
    return old != nullptr && *old != *member_in(after, Member);
}

/// Returns the metadata that a task sees: its own over the group's over the job's.
StringMap combined_meta(const Job& job, const TaskGroup& group, const Task& task) {
    StringMap meta = task.meta;
    meta.insert(group.meta.begin(), group.meta.end());
    meta.insert(job.meta.begin(), job.meta.end());
    meta.erase(kValueSetMeta);
    return meta;
}

bool meta_differs(const FieldScope& before, const FieldScope& after) {
    if (before.task == nullptr ||
        std::tie(before.job.meta, before.group.meta, before.task->meta) ==
            std::tie(after.job.meta, after.group.meta, after.task->meta)) {
        return false;
    }
    return combined_meta(before.job, before.group, *before.task) !=
           combined_meta(after.job, after.group, *after.task);
}

bool gang_differs(const FieldScope& before, const FieldScope& after) {
    return before.job.gang != after.job.gang;
}

bool networks_differ(const std::vector<NetworkResource>& a, const std::vector<NetworkResource>& b) {
    // The order of the ports does not matter.
    return !std::ranges::equal(a, b, [](const NetworkResource& x, const NetworkResource& y) {
        return x.mode == y.mode && x.hostname == y.hostname && x.mbits == y.mbits &&
               x.dns == y.dns && x.cni == y.cni &&
               std::ranges::is_permutation(x.reserved_ports, y.reserved_ports) &&
               std::ranges::is_permutation(x.dynamic_ports, y.dynamic_ports);
    });
}

bool group_networks_differ(const FieldScope& before, const FieldScope& after) {
    return before.task == nullptr && networks_differ(before.group.networks, after.group.networks);
}

bool resources_differ(const FieldScope& before, const FieldScope& after) {
    if (before.task == nullptr) {
        return false;
    }
    const Resources none;
    const Resources& a = before.task->resources ? *before.task->resources : none;
    const Resources& b = after.task->resources ? *after.task->resources : none;
    return a.cpu != b.cpu || a.cores != b.cores || a.memory_mb != b.memory_mb ||
           a.memory_max_mb != b.memory_max_mb || a.devices != b.devices || a.numa != b.numa ||
           a.secrets_mb != b.secrets_mb || a.millicores != b.millicores ||
           networks_differ(a.networks, b.networks);
}

/// The limits are given to the log writer when the task starts.
bool logs_differ(const FieldScope& before, const FieldScope& after) {
    const auto settings = [](const Task& task) {
        const LogConfig logs = task.log_config ? *task.log_config : LogConfig{};
        return logs.disabled ? std::tuple<std::int64_t, std::int64_t, bool>(0, 0, true)
                             : std::tuple(logs.max_files, logs.max_file_size_mb, false);
    };
    return before.task != nullptr && settings(*before.task) != settings(*after.task);
}

const std::vector<Service>& services_in(const FieldScope& scope) {
    return scope.task != nullptr ? scope.task->services : scope.group.services;
}

bool connect_differs(const FieldScope& before, const FieldScope& after) {
    const auto meshed = [](const FieldScope& scope) {
        std::vector<const Service*> out;
        for (const Service& service : services_in(scope)) {
            if (service.connect) {
                out.push_back(&service);
            }
        }
        return out;
    };
    return !std::ranges::equal(meshed(before), meshed(after), [](const auto* a, const auto* b) {
        return a->name == b->name && a->port_label == b->port_label && a->connect == b->connect;
    });
}

/// Returns true if a service that has checks is new, or has another value in this member.
template <auto Member>
bool checked_differs(const FieldScope& before, const FieldScope& after) {
    return std::ranges::any_of(services_in(after), [&](const Service& service) {
        return !service.checks.empty() &&
               std::ranges::none_of(services_in(before), [&](const Service& old) {
                   return old.name == service.name && old.*Member == service.*Member;
               });
    });
}

using enum FieldEffect;

// clang-format off
constexpr FieldRule kFieldRules[] = {
    {"job.meta", Replaces, meta_differs},
    {"job.gang", Replaces, gang_differs},
    {"job.max_run_duration", Applies},
    {"job.ttl", Applies},
    {"job.name", None},
    {"job.priority", None},
    {"job.all_at_once", None},
    {"job.datacenters", None},
    {"job.node_pool", None},
    {"job.constraints", None},
    {"job.affinities", None},
    {"job.spreads", None},
    {"job.update", None},
    {"job.migrate", None},
    {"job.reschedule", None},
    {"job.retain", None},
    {"job.scheduler_algorithm", None},
    {"job.ui", None},
    {"job.after", None},
    {"job.on_failure", None},
    {"job.consul_namespace", None},
    {"job.vault_namespace", None},
    {"job.task_groups", ByItem},
    {"job.id", Fixed},
    {"job.namespace_", Fixed},
    {"job.region", Fixed},
    {"job.type", Fixed},
    {"job.parent_id", Fixed},
    {"job.multiregion", Fixed},
    {"job.periodic", Fixed},
    {"job.parameterized_job", Fixed},
    {"job.dispatched", Fixed},
    {"job.dispatch_idempotency_token", Fixed},
    {"job.payload", Fixed},
    {"job.backfill_parallel", Fixed},
    {"job.nomad_token_id", Fixed},
    {"job.stop", Fixed},
    {"job.status", Fixed},
    {"job.status_description", Fixed},
    {"job.stable", Fixed},
    {"job.version", Fixed},
    {"job.version_tag", Fixed},
    {"job.submit_time", Fixed},
    {"job.create_index", Fixed},
    {"job.modify_index", Fixed},
    {"job.job_modify_index", Fixed},

    {"group.name", Replaces, member_differs<&TaskGroup::name>},
    {"group.ephemeral_disk", Replaces, member_differs<&TaskGroup::ephemeral_disk>},
    {"group.volumes", Replaces, member_differs<&TaskGroup::volumes>},
    {"group.consul", Replaces, member_differs<&TaskGroup::consul>},
    {"group.networks", Replaces, group_networks_differ},
    {"group.meta", Replaces, meta_differs},
    {"group.restart_policy", Applies},
    {"group.shutdown_delay", Applies},
    {"group.max_run_duration", Applies},
    {"group.disconnect", Applies},
    {"group.stop_after_client_disconnect", Applies},
    {"group.type", Applies},
    {"group.output", Applies},
    {"group.count", None},
    {"group.scaling", None},
    {"group.update", None},
    {"group.migrate", None},
    {"group.constraints", None},
    {"group.affinities", None},
    {"group.spreads", None},
    {"group.reschedule_policy", None},
    {"group.max_client_disconnect", None},
    {"group.prevent_reschedule_on_lost", None},
    {"group.after", None},
    {"group.when", None},
    {"group.each", None},
    {"group.max_parallel", None},
    {"group.max_failed", None},
    {"group.reuse", None},
    {"group.tasks", ByItem},
    {"group.services", ByItem},

    {"task.name", Replaces, member_differs<&Task::name>},
    {"task.driver", Replaces, member_differs<&Task::driver>},
    {"task.user", Replaces, member_differs<&Task::user>},
    {"task.config", Replaces, member_differs<&Task::config>},
    {"task.env", Replaces, member_differs<&Task::env>},
    {"task.meta", Replaces, meta_differs},
    {"task.artifacts", Replaces, member_differs<&Task::artifacts>},
    {"task.templates", Replaces, member_differs<&Task::templates>},
    {"task.vault", Replaces, member_differs<&Task::vault>},
    {"task.secrets", Replaces, member_differs<&Task::secrets>},
    {"task.consul", Replaces, member_differs<&Task::consul>},
    {"task.identity", Replaces, member_differs<&Task::identity>},
    {"task.identities", Replaces, member_differs<&Task::identities>},
    {"task.volume_mounts", Replaces, member_differs<&Task::volume_mounts>},
    {"task.csi_plugin_config", Replaces, member_differs<&Task::csi_plugin_config>},
    {"task.lifecycle", Replaces, member_differs<&Task::lifecycle>},
    {"task.kind", Replaces, member_differs<&Task::kind>},
    {"task.dispatch_payload", Replaces, member_differs<&Task::dispatch_payload>},
    {"task.log_config", Replaces, logs_differ},
    {"task.resources", Replaces, resources_differ},
    {"task.restart_policy", Applies},
    {"task.kill_timeout", Applies},
    {"task.kill_signal", Applies},
    {"task.shutdown_delay", Applies},
    {"task.leader", Applies},
    {"task.max_run_duration", Applies},
    {"task.schedule", Applies},
    {"task.actions", Applies},
    {"task.constraints", None},
    {"task.affinities", None},
    {"task.scaling_policies", None},
    {"task.after", None},
    {"task.services", ByItem},

    {"service.connect", Replaces, connect_differs},
    {"service.checks", AppliesInSteps, checked_differs<&Service::checks>},
    {"service.name", AppliesInSteps, checked_differs<&Service::name>},
    {"service.port_label", AppliesInSteps, checked_differs<&Service::port_label>},
    {"service.address", AppliesInSteps, checked_differs<&Service::address>},
    {"service.address_mode", AppliesInSteps, checked_differs<&Service::address_mode>},
    {"service.task_name", AppliesInSteps, checked_differs<&Service::task_name>},
    {"service.tags", Applies},
    {"service.canary_tags", Applies},
    {"service.meta", Applies},
    {"service.canary_meta", Applies},
    {"service.weights", Applies},
    {"service.tagged_addresses", Applies},
    {"service.enable_tag_override", Applies},
    {"service.publish", Applies},
    // The first rule moves the group into the private network, for which the scheduler replaces it.
    {"service.allow", Applies},
    {"service.check_restart", Applies},
    {"service.on_update", Applies},
    {"service.provider", Applies},
    {"service.cluster", Applies},
    {"service.namespace_", Applies},
    {"service.kind", Applies},
    {"service.identity", Applies},
};
// clang-format on

}  // namespace

std::span<const FieldRule> field_rules() {
    return kFieldRules;
}

bool changes_field(FieldEffect effect, const FieldScope& before, const FieldScope& after) {
    const auto differs = [effect](const FieldScope& a, const FieldScope& b) {
        return std::ranges::any_of(kFieldRules, [&](const FieldRule& rule) {
            return rule.effect == effect && rule.differs(a, b);
        });
    };
    const std::vector<Task>& old_tasks = before.group.tasks;
    const bool replaces = effect == FieldEffect::Replaces;
    if (differs(before, after) || (replaces && old_tasks.size() != after.group.tasks.size())) {
        return true;
    }
    return std::ranges::any_of(after.group.tasks, [&](const Task& task) {
        const auto old = std::ranges::find(old_tasks, task.name, &Task::name);
        return old == old_tasks.end()
                   ? replaces
                   : differs({before.job, before.group, &*old}, {after.job, after.group, &task});
    });
}

}  // namespace nl::model
