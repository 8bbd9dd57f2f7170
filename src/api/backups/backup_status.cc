#include "api/backups/backup_status.h"

#include "api/backups/cluster_backup.h"
#include "api/backups/store_identity.h"
#include "model/allocation/end_reason.h"
#include "model/stored_phrases.h"
#include "server/backups/backup_databases.h"
#include "server/backups/backup_jobs.h"
#include "server/runs/periodic.h"

#include <algorithm>

namespace nl::api {
namespace {

/// A scheduled backup that is not running is reported as missed after this delay.
constexpr Duration kBackupOverdueAfter = minutes(10);
/// Archiving is reported as stalled after this time. An idle archiver reports every 30 seconds.
constexpr Duration kArchiveStalledAfter = seconds(90);

constexpr const char* kDefaultTestSchedule = "0 5 * * 0";
/// Transactions after a fork are reported until they have been restored, but not for longer.
constexpr Duration kForkReportedFor = hours(7 * 24);

void add_backup_problem(model::VolumeBackupStatus& out, const std::string& problem) {
    out.problem += out.problem.empty() || problem.empty() ? problem : "; " + problem;
}

/// Returns why the last restore test failed or cannot start, or "".
std::string restore_test_problem(
    const Context& context, const server::BackupVolume& volume, const BackupSeries& own
) {
    std::string error = own.test_error;
    const std::string prefix = server::backup_job_prefix(volume.type, volume.name) + "test-";
    for (const state::JobRow& row : context.state.jobs(volume.namespace_, prefix)) {
        const model::Job& job = *row.job;
        const auto order = job.stop ? std::nullopt : server::backup_order(job);
        if (!order || order->node_id != volume.node_id) {
            continue;
        }
        for (const model::Evaluation& eval : context.state.evals_of_job(job.namespace_, job.id)) {
            if (eval.status == model::EvalStatus::Blocked) {
                return fmt::format("the restore test cannot start: see `job status {}`", job.id);
            }
        }
        // The backup task reports nothing if its helper cannot start.
        for (const state::AllocView alloc : context.state.allocs_of_job(job.namespace_, job.id)) {
            if (alloc.client_status() == model::AllocClientStatus::Failed &&
                alloc.create_time() > own.test_tried_time) {
                error = model::end_reason(alloc.task_states());
            }
        }
    }
    return error.empty() ? "" : "the last restore test failed: " + error;
}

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
    const Context& context,
    const model::Job& job,
    const BackupSeries& own,
    model::VolumeBackupStatus& out
) {
    out.job_id = job.id;
    out.schedule = job.periodic->spec;
    out.time_zone = job.periodic->time_zone;
    const model::BackupPlan plan = server::backup_order(job).value_or(model::BackupOrder{}).plan;
    out.keep = plan.keep;
    out.test_schedule = restore_test_schedule(plan, own, context);
    if (!own.test_warning.empty()) {
        out.test_warning = "the last one was skipped: " + own.test_warning;
    } else if (out.test_schedule.empty() && !own.is_untested) {
        out.test_warning = fmt::format(
            "off; each downloads the backup. For weekly ones, run `volume backup -test -schedule "
            "\"{}\" {}`",
            kDefaultTestSchedule,
            out.name
        );
    }
    const auto launches = server::Launches::of(*job.periodic, context.agent->zones.get());
    if (!launches) {
        return;
    }
    out.next_backup_time = launches->next(context.wall).value_or(WallTime{}).unix_ns;
    const std::int64_t last = own.was_empty ? own.tried_time : own.backup_time;
    const auto due = launches->next(WallTime{std::max(last, job.submit_time)});
    if (due && *due + kBackupOverdueAfter < context.wall && out.problem.empty() &&
        out.running_job_id.empty()) {
        out.problem = fmt::format("the backup scheduled for {} was missed", to_rfc3339(*due));
    }
}

/// Removes the backups that the store lacks from a copy of the record, so that the status does not
/// offer them. Returns what the user should know about that, or "".
std::string keep_stored_backups(
    BackupRecord& record, const server::BackupVolume& volume, const Context& context
) {
    BackupSeries& own = record.series[volume.series];
    if (own.backup_id.empty() && record.backups.empty()) {
        return "";
    }
    const StoreProblem store = store_problem(context);
    const auto is_lacking = [&](const std::string& id) {
        return store.is_absent || is_missing(record, id);
    };
    std::erase_if(record.backups, [&](const model::VolumeBackup& one) {
        return is_lacking(one.id);
    });
    if (own.backup_id.empty() || !is_lacking(own.backup_id)) {
        return store.text;
    }
    const std::string lacking = fmt::format(
        "the current store lacks the last backup, {}: back up again with `volume backup {}`",
        own.backup_id,
        volume.name
    );
    const auto older = std::ranges::find(
        record.backups.rbegin(), record.backups.rend(), volume.series, &model::VolumeBackup::series
    );
    const bool has_older = older != record.backups.rend();
    own.backup_id = has_older ? older->id : "";
    own.backup_time = has_older ? older->time : 0;
    own.warning = has_older && older->consistency == model::kInconsistentBackup
                      ? "files changed while they were read"
                      : "";
    own.size_bytes = has_older ? own.size_bytes : 0;
    own.added_bytes = 0;
    return store.text.empty() ? lacking : store.text;
}

}  // namespace

