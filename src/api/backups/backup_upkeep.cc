#include "api/backups/backup_upkeep.h"

#include "api/backups/backup_schedules.h"
#include "api/backups/backup_status.h"
#include "api/handling/writing.h"
#include "api/jobs/job_handlers.h"
#include "model/host_volume.h"
#include "server/backups/backup_databases.h"
#include "server/backups/backup_jobs.h"
#include "server/runs/periodic.h"
#include "state/commands/job.h"
#include "state/tables.h"

#include <algorithm>

namespace nl::api {
namespace {

constexpr const char* kDefaultDatabaseSchedule = "0 3 * * *";
constexpr std::int64_t kDefaultDatabaseBackups = 14;
/// The shortest time between the starts of two archivers, and the same after a failure.
constexpr Duration kArchiverStartInterval = seconds(3);
constexpr Duration kArchiverRetryInterval = minutes(1);
/// The official image first runs a temporary server, which a base backup must not catch.
constexpr Duration kDatabaseStartupTime = seconds(20);
/// A failed base backup is retried after as much time as its archive has existed, in these bounds.
constexpr Duration kBaseBackupRetryMin = minutes(1);
constexpr Duration kBaseBackupRetryMax = hours(1);
/// The wait before a backup is repeated or an archive is repaired doubles from this value, with
/// each backup that the cluster has started in the window.
constexpr Duration kRepairDelay = seconds(15);
constexpr Duration kRepairWindow = hours(4);
constexpr std::int64_t kRepairDoublingsMax = 8;

/// Summarizes a volume's jobs with one action.
struct UpkeepJobs {
    std::shared_ptr<const model::Job> unfinished;
    WallTime last_submit;
    bool has_last_failed{};
    /// How many of them started by themselves within kRepairWindow.
    std::int64_t recent{};
};

UpkeepJobs jobs_with_action(
    const server::BackupVolume& volume, std::string_view action, const Context& context
) {
    UpkeepJobs out;
    const std::string prefix = server::backup_job_prefix(volume.type, volume.name);
    for (const state::JobRow& row : context.state.jobs(volume.namespace_, prefix)) {
        const model::Job& job = *row.job;
        const auto order = job.periodic ? std::nullopt : server::backup_order(job);
        if (!order || order->action != action || order->node_id != volume.node_id) {
            continue;
        }
        out.unfinished = job.status != "dead" && !job.stop ? row.job : out.unfinished;
        out.recent +=
            !order->is_manual && context.wall < WallTime{job.submit_time} + kRepairWindow ? 1 : 0;
        if (job.submit_time > out.last_submit.unix_ns) {
            out.last_submit = WallTime{job.submit_time};
            out.has_last_failed = false;
            for (const state::AllocView alloc :
                 context.state.allocs_of_job(job.namespace_, job.id)) {
                out.has_last_failed = alloc.client_status() == model::AllocClientStatus::Failed;
            }
        }
    }
    return out;
}

Outcome purge_archiver(const model::Job& job, const Context& context) {
    commands::JobDeregister command;
    command.namespace_ = job.namespace_;
    command.job_id = job.id;
    command.purge = true;
    command.eval = new_eval(job, "job-deregister", context);
    return propose(command, context, answer_index);
}

/// An archiver that was lost with its node would otherwise wait for that node forever.
std::optional<Outcome> stop_stranded_archiver(
    const server::BackupVolume& volume, const Context& context
) {
    const std::string prefix =
        server::backup_job_prefix(volume.type, volume.name) + std::string(model::kArchiveWal);
    for (const state::JobRow& row : context.state.jobs(volume.namespace_, prefix)) {
        const auto order = server::is_unplaced_backup(context.state, *row.job)
                               ? server::backup_order(*row.job)
                               : std::nullopt;
        if (order && order->node_id == volume.node_id &&
            server::volume_users(context.state, volume).empty()) {
            return purge_archiver(*row.job, context);
        }
    }
    return std::nullopt;
}

class VolumeUpkeep {
public:
    VolumeUpkeep(const server::BackupVolume& volume, const Context& context)
        : volume_(volume),
          context_(context),
          repository_(backup_repository_name(volume.namespace_, volume.type, volume.name)),
          scheduled_(scheduled_order(context, volume)) {}

