#include "api/backups/backup_status.h"

#include "api/backups/backup_records.h"
#include "model/allocation/end_reason.h"
#include "server/backups/backup_jobs.h"
#include "server/runs/periodic.h"

#include <algorithm>

namespace nl::api {
namespace {

/// A scheduled backup that is not running is reported as missed after this delay.
constexpr Duration kBackupOverdueAfter = minutes(10);

/// Adds the status of the volume's jobs, including jobs that failed without reporting a result.
void add_backup_jobs(
    const Context& context,
    const server::BackupVolume& volume,
    std::int64_t last_told,
    model::VolumeBackupStatus& out
) {
    const std::string prefix = server::backup_job_prefix(volume.type, volume.name);
    for (const state::JobRow& row : context.state.jobs(volume.namespace_, prefix)) {
        const model::Job& job = *row.job;
        const auto order = job.periodic || job.stop ? std::nullopt : server::backup_order(job);
        if (!order || order->action != model::kBackUp || order->node_id != volume.node_id) {
            continue;
        }
        if (job.status != "dead" && !server::is_unplaced_backup(context.state, job)) {
            out.running_job_id = job.id;
        }
        for (const model::Evaluation& eval : context.state.evals_of_job(job.namespace_, job.id)) {
            if (eval.status == model::EvalStatus::Blocked) {
                out.problem = fmt::format(
                    "job \"{}\" cannot start: the volume's node must be eligible and have restic "
                    "installed",
                    job.id
                );
            }
        }
        for (const state::AllocView alloc : context.state.allocs_of_job(job.namespace_, job.id)) {
            if (alloc.client_status() == model::AllocClientStatus::Failed &&
                alloc.create_time() > last_told) {
                out.problem = "the last backup failed: " + model::end_reason(alloc.task_states());
            }
        }
    }
}

void add_backup_schedule(
    const Context& context, const model::Job& job, model::VolumeBackupStatus& out
) {
    out.job_id = job.id;
    out.schedule = job.periodic->spec;
    out.time_zone = job.periodic->time_zone;
    out.keep = server::backup_order(job).value_or(model::BackupOrder{}).plan.keep;
    const auto launches = server::Launches::of(*job.periodic, context.agent->zones.get());
    if (!launches) {
        return;
    }
    out.next_backup_time = launches->next(context.wall).value_or(WallTime{}).unix_ns;
    const auto due = launches->next(WallTime{std::max(out.last_backup_time, job.submit_time)});
    if (due && *due + kBackupOverdueAfter < context.wall && out.problem.empty() &&
        out.running_job_id.empty()) {
        out.problem = fmt::format("the backup scheduled for {} was missed", to_rfc3339(*due));
    }
}

}  // namespace

std::shared_ptr<const model::Job> backup_schedule(
    const Context& context, const server::BackupVolume& volume
) {
    auto job = context.state.job(volume.namespace_, server::backup_schedule_id(volume));
    return job != nullptr && server::is_launched(*job) && server::is_backup_job(*job) ? job
                                                                                      : nullptr;
}

Result<void> check_volume_unused(const Context& context, const server::BackupVolume& volume) {
    for (const state::AllocView& user : server::volume_users(context.state, volume)) {
        if (!user.server_terminal()) {
            return fail(
                ErrorCode::Conflict,
                "volume \"{}\" is in use by job \"{}\": stop the job first, or restore into "
                "another volume",
                volume.name,
                volume_user_name(user, volume)
            );
        }
    }
    return {};
}

std::string volume_user_name(const state::AllocView& user, const server::BackupVolume& volume) {
    return user.namespace_() == volume.namespace_ ? user.job_id() : "(in another namespace)";
}

Result<model::VolumeBackupStatus> backup_status(
    const Context& context, const server::BackupVolume& volume
) {
    const std::string repository =
        backup_repository_name(volume.namespace_, volume.type, volume.name);
    NL_TRY(BackupRecord record, backup_record(context, repository));
    NL_TRY(const BackupKeys keys, backup_keys(context));
    const BackupSeries& own = record.series[volume.series];
    model::VolumeBackupStatus out;
    out.namespace_ = volume.namespace_;
    out.type = volume.type;
    out.name = volume.name;
    out.node_id = volume.node_id;
    out.last_backup_time = own.backup_time;
    out.last_backup_id = own.backup_id;
    out.size_bytes = own.size_bytes;
    out.added_bytes = own.added_bytes;
    out.warning = own.warning;
    out.replaces = own.replaces;
    out.last_verify_time = record.verify_time;
    out.key_saved = keys.saved;
    out.backups = std::move(record.backups);
    if (!own.error.empty()) {
        out.problem = "the last backup failed: " + own.error;
    }
    add_backup_jobs(context, volume, own.tried_time, out);
    if (const auto job = backup_schedule(context, volume)) {
        add_backup_schedule(context, *job, out);
    }
    if (!record.verify_error.empty()) {
        out.problem += fmt::format(
            "{}the last verification failed: {}",
            out.problem.empty() ? "" : "; ",
            record.verify_error
        );
    }
    return out;
}

}  // namespace nl::api
