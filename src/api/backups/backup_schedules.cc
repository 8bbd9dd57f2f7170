#include "api/backups/backup_schedules.h"

#include "api/backups/backup_status.h"
#include "api/handling/access.h"
#include "api/handling/body.h"
#include "api/handling/sentinel_admission.h"
#include "api/jobs/job_handlers.h"
#include "api/status.h"
#include "server/backups/backup_databases.h"
#include "server/backups/backup_jobs.h"
#include "state/commands/job.h"
#include "wire/value_json.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace nl::api {
namespace {

server::BackupVolume volume_on_node(const model::HostVolume& volume, const std::string& node_id) {
    return {volume.namespace_, "host", volume.name, node_id, false, volume.id};
}

/// Returns true if the backup that `order` will probably select is known to be consistent.
bool selects_consistent_backup(const BackupRecord& record, const model::BackupOrder& order) {
    const auto& all = record.backups;
    const auto selected = std::ranges::find_if(all.rbegin(), all.rend(), [&](const auto& backup) {
        return (backup.id.starts_with(order.backup_id) || backup.series == order.backup_id) &&
               (order.target_time == 0 || backup.time <= order.target_time);
    });
    return selected != all.rend() && selected->consistency == model::kConsistentBackup;
}

model::Job complete_backup_job(
    const std::string& ns, const std::string& id, model::BackupOrder order, const Context& context
) {
    if (order.action == model::kRestoreBackup) {
        const auto record =
            backup_record(context, backup_repository_name(ns, order.from_type, order.from_name));
        order.is_consistent = record && selects_consistent_backup(*record, order);
        // The helper task is chosen as for the volume's own backups.
        for (const auto& from :
             server::find_backup_volumes(context.state, ns, order.from_name, order.from_type, "")) {
            if (const auto scheduled = scheduled_order(context, from)) {
                order.plan.database = scheduled->plan.database;
                order.plan.task = scheduled->plan.task;
                order.node_exec = scheduled->node_exec;
            }
        }
    }
    model::Job job = server::backup_job(context.state, ns, id, order);
    job.region = context.agent->region;
    job.priority = context.agent->limits.job_priority_default;
    job.submit_time = context.wall.unix_ns;
    return job;
}

Outcome register_schedule(
    const server::BackupVolume& volume,
    const model::BackupOrder& order,
    const Context& context,
    AfterBackupWrite next
) {
    return register_backup_job(
        volume.namespace_,
        server::backup_schedule_id(volume),
        order,
        context,
        [next = std::move(next)](const Context& c, const Uuid&, Index) { return next(c); }
    );
}

/// Also removes the backups that still wait for the volume's node, one write each.
Outcome purge_schedule(
    const server::BackupVolume& volume, const Context& context, const AfterBackupWrite& next
) {
    const std::string id = server::backup_schedule_id(volume);
    commands::JobDeregister command;
    command.namespace_ = volume.namespace_;
    command.purge = true;
    for (const state::JobRow& child : context.state.jobs_of_parent(volume.namespace_, id)) {
        if (server::is_unplaced_backup(context.state, *child.job)) {
            command.job_id = child.job->id;
            command.eval = new_eval(*child.job, "job-deregister", context);
        }
    }
    if (command.job_id.empty() && backup_schedule(context, volume) == nullptr) {
        return next(context);
    }
    command.job_id = command.job_id.empty() ? id : command.job_id;
    return propose(command, context, [volume, next](const Context& c, const Applied&) {
        return purge_schedule(volume, c, next);
    });
}

}  // namespace

Outcome register_backup_job(
    const std::string& ns,
    const std::string& id,
    const model::BackupOrder& order,
    const Context& context,
    std::function<Outcome(const Context&, const Uuid& eval, Index index)> next
) {
    model::Job job = complete_backup_job(ns, id, order, context);
    job.nomad_token_id = submitter(context);
    const auto old = context.state.job(ns, id);
    if (old != nullptr && !server::is_backup_job(*old)) {
        return text_response(
            409, fmt::format("another job already has the ID \"{}\": purge it first", id)
        );
    }
    NL_TRY_VOID(admit_job(job, old.get(), false, context));
    commands::JobRegister command;
    command.keep_versions = context.agent->job_tracked_versions;
    Uuid eval;
    if (!job.periodic) {
        command.eval = new_eval(job, "job-register", context);
        eval = command.eval->id;
    }
    command.job = std::make_shared<const model::Job>(std::move(job));
    return propose(
        command,
        context,
        [eval, next = std::move(next)](const Context& c, const Applied& applied) {
            return next(c, eval, applied.index);
        }
    );
}