    std::optional<Outcome> next() {
        const auto tasks =
            server::volume_tasks(context_.state, volume_, scheduled_ ? scheduled_->plan.task : "");
        const bool runs_postgres = !tasks.empty() && !tasks.front().alloc.server_terminal() &&
                                   backup_database(context_, volume_) == model::kPostgres;
        if ((!runs_postgres && !scheduled_) || !backup_store(context_)) {
            return std::nullopt;
        }
        auto record = backup_record(context_, repository_);
        if (!record) {
            return std::nullopt;
        }
        record_ = std::move(*record);
        if (!scheduled_) {
            return set_default_schedule();
        }
        // An archiver outlives an upgrade, and one of an earlier release cannot be fenced.
        if (const auto archiver =
                jobs_with_action(volume_, model::kArchiveWal, context_).unfinished;
            archiver != nullptr && !archiver->meta.contains(kObeysFenceMeta) &&
            server::has_database_backups(context_.state, volume_.node_id)) {
            return purge_archiver(*archiver, context_);
        }
        if (runs_postgres && needs_archiver()) {
            return start(model::kArchiveWal);
        }
        if (runs_postgres && needs_base_backup(tasks.front())) {
            return start(model::kBackUp);
        }
        return is_test_due() ? std::optional(start(model::kTestRestore)) : std::nullopt;
    }

private:
    std::optional<Outcome> set_default_schedule() {
        const std::string id = server::backup_schedule_id(volume_);
        const auto keys = backup_keys(context_);
        if (!keys || record_.series[volume_.series].is_unscheduled ||
            context_.state.job(volume_.namespace_, id) != nullptr ||
            server::is_preview_database(context_.state, volume_)) {
            return std::nullopt;
        }
        if (keys->keys.empty()) {
            return change_backup_keys(
                context_,
                [](BackupKeys&) {},
                [](const Context& c) -> Outcome { return write_empty(c.state.index()); }
            );
        }
        model::BackupOrder order = backup_order_for(model::kBackUp, volume_);
        order.plan.schedule = kDefaultDatabaseSchedule;
        order.plan.keep = kDefaultDatabaseBackups;
        return register_unattended_backup_job(volume_.namespace_, id, order, context_);
    }

    bool needs_archiver() const {
        const UpkeepJobs jobs = jobs_with_action(volume_, model::kArchiveWal, context_);
        const Duration wait =
            jobs.has_last_failed ? kArchiverRetryInterval : kArchiverStartInterval;
        return jobs.unfinished == nullptr && jobs.last_submit + wait <= context_.wall;
    }

    bool needs_base_backup(const server::VolumeTask& task) {
        auto archives = archive_records(context_, repository_).value_or(ArchiveRecords{});
        const ArchiveRecord& own = archives.series[volume_.series];
        const bool has_started = task.alloc.healthy().value_or(false) ||
                                 task.started_at + kDatabaseStartupTime <= context_.wall;
        // Lost volumes are found by their backups, so each needs one that is recorded for it.
        const bool is_covered = has_base_backup(record_, own.progress) &&
                                !record_.series[volume_.series].backup_id.empty();
        if (own.progress.id.empty() || !own.error.empty() || !has_started) {
            return false;
        }
        const UpkeepJobs jobs = jobs_with_action(volume_, model::kBackUp, context_);
        if (is_covered) {
            const bool has_failed =
                jobs.has_last_failed &&
                record_.series[volume_.series].backup_time < jobs.last_submit.unix_ns;
            const Duration delay =
                kRepairDelay * (std::int64_t{1} << std::min(jobs.recent, kRepairDoublingsMax));
            return (has_failed || broken_archive(record_, own.progress.id) != nullptr) &&
                   jobs.unfinished == nullptr && jobs.last_submit + delay <= context_.wall;
        }
        const Duration age = jobs.last_submit - WallTime{own.start_time};
        return jobs.unfinished == nullptr &&
               (age < Duration{} ||
                jobs.last_submit + std::clamp(age, kBaseBackupRetryMin, kBaseBackupRetryMax) <=
                    context_.wall);
    }