std::shared_ptr<const model::Job> backup_schedule(
    const Context& context, const server::BackupVolume& volume
) {
    auto job = context.state.job(volume.namespace_, server::backup_schedule_id(volume));
    return job != nullptr && server::is_launched(*job) && server::is_backup_job(*job) ? job
                                                                                      : nullptr;
}

std::optional<model::BackupOrder> scheduled_order(
    const Context& context, const server::BackupVolume& volume
) {
    const auto job = backup_schedule(context, volume);
    return job == nullptr ? std::nullopt : server::backup_order(*job);
}

model::BackupOrder backup_order_for(std::string_view action, const server::BackupVolume& volume) {
    model::BackupOrder out;
    out.action = action;
    out.type = out.from_type = volume.type;
    out.name = out.from_name = volume.name;
    out.node_id = volume.node_id;
    out.is_static = volume.is_static;
    return out;
}

std::string backup_database(
    const Context& context, const server::BackupVolume& volume, const model::BackupPlan& plan
) {
    if (!server::has_database_backups(context.state, volume.node_id)) {
        return "";
    }
    const auto scheduled = plan.database.empty() ? scheduled_order(context, volume) : std::nullopt;
    return server::declared_database(context.state, volume, scheduled ? scheduled->plan : plan);
}

bool is_archived(const Context& context, const server::BackupVolume& volume) {
    return backup_schedule(context, volume) != nullptr &&
           backup_database(context, volume) == model::kPostgres;
}

bool has_base_backup(const BackupRecord& record, const model::ArchiveProgress& archive) {
    return !archive.id.empty() &&
           std::ranges::any_of(record.backups, [&](const model::VolumeBackup& backup) {
               return backup.archive == archive.id || backup.id == archive.base;
           });
}

std::string archiving_problem(const server::BackupVolume& volume, const Context& context) {
    const auto schedule = backup_schedule(context, volume);
    const auto order = scheduled_order(context, volume);
    if (!order ||
        server::declared_database(context.state, volume, order->plan) != model::kPostgres) {
        return "";
    }
    const auto tasks = server::volume_tasks(context.state, volume, order->plan.task);
    if (!is_archived(context, volume)) {
        return tasks.empty() ? "" : "WAL is not archived: install restic on the volume's node";
    }
    auto records = archive_records(
        context, backup_repository_name(volume.namespace_, volume.type, volume.name)
    );
    if (!records) {
        return "";
    }
    const ArchiveRecord& own = records->series[volume.series];
    if (!own.error.empty()) {
        return "WAL archiving fails: " + own.error;
    }
    if (tasks.empty()) {
        return "";
    }
    const WallTime since{
        std::max({own.current_time, schedule->submit_time, tasks.front().started_at.unix_ns})
    };
    if (since + kArchiveStalledAfter >= context.wall) {
        return "";
    }
    return fmt::format(
        "no WAL has been archived since {}: see `job status {}{}`",
        to_rfc3339(WallTime{since.unix_ns - since.unix_ns % seconds(1).ns}),
        server::backup_job_prefix(volume.type, volume.name),
        model::kArchiveWal
    );
}