Outcome register_unattended_backup_job(
    const std::string& ns,
    const std::string& id,
    const model::BackupOrder& order,
    const Context& context
) {
    model::Job job = complete_backup_job(ns, id, order, context);
    if (order.action == model::kArchiveWal) {
        job.meta[kObeysFenceMeta] = "true";
    }
    commands::JobRegister command;
    command.keep_versions = context.agent->job_tracked_versions;
    if (!job.periodic) {
        command.eval = new_eval(job, "job-register", context);
    }
    command.job = std::make_shared<const model::Job>(std::move(job));
    return propose(command, context, answer_index);
}

std::string new_backup_job_id(const model::BackupOrder& order, const Context& context) {
    return fmt::format(
        "{}{}-{:.8}",
        server::backup_job_prefix(order.type, order.name),
        order.action,
        new_id(context, 1).str()
    );
}

Result<Request> with_stored_fields(const Request& request, Value stored) {
    Request out = request;
    if (request.param("merge") == "true") {
        NL_TRY(Value body, body_object(request));
        body.as_map()->merge(*stored.as_map());
        out.body = wire::write_json(body);
    }
    return out;
}

bool runs_commands(const model::BackupPlan& plan) {
    return !plan.before.empty() || !plan.after.empty() || !plan.check.empty() ||
           plan.database == model::kPostgres;
}

Outcome move_backup_schedule(
    const model::HostVolume& volume,
    const std::string& old_node_id,
    const Context& context,
    AfterBackupWrite next
) {
    const server::BackupVolume before = volume_on_node(volume, old_node_id);
    auto order = scheduled_order(context, before);
    if (!order) {
        return next(context);
    }
    order->node_id = volume.node_id;
    return register_schedule(
        volume_on_node(volume, volume.node_id),
        *order,
        context,
        [before, next = std::move(next)](const Context& c) {
            return purge_schedule(before, c, next);
        }
    );
}

Outcome remove_backup_schedule(
    const model::HostVolume& volume, const Context& context, AfterBackupWrite next
) {
    const server::BackupVolume deleted = volume_on_node(volume, volume.node_id);
    const auto order = scheduled_order(context, deleted);
    if (!order) {
        return next(context);
    }
    return purge_schedule(
        deleted,
        context,
        [repository = backup_repository_name(volume.namespace_, "host", volume.name),
         plan = order->plan,
         next = std::move(next)](const Context& c) {
            return change_backup_record(
                c, repository, [plan](BackupRecord& record) { record.ended_plan = plan; }, next
            );
        }
    );
}

Outcome inherit_backup_schedule(
    const server::BackupVolume& volume, const Context& context, AfterBackupWrite next
) {
    const std::string& ns = volume.namespace_;
    NL_TRY(
        const BackupRecord record,
        backup_record(context, backup_repository_name(ns, volume.type, volume.name))
    );
    if (volume.type != "host" || record.series.contains(volume.series) ||
        backup_schedule(context, volume) != nullptr) {
        return next(context);
    }
    model::BackupOrder order = backup_order_for(model::kBackUp, volume);
    order.node_exec = may(context, ns, policy::Capability::AllocNodeExec);
    order.plan = record.ended_plan;
    for (const auto& other :
         server::find_backup_volumes(context.state, ns, volume.name, "host", "")) {
        if (const auto scheduled = scheduled_order(context, other)) {
            order.plan = scheduled->plan;
        }
    }
    if (order.plan.schedule.empty() ||
        (runs_commands(order.plan) && !may(context, ns, policy::Capability::AllocExec))) {
        return next(context);
    }
    return register_schedule(volume, order, context, std::move(next));
}

}  // namespace nl::api