    bool is_test_due() {
        const BackupSeries& series = record_.series[volume_.series];
        model::PeriodicConfig periodic;
        periodic.spec = restore_test_schedule(scheduled_->plan, series, context_);
        if (periodic.spec.empty()) {
            return false;
        }
        const UpkeepJobs jobs = jobs_with_action(volume_, model::kTestRestore, context_);
        periodic.time_zone = scheduled_->plan.time_zone;
        const auto launches = server::Launches::of(periodic, context_.agent->zones.get());
        const WallTime last{std::max(
            {series.test_tried_time,
             jobs.last_submit.unix_ns,
             backup_schedule(context_, volume_)->submit_time}
        )};
        const auto due = launches ? launches->next(last) : std::nullopt;
        // Without restic, the node cannot run the test.
        const bool is_supported =
            volume_.type == "csi" || server::has_database_backups(context_.state, volume_.node_id);
        return due && *due <= context_.wall && jobs.unfinished == nullptr && is_supported &&
               !series.backup_id.empty();
    }

    Outcome start(std::string_view action) const {
        model::BackupOrder order = scheduled_.value_or(model::BackupOrder{});
        order.action = action;
        order.plan.schedule.clear();
        order.plan.keep = 0;
        return register_unattended_backup_job(
            volume_.namespace_, new_backup_job_id(order, context_), order, context_
        );
    }

    const server::BackupVolume& volume_;
    const Context& context_;
    std::string repository_;
    std::optional<model::BackupOrder> scheduled_;
    BackupRecord record_;
};

/// Takes one lookup for each result, however many jobs and empty namespaces there are.
std::vector<std::string> namespaces_with_jobs(const state::Snapshot& snapshot) {
    std::vector<std::string> out;
    for (std::string from;; from = out.back() + '\x01') {
        const auto rest = snapshot.tables().jobs.range<state::JobById>(
            {from, {}, {}}, {state::kLastText, {}, {}}
        );
        if (rest.empty()) {
            return out;
        }
        out.push_back((*rest.begin()).job->namespace_);
    }
}

}  // namespace

std::vector<server::BackupVolume> volumes_with_upkeep(const Context& context) {
    std::vector<server::BackupVolume> out;
    if (!context.state) {
        return out;
    }
    const auto add = [&](server::BackupVolume volume) {
        const bool is_known = std::ranges::any_of(out, [&](const server::BackupVolume& other) {
            return other.name == volume.name && other.node_id == volume.node_id &&
                   other.namespace_ == volume.namespace_;
        });
        if (!is_known) {
            out.push_back(std::move(volume));
        }
    };
    for (const model::HostVolume& row : context.state.host_volumes()) {
        if (server::deployed_database(context.state, row.namespace_, row.name) ==
            model::kPostgres) {
            add({row.namespace_, "host", row.name, row.node_id, false, row.id});
        }
    }
    const auto store = backup_store(context);
    const bool tests_restores = store && store->tests_restores;
    for (const std::string& space : namespaces_with_jobs(context.state)) {
        for (const state::JobRow& row : context.state.jobs(space, server::kBackupJobPrefix)) {
            const bool is_stranded = server::is_unplaced_backup(context.state, *row.job);
            const auto order =
                row.job->periodic || is_stranded ? server::backup_order(*row.job) : std::nullopt;
            const bool has_default_tests = tests_restores && row.job->periodic;
            if (!order || (order->action != model::kArchiveWal && order->plan.database.empty() &&
                           order->plan.test_schedule.empty() && !has_default_tests)) {
                continue;
            }
            add(server::backup_target_volume(context.state, space, *order)
                    .value_or(server::BackupVolume{
                        space, order->type, order->name, order->node_id, order->is_static, ""
                    }));
        }
    }
    return out;
}

std::optional<Outcome> next_backup_upkeep(
    const server::BackupVolume& volume, const Context& context
) {
    if (auto stop = stop_stranded_archiver(volume, context)) {
        return stop;
    }
    const model::HostVolume* row = context.state.host_volume(volume.namespace_, volume.series);
    if (volume.series.empty() || (row != nullptr && row->state != model::kVolumeReady)) {
        return std::nullopt;
    }
    return VolumeUpkeep(volume, context).next();
}

}  // namespace nl::api