const model::RestoreCheck* broken_archive(const BackupRecord& record, const std::string& id) {
    const auto found = std::ranges::find(record.broken, id, &model::RestoreCheck::archive);
    return found == record.broken.end() ? nullptr : &*found;
}

RecoveryProblems recovery_problems(const server::BackupVolume& volume, const Context& context) {
    const std::string repository =
        backup_repository_name(volume.namespace_, volume.type, volume.name);
    const ArchiveRecord own =
        archive_records(context, repository).value_or(ArchiveRecords{}).series[volume.series];
    RecoveryProblems out;
    if (own.progress.id.empty() || backup_schedule(context, volume) == nullptr) {
        return out;
    }
    const BackupRecord record = backup_record(context, repository).value_or(BackupRecord{});
    if (const model::RestoreCheck* broken = broken_archive(record, own.progress.id)) {
        out.unrestorable =
            "the latest point cannot be restored until the next base backup: " + broken->problem;
    }
    const model::ArchiveFork& fork = own.fork;
    if (fork.commits > 0 && fork.archive != record.copied_archive &&
        context.wall < WallTime{fork.last_commit_time} + kForkReportedFor) {
        out.fork = fmt::format(
            "the database on the old node committed {} transactions that the restored one lacks, "
            "the "
            "last at {}. To restore them into a copy: nomad-lite volume restore {}-create -from {} "
            "-backup {} {}-fork",
            fork.commits,
            to_rfc3339(WallTime{fork.last_commit_time}),
            volume.namespace_ == "default" ? "" : "-namespace=" + volume.namespace_ + " ",
            volume.name,
            fork.archive,
            volume.name
        );
    }
    return out;
}

std::string restore_test_schedule(
    const model::BackupPlan& plan, const BackupSeries& series, const Context& context
) {
    if (!plan.test_schedule.empty() || series.is_untested) {
        return plan.test_schedule;
    }
    const auto store = backup_store(context);
    return store && store->tests_restores ? kDefaultTestSchedule : "";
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
    const BackupSeries recorded = record.series[volume.series];
    const std::string lacking = keep_stored_backups(record, volume, context);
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
    out.restore_warning = own.restore_warning;
    out.replaces = own.replaces;
    out.last_verify_time = record.verify_time;
    // A cluster backup contains the key of volume backups.
    const auto cluster = cluster_backup_record(context);
    out.key_saved =
        keys.saved || (cluster && cluster->key_saved && !cluster->plan.schedule.empty());
    out.database = backup_database(context, volume);
    out.archives = is_archived(context, volume);
    out.last_test_time = own.test_time;
    NL_TRY(ArchiveRecords archives, archive_records(context, repository));
    const model::ArchiveProgress& archive = archives.series[volume.series].progress;
    if (const model::RestoreCheck* broken = broken_archive(record, archive.id)) {
        out.restorable_time = record.backups.empty() ? 0 : broken->restorable_time;
    } else {
        // PostgreSQL is not started on files that changed while they were read.
        const bool is_usable = (own.warning.empty() || out.database != model::kPostgres) &&
                               !model::is_unrestorable_backup(own.error);
        out.restorable_time = std::max(
            is_usable ? own.backup_time : 0, has_base_backup(record, archive) ? archive.time : 0
        );
    }
    out.backups = std::move(record.backups);
    if (!own.error.empty()) {
        out.problem = "the last backup failed: " + own.error;
    }
    add_backup_jobs(context, volume, own.tried_time, out);
    if (const auto job = backup_schedule(context, volume)) {
        add_backup_schedule(context, *job, recorded, out);
    }
    add_backup_problem(out, lacking);
    out.file_by_file = own.file_by_file;
    if (!record.verify_error.empty()) {
        add_backup_problem(out, "the last verification failed: " + record.verify_error);
    }
    // Only formats text: the damage is not described twice.
    if (!own.damage.empty() && !own.error.contains(own.damage)) {
        add_backup_problem(out, "the backups may not be restorable, because " + own.damage);
    }
    add_backup_problem(out, archiving_problem(volume, context));
    const RecoveryProblems recovery = recovery_problems(volume, context);
    add_backup_problem(out, recovery.unrestorable);
    add_backup_problem(out, recovery.fork);
    add_backup_problem(out, restore_test_problem(context, volume, own));
    return out;
}

}  // namespace nl::api
