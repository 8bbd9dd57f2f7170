#include "server/backups/backup_databases.h"

#include "server/backups/backup_jobs.h"

#include <algorithm>

namespace nl::server {
namespace {

/// `deploy` has always named the job APPLICATION-KIND and its volume JOB_data, and has recorded the
/// application in the job's meta. Databases of earlier releases therefore need no migration.
constexpr std::string_view kDeployedVolumeSuffix = "_data";
constexpr const char* kDatabaseOwnerMeta = "database_of";

std::shared_ptr<const model::Job> deployed_database_job(
    const state::Snapshot& snapshot, const std::string& ns, const std::string& volume_name
) {
    if (!volume_name.ends_with(kDeployedVolumeSuffix)) {
        return nullptr;
    }
    auto job =
        snapshot.job(ns, volume_name.substr(0, volume_name.size() - kDeployedVolumeSuffix.size()));
    return job != nullptr && job->meta.contains(kDatabaseOwnerMeta) ? job : nullptr;
}

const model::Task* task_in_group(
    const model::TaskGroup& group,
    const BackupVolume& volume,
    const std::string& named,
    bool accepts_sidecar = false
) {
    for (const auto& [label, request] : group.volumes) {
        const bool is_instance = request.per_alloc && volume.name.starts_with(request.source + "[");
        if ((request.source != volume.name && !is_instance) ||
            (request.type == "csi") != (volume.type == "csi")) {
            continue;
        }
        for (const model::Task& task : group.tasks) {
            const bool mounts =
                std::ranges::count(task.volume_mounts, label, &model::VolumeMount::volume) > 0;
            const bool keeps_running =
                !task.lifecycle || (accepts_sidecar && task.lifecycle->sidecar);
            if (named.empty() ? mounts && keeps_running : task.name == named) {
                return &task;
            }
        }
    }
    return nullptr;
}

}  // namespace

std::string deployed_database(
    const state::Snapshot& snapshot, const std::string& ns, const std::string& volume_name
) {
    const auto job = deployed_database_job(snapshot, ns, volume_name);
    for (const std::string_view kind : {model::kPostgres, model::kRedis}) {
        if (job != nullptr &&
            job->id == job->meta.at(kDatabaseOwnerMeta) + "-" + std::string(kind)) {
            return std::string(kind);
        }
    }
    return "";
}

DeployedJobs deployed_jobs(
    const state::Snapshot& snapshot, const std::string& ns, const std::string& volume_name
) {
    const auto job = deployed_database_job(snapshot, ns, volume_name);
    return {job, job == nullptr ? nullptr : snapshot.job(ns, job->meta.at(kDatabaseOwnerMeta))};
}

bool is_preview_database(const state::Snapshot& snapshot, const BackupVolume& volume) {
    const auto job = deployed_database_job(snapshot, volume.namespace_, volume.name);
    return job != nullptr && job->ttl.has_value();
}

std::string declared_database(
    const state::Snapshot& snapshot, const BackupVolume& volume, const model::BackupPlan& plan
) {
    if (volume.type != "host" || plan.database == model::kNoDatabase) {
        return "";
    }
    return plan.database.empty() ? deployed_database(snapshot, volume.namespace_, volume.name)
                                 : plan.database;
}

bool has_database_backups(const state::Snapshot& snapshot, const std::string& node_id) {
    const model::Node* node = snapshot.node(Uuid::parse(node_id).value_or(Uuid()));
    return node != nullptr && node->attributes.contains(model::kDatabaseBackupsAttribute);
}

std::optional<TaskInJob> task_of_volume(
    const state::Snapshot& snapshot, const BackupVolume& volume, const std::string& named
) {
    for (const VolumeTask& one : volume_tasks(snapshot, volume, named)) {
        if (const model::Task* task = task_in_group(one.alloc.group(), volume, one.task)) {
            return TaskInJob{one.alloc.job(), one.alloc.group(), *task};
        }
    }
    // A database is a sidecar if a migration in its group has to wait for it.
    for (const bool accepts_sidecar : {false, true}) {
        for (const state::JobRow& row : snapshot.jobs(volume.namespace_)) {
            for (const model::TaskGroup& group : row.job->task_groups) {
                const model::Task* task = task_in_group(group, volume, named, accepts_sidecar);
                if (task != nullptr && row.job->parent_id.empty() && !is_backup_job(*row.job)) {
                    return TaskInJob{*row.job, group, *task};
                }
            }
        }
    }
    return std::nullopt;
}

}  // namespace nl::server
