#include "jobspec/canonicalize.h"

#include "base/letters.h"
#include "jobspec/admit.h"
#include "jobspec/shape.h"
#include "model/job/published_delay.h"
#include "model/runs/stored_inputs.h"

#include <algorithm>

namespace nl::jobspec {
namespace {

using model::JobSpec;
using model::TaskGroupSpec;
using model::TaskSpec;

template <class T, class U>
void fill(std::optional<T>& field, U&& value) {
    if (!field) {
        field = T(std::forward<U>(value));
    }
}

void fill_text(std::string& field, std::string_view value) {
    if (field.empty()) {
        field = value;
    }
}

/// What `over` sets wins over `base`, field by field; for blocks whose fields are all optional
/// scalars.
template <class T>
T merged(const T& base, const T& over) {
    T out = base;
    std::vector<void*> targets;
    visit_fields(out, [&](FieldInfo, auto& member) { targets.push_back(&member); });
    std::size_t at = 0;
    visit_fields(over, [&](FieldInfo, const auto& member) {
        using Member = std::remove_cvref_t<decltype(member)>;
        auto& target = *static_cast<Member*>(targets[at++]);
        if (!codec::is_default(member)) {
            target = member;
        }
    });
    return out;
}

bool runs_on(std::string_view type) {
    return type == "service" || type == "system";
}

/// Jobs of these types are placed on nodes, not spread over them: they have no reschedule policy
/// unless one is written.
bool is_placed_by_node(const JobSpec& job) {
    return job.type == "system" || job.type == "sysbatch";
}

void defaults(model::UpdateStrategySpec& update) {
    fill(update.max_parallel, 1);
    fill(update.stagger, seconds(30));
    fill(update.health_check, "checks");
    fill(update.healthy_deadline, minutes(5));
    fill(update.progress_deadline, minutes(10));
    fill(update.min_healthy_time, seconds(10));
    fill(update.auto_revert, false);
    fill(update.canary, 0);
    fill(update.auto_promote, false);
}

model::RestartPolicySpec default_restart(std::string_view type) {
    model::RestartPolicySpec out;
    out.attempts = runs_on(type) ? 2 : 3;
    out.interval = runs_on(type) ? minutes(30) : hours(24);
    out.delay = seconds(15);
    out.mode = "fail";
    out.render_templates = false;
    return out;
}

model::ReschedulePolicySpec default_reschedule(std::string_view type) {
    model::ReschedulePolicySpec out;
    out.attempts = 0;
    out.interval = Duration{};
    out.delay = Duration{};
    out.delay_function = "";
    out.max_delay = Duration{};
    out.unlimited = false;
    if (type == "service") {
        out.delay = seconds(30);
        out.delay_function = "exponential";
        out.max_delay = hours(1);
        out.unlimited = true;
    } else if (type == "batch") {
        out.attempts = 1;
        out.interval = hours(24);
        out.delay = seconds(5);
        out.delay_function = "constant";
    }
    return out;
}

/// The http driver tries again by itself, where that can do no harm: unless the job says so, nobody
/// else does.
bool retries_itself(const model::TaskGroupSpec& group) {
    return !group.tasks.empty() &&
           std::ranges::all_of(group.tasks, [](const auto& task) { return task.driver == "http"; });
}

model::MigrateStrategySpec default_migrate() {
    model::MigrateStrategySpec out;
    out.max_parallel = 1;
    out.health_check = "checks";
    out.min_healthy_time = seconds(10);
    out.healthy_deadline = minutes(5);
    return out;
}

void defaults(model::ResourcesSpec& r) {
    if (!r.cores) {
        r.cores = 0;
        fill(r.cpu, 100);
    }
    // With cores asked for, the share of the cpu follows from them.
    fill(r.cpu, 0);
    fill(r.memory_mb, 300);
    for (auto& device : r.devices) {
        fill(device.count, 1);
        for (auto& affinity : device.affinities) {
            fill(affinity.weight, 50);
        }
    }
    if (r.numa) {
        fill_text(r.numa->affinity, "none");
    }
}

void defaults(model::LogConfigSpec& log) {
    fill(log.max_files, 10);
    fill(log.max_file_size_mb, 10);
    fill(log.disabled, false);
}

void defaults(model::VolumeMountSpec& mount) {
    fill(mount.propagation_mode, "private");
    fill(mount.read_only, false);
    fill(mount.selinux_label, "");
}

std::string last_part(std::string_view path) {
    while (path.size() > 1 && path.ends_with('/')) {
        path.remove_suffix(1);
    }
    const std::size_t slash = path.find_last_of('/');
    return std::string(slash == std::string_view::npos ? path : path.substr(slash + 1));
}

void defaults(model::TaskArtifactSpec& artifact) {
    fill(artifact.getter_source, "");
    fill(artifact.getter_mode, "any");
    fill(artifact.getter_insecure, false);
    if (!artifact.relative_dest) {
        // A single file is named like its source.
        artifact.relative_dest = *artifact.getter_mode == "file"
                                     ? "local/" + last_part(*artifact.getter_source)
                                     : "local/";
    }
}

void defaults(model::TemplateSpec& t) {
    fill(t.source_path, "");
    fill(t.dest_path, "");
    fill(t.embedded_tmpl, "");
    fill(t.change_mode, "restart");
    if (!t.change_signal) {
        t.change_signal = t.change_mode == "signal" ? "SIGHUP" : "";
    } else {
        t.change_signal = upper_case(*t.change_signal);
    }
    if (t.change_script) {
        fill(t.change_script->command, "");
        fill(t.change_script->timeout, seconds(5));
        fill(t.change_script->fail_on_error, false);
        fill(t.change_script->run_on_first_render, false);
    }
    fill(t.once, false);
    fill(t.splay, seconds(5));
    fill(t.perms, "0644");
    fill(t.left_delim, "{{");
    fill(t.right_delim, "}}");
    fill(t.envvars, false);
    fill(t.vault_grace, Duration{});
    fill(t.err_missing_key, false);
}

void defaults(model::VaultSpec& vault) {
    fill(vault.env, true);
    fill(vault.disable_file, false);
    fill(vault.namespace_, "");
    fill_text(vault.cluster, "default");
    fill(vault.change_mode, "restart");
    fill(vault.change_signal, "SIGHUP");
    fill(vault.allow_token_expiration, false);
}

void defaults(model::CheckRestartSpec& restart) {
    fill(restart.grace, seconds(1));
}

/// A check's own settings over its service's.
model::CheckRestartSpec merged_restart(
    const model::CheckRestartSpec& base, const model::CheckRestartSpec& over
) {
    model::CheckRestartSpec out = base;
    if (over.limit > 0) {
        out.limit = over.limit;
    }
    if (over.grace) {
        out.grace = over.grace;
    }
    out.ignore_warnings = out.ignore_warnings || over.ignore_warnings;
    return out;
}

void defaults(model::SidecarTaskSpec& task) {
    defaults(task.resources.ensure());
    defaults(task.log_config.ensure());
    fill(task.kill_timeout, seconds(5));
    fill(task.shutdown_delay, Duration{});
    for (auto& mount : task.volume_mounts) {
        defaults(mount);
    }
}

void defaults(model::ServiceSpec& service, std::string_view name) {
    fill_text(service.name, name);
    fill_text(service.address_mode, "auto");
    fill_text(service.on_update, "require_healthy");
    fill_text(service.provider, "consul");
    fill_text(service.cluster, "default");
    if (service.weights) {
        service.weights->passing = std::max<std::int64_t>(service.weights->passing, 1);
        service.weights->warning = std::max<std::int64_t>(service.weights->warning, 1);
    }
    for (auto& check : service.checks) {
        fill_text(check.on_update, service.on_update);
        for (std::int64_t* times :
             {&check.success_before_passing,
              &check.failures_before_critical,
              &check.failures_before_warning}) {
            *times = std::max<std::int64_t>(*times, 0);
        }
        if (service.check_restart) {
            check.check_restart = check.check_restart
                                      ? merged_restart(*service.check_restart, *check.check_restart)
                                      : *service.check_restart;
        }
        if (check.check_restart) {
            defaults(*check.check_restart);
        }
    }
    if (service.connect && service.connect->sidecar_task) {
        defaults(*service.connect->sidecar_task);
    }
    if (service.connect && service.connect->gateway) {
        auto& gateway = *service.connect->gateway;
        if (gateway.proxy) {
            fill(gateway.proxy->connect_timeout, seconds(5));
        }
        if (gateway.ingress) {
            for (auto& listener : gateway.ingress->listeners) {
                fill_text(listener.protocol, "tcp");
            }
        }
    }
}

template <class Affinities>
void default_weights(Affinities& list) {
    for (auto& item : list) {
        fill(item.weight, 50);
    }
}


bool is_published(const std::vector<model::ServiceSpec>& services) {
    return std::ranges::any_of(services, [](const auto& one) { return !one.publish.empty(); });
}

void canonicalize_task(TaskSpec& task, const TaskGroupSpec& group, const JobSpec& job) {
    defaults(task.resources.ensure());
    fill(task.kill_timeout, seconds(5));
    defaults(task.log_config.ensure());
    for (auto& artifact : task.artifacts) {
        defaults(artifact);
    }
    if (task.vault) {
        defaults(*task.vault);
    }
    if (task.consul) {
        fill_text(task.consul->cluster, "default");
    }
    for (auto& t : task.templates) {
        defaults(t);
    }
    default_weights(task.affinities);
    for (auto& mount : task.volume_mounts) {
        defaults(mount);
    }
    task.restart_policy = task.restart_policy ? merged(*group.restart_policy, *task.restart_policy)
                                              : *group.restart_policy;
    if (task.csi_plugin_config) {
        auto& plugin = *task.csi_plugin_config;
        fill_text(plugin.mount_dir, "/csi");
        fill_text(plugin.stage_publish_base_dir, "/local/csi");
        if (plugin.health_timeout == Duration{}) {
            plugin.health_timeout = seconds(30);
        }
    }
    if (is_published(task.services) && task.shutdown_delay == Duration{}) {
        task.shutdown_delay = model::kPublishedDelay;
    }
    const std::string name = *job.name + "-" + *group.name + "-" + task.name;
    for (auto& service : task.services) {
        defaults(service, name);
    }
}

/// Stored jobs without an update strategy show one in which everything is zero.
bool is_blank(const model::UpdateStrategySpec& update) {
    bool blank = true;
    visit_fields(update, [&](FieldInfo, const auto& field) {
        blank = blank && (!field || *field == std::remove_cvref_t<decltype(*field)>{});
    });
    return blank;
}

/// Older clients fill in a policy in which everything is zero where no policy may be. A person who
/// writes one leaves something out.
bool is_filled_in(const model::ReschedulePolicySpec& policy) {
    bool filled_in = true;
    visit_fields(policy, [&](FieldInfo, const auto& field) {
        filled_in = filled_in && field == std::remove_cvref_t<decltype(*field)>{};
    });
    return filled_in;
}

void canonicalize_group(TaskGroupSpec& group, const JobSpec& job) {
    fill(group.name, "");
    const std::string_view type = group.type.empty() ? std::string_view(*job.type) : group.type;
    if (!group.count) {
        group.count = group.scaling && group.scaling->min ? *group.scaling->min : 1;
    }
    if (const Value::List* items = group.each.as_list()) {
        group.count = static_cast<std::int64_t>(items->size());
    } else if (const std::int64_t stored = model::stored_inputs_count(group.each); stored > 0) {
        group.count = stored;
    }
    if (group.scaling) {
        fill(group.scaling->enabled, true);
        fill(group.scaling->min, *group.count);
        fill_text(group.scaling->type, "horizontal");
    }
    auto& disk = group.ephemeral_disk.ensure();
    fill(disk.sticky, false);
    fill(disk.migrate, false);
    fill(disk.size_mb, 300);
    if (group.disconnect) {
        fill(group.disconnect->lost_after, Duration{});
        if (!group.disconnect->replace) {
            group.disconnect->replace = true;
        }
        fill(group.disconnect->reconcile, "best_score");
    }
    if (group.consul) {
        fill_text(group.consul->namespace_, *job.consul_namespace);
        fill_text(group.consul->cluster, "default");
    }

    if (job.reschedule) {
        group.reschedule_policy = group.reschedule_policy
                                      ? merged(*job.reschedule, *group.reschedule_policy)
                                      : *job.reschedule;
    }
    if (group.reschedule_policy || !is_placed_by_node(job)) {
        group.reschedule_policy = merged(
            default_reschedule(retries_itself(group) ? "" : type), group.reschedule_policy.ensure()
        );
    }

    if (job.migrate) {
        group.migrate = group.migrate ? merged(*job.migrate, *group.migrate) : *job.migrate;
    }
    if (group.migrate || job.type == "service") {
        group.migrate = merged(default_migrate(), group.migrate.ensure());
    }
    if (job.update && group.update) {
        group.update = merged(*job.update, *group.update);
    } else if (job.update && !is_blank(*job.update) && group.type != "batch") {
        // What runs to its end isn't updated bit by bit.
        group.update = *job.update;
    }
    if (group.update) {
        defaults(*group.update);
    }
    auto restart = default_restart(type);
    // A gang's member cannot rejoin its peers, so the whole gang is rescheduled instead.
    if (retries_itself(group) || job.gang) {
        restart.attempts = 0;
    }
    group.restart_policy = group.restart_policy ? merged(restart, *group.restart_policy) : restart;

    default_weights(group.spreads);
    default_weights(group.affinities);
    for (auto& task : group.tasks) {
        canonicalize_task(task, group, job);
    }
    if (is_published(group.services)) {
        fill(group.shutdown_delay, model::kPublishedDelay);
    }
    const std::string name = *job.name + "-" + *group.name;
    for (auto& service : group.services) {
        defaults(service, name);
    }
}

}  // namespace

void canonicalize(JobSpec& job) {
    fill(job.id, "");
    fill(job.name, *job.id);
    fill(job.parent_id, "");
    fill(job.namespace_, "default");
    fill(job.priority, 50);
    fill(job.stop, false);
    fill(job.region, "global");
    fill(job.node_pool, "");
    fill(job.type, "service");
    fill(job.all_at_once, false);
    fill(job.consul_namespace, "");
    fill(job.vault_namespace, "");
    fill(job.nomad_token_id, "");
    fill(job.status, "");
    fill(job.status_description, "");
    fill(job.stable, false);
    fill(job.version, 0U);
    fill(job.create_index, Index{});
    fill(job.modify_index, Index{});
    fill(job.job_modify_index, Index{});
    if (job.periodic) {
        fill(job.periodic->enabled, true);
        fill(job.periodic->spec, "");
        fill(job.periodic->spec_type, "cron");
        fill(job.periodic->prohibit_overlap, false);
        if (!job.periodic->time_zone || job.periodic->time_zone->empty()) {
            job.periodic->time_zone = "UTC";
        }
    }
    if (job.update) {
        defaults(*job.update);
    } else if (job.type == "service" || job.type == "system") {
        defaults(job.update.ensure());
    }
    if (job.multiregion) {
        auto& strategy = job.multiregion->strategy.ensure();
        fill(strategy.max_parallel, 0);
        fill(strategy.on_failure, "");
        for (auto& region : job.multiregion->regions) {
            fill(region.count, 1);
        }
        if (job.multiregion->failover) {
            fill(job.multiregion->failover->lost_after, minutes(5));
            fill(job.multiregion->failover->stop_after, Duration{});
        }
    }
    for (auto& group : job.task_groups) {
        canonicalize_group(group, job);
    }
    default_weights(job.spreads);
    default_weights(job.affinities);
}

model::Job to_job(const JobSpec& spec, const AdmitOptions& options) {
    JobSpec full = spec;
    for (TaskGroupSpec& group : full.task_groups) {
        if (is_placed_by_node(full) && group.reschedule_policy &&
            is_filled_in(*group.reschedule_policy)) {
            group.reschedule_policy.reset();
        }
    }
    canonicalize(full);
    // What clients leave open of a policy; a maximum that is missing is found by validation.
    constexpr std::int64_t kNoMaximum = -1;
    for (TaskGroupSpec& group : full.task_groups) {
        if (group.scaling) {
            fill(group.scaling->max, kNoMaximum);
        }
        for (TaskSpec& task : group.tasks) {
            if (task.schedule && !task.schedule->cron) {
                task.schedule.reset();
            }
            for (auto& policy : task.scaling_policies) {
                fill(policy.enabled, true);
                fill(policy.min, 0);
                fill(policy.max, kNoMaximum);
            }
            if (task.vault && task.vault->namespace_->empty()) {
                task.vault->namespace_ = full.vault_namespace;
            }
        }
    }
    model::Job job;
    convert(job_spec_shape(), &full, job_shape(), &job);
    if (job.datacenters.empty()) {
        job.datacenters = {"*"};
    }
    if (job.node_pool.empty()) {
        job.node_pool = "default";
    }
    if (job.parameterized_job && job.parameterized_job->payload.empty()) {
        job.parameterized_job->payload = "optional";
    }
    for (auto& group : job.task_groups) {
        if (job.max_run_duration && !group.max_run_duration) {
            group.max_run_duration = job.max_run_duration;
        }
    }
    // A job's own blocks have been merged into its groups. Of its update the stored form shows what
    // concerns the whole job, and always shows it.
    model::UpdateStrategy own;
    if (job.update && job.update->max_parallel > 0) {
        own.stagger = job.update->stagger;
        own.max_parallel = job.update->max_parallel;
    }
    job.update = std::move(own);
    for (auto& group : job.task_groups) {
        if (group.scaling) {
            group.scaling->target = {
                {"Namespace", job.namespace_}, {"Job", job.id}, {"Group", group.name}
            };
        }
        for (auto& task : group.tasks) {
            for (auto& policy : task.scaling_policies) {
                policy.target = {
                    {"Namespace", job.namespace_},
                    {"Job", job.id},
                    {"Group", group.name},
                    {"Task", task.name}
                };
            }
        }
        if (group.ephemeral_disk && group.ephemeral_disk->migrate) {
            group.ephemeral_disk->sticky = true;
        }
    }
    admit(job, options);
    return job;
}

JobSpec to_spec(const model::Job& job) {
    JobSpec spec;
    convert(job_shape(), &job, job_spec_shape(), &spec);
    return spec;
}

}  // namespace nl::jobspec
