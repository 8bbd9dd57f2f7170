#include "server/backups/backup_jobs.h"

#include "base/check.h"
#include "jobspec/canonicalize.h"
#include "model/csi_use.h"
#include "model/host_volume.h"
#include "server/backups/backup_helper.h"
#include "server/nodes/node_evals.h"
#include "state/commands/job.h"
#include "wire/json.h"

#include <fmt/format.h>

#include <algorithm>

namespace nl::server {
namespace {

constexpr const char* kBackupOrderKey = "backup";
/// Gives restic time to release its lock, and the thaw command time to run.
constexpr Duration kBackupKillTimeout = seconds(30);
constexpr std::size_t kShortNodeId = 8;
constexpr std::int64_t kArchiverRestarts = 3;

/// Returns the claim for a backup job that mounts a CSI volume. It claims write access if possible,
/// because a dirty file system cannot be mounted read-only.
Value own_claim(const model::CSIVolume& volume) {
    std::string mode;
    for (const model::CSIVolumeCapability& one : volume.requested_capabilities) {
        if (one.attachment_mode == "file-system" &&
            (mode.empty() || model::is_csi_read_only(mode))) {
            mode = one.access_mode;
        }
    }
    return ValueMap{
        {"Name", "volume"},
        {"Type", "csi"},
        {"Source", volume.id},
        {"AttachmentMode", "file-system"},
        {"AccessMode", mode},
        {"ReadOnly", model::is_csi_read_only(mode)},
    };
}

/// `claimed` is null unless the task mounts a CSI volume itself.
Value backup_group(
    const model::BackupOrder& order, const model::CSIVolume* claimed, const BackupHelper& helper
) {
    // Request minimal resources, so that the task fits on the same node as the volume's users.
    ValueMap task{
        {"Name", order.action},
        {"Driver", std::string(model::kBackupDriver)},
        {"Identity", ValueMap{{"Env", true}}},
        {"KillTimeout", kBackupKillTimeout.ns},
        {"Resources", ValueMap{{"CPU", 1}, {"MemoryMB", kBackupTaskMegabytes}}},
        {"LogConfig",
         ValueMap{
             {"MaxFiles", 2},
             {"MaxFileSizeMB", order.action == model::kListFiles ? model::kListingLogMb : 1}
         }},
    };
    ValueMap group{
        {"Name", order.action},
        {"EphemeralDisk", ValueMap{{"SizeMB", 10}}},
        {"RestartPolicy", ValueMap{{"Attempts", 0}, {"Mode", "fail"}}},
        {"ReschedulePolicy", ValueMap{{"Attempts", 0}, {"Unlimited", false}}},
    };
    if (claimed != nullptr) {
        group["Volumes"] = ValueMap{{"volume", own_claim(*claimed)}};
        task["VolumeMounts"] =
            Value::List{Value(ValueMap{{"Volume", "volume"}, {"Destination", "/volume"}})};
    }
    if (order.action == model::kArchiveWal) {
        group["RestartPolicy"] = ValueMap{
            {"Attempts", kArchiverRestarts},
            {"Delay", seconds(2).ns},
            {"Interval", minutes(10).ns},
            {"Mode", "fail"}
        };
    }
    Value::List tasks{Value(std::move(task))};
    if (!helper.task.is_null()) {
        tasks.push_back(helper.task);
    } else if (!helper.missing_reason.empty()) {
        group["Meta"] = ValueMap{{kNoHelperMeta, helper.missing_reason}};
    }
    group["Tasks"] = std::move(tasks);
    return group;
}

state::Command stop_backup_job(const model::Job& job, WallTime wall, Rng& rng) {
    state::commands::JobDeregister command;
    command.namespace_ = job.namespace_;
    command.job_id = job.id;
    command.purge = static_cast<bool>(job.periodic);
    if (!job.periodic) {
        command.eval = job_evaluation(job, "job-deregister", wall, rng);
    }
    return state::make_command(command, wall, rng.next());
}

}  // namespace

std::string backup_name_part(std::string_view name) {
    std::string out;
    for (const char c : name) {
        const bool plain = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
                           (c >= '0' && c <= '9') || c == '-' || c == '_' ||
                           (c == '.' && !out.empty());
        out += plain ? std::string(1, c) : fmt::format("={:02X}", static_cast<unsigned char>(c));
    }
    return out;
}

std::string backup_job_prefix(std::string_view type, std::string_view name) {
    return fmt::format("{}{}.{}@", kBackupJobPrefix, type, backup_name_part(name));
}

std::string backup_schedule_id(const BackupVolume& volume) {
    return backup_job_prefix(volume.type, volume.name) +
           (volume.node_id.empty() ? "schedule" : volume.node_id.substr(0, kShortNodeId));
}

bool is_backup_job(const model::Job& job) {
    return std::ranges::any_of(job.task_groups, [](const model::TaskGroup& group) {
        return std::ranges::any_of(group.tasks, [](const model::Task& task) {
            return task.driver == model::kBackupDriver;
        });
    });
}

std::optional<model::BackupOrder> backup_order(const model::Job& job) {
    const auto at = job.meta.find(kBackupOrderKey);
    if (at == job.meta.end() || !is_backup_job(job)) {
        return std::nullopt;
    }
    auto order = wire::from_json<model::BackupOrder>(at->second);
    return order ? std::optional(std::move(*order)) : std::nullopt;
}

std::optional<BackupVolume> backup_target_volume(
    const state::Snapshot& snapshot, const std::string& ns, const model::BackupOrder& order
) {
    for (BackupVolume& volume :
         find_backup_volumes(snapshot, ns, order.name, order.type, order.node_id)) {
        if (volume.name == order.name && volume.node_id == order.node_id) {
            return std::move(volume);
        }
    }
    return std::nullopt;
}

model::Job backup_job(
    const state::Snapshot& snapshot,
    const std::string& ns,
    const std::string& id,
    const model::BackupOrder& order
) {
    std::string node = order.node_id;
    const model::CSIVolume* claimed = nullptr;
    if (const auto volume =
            node.empty() ? backup_target_volume(snapshot, ns, order) : std::nullopt) {
        // Read a volume that is in use where it is mounted, because a second claim might block.
        auto users = volume_users(snapshot, *volume);
        std::erase_if(users, [](const state::AllocView& one) { return one.server_terminal(); });
        const auto runs = std::ranges::find(
            users, model::AllocClientStatus::Running, &state::AllocView::client_status
        );
        if (users.empty()) {
            claimed =
                order.action == model::kTestRestore ? nullptr : snapshot.csi_volume(ns, order.name);
        } else {
            node = (runs != users.end() ? *runs : users.front()).node_id().str();
        }
    }
    ValueMap job{
        {"ID", id},
        {"Name", id},
        {"Namespace", ns},
        {"Type", "batch"},
        {"NodePool", "all"},
        {"Meta", ValueMap{{kBackupOrderKey, wire::to_json(order)}}},
        {"TaskGroups", Value::List{backup_group(order, claimed, backup_helper(snapshot, ns, order))}
        },
    };
    if (!node.empty()) {
        job["Constraints"] = Value::List{
            Value(ValueMap{{"LTarget", "${node.unique.id}"}, {"Operand", "="}, {"RTarget", node}})
        };
    }
    if (!order.plan.schedule.empty()) {
        job["Periodic"] = ValueMap{
            {"Spec", order.plan.schedule},
            {"TimeZone", order.plan.time_zone.empty() ? "UTC" : order.plan.time_zone},
            {"ProhibitOverlap", true},
        };
    }
    const auto spec = wire::from_value<model::JobSpec>(Value(std::move(job)));
    NL_ASSERT(spec.has_value());
    return jobspec::to_job(*spec);
}

void constrain_backup_to_volume(const state::Snapshot& snapshot, model::Job& child) {
    if (const auto order = backup_order(child)) {
        model::Job aimed = backup_job(snapshot, child.namespace_, child.id, *order);
        child.constraints = std::move(aimed.constraints);
        child.task_groups = std::move(aimed.task_groups);
    }
}

bool is_unplaced_backup(const state::Snapshot& snapshot, const model::Job& job) {
    if (job.periodic || job.stop || job.status == "dead" || !is_backup_job(job)) {
        return false;
    }
    for (const state::AllocView alloc : snapshot.allocs_of_job(job.namespace_, job.id)) {
        if (!alloc.terminal()) {
            return false;
        }
    }
    return true;
}

BackupLaunch prepare_backup_launch(
    const state::Snapshot& snapshot, const model::Job& job, WallTime wall, Rng& rng
) {
    BackupLaunch out;
    const auto order = backup_order(job);
    if (!order) {
        return out;
    }
    // The new launch replaces unplaced ones. Otherwise they would all run when the node returns and
    // push older backups out of retention.
    for (const state::JobRow& child : snapshot.jobs_of_parent(job.namespace_, job.id)) {
        if (is_unplaced_backup(snapshot, *child.job)) {
            out.commands.push_back(stop_backup_job(*child.job, wall, rng));
        }
    }
    for (const model::HostVolume& volume : snapshot.host_volumes(job.namespace_)) {
        // During a move or a restore the schedule stays, but this launch is skipped.
        if (order->type == "host" && volume.name == order->name &&
            (volume.stale_node_id == order->node_id ||
             (volume.node_id == order->node_id && volume.state != model::kVolumeReady))) {
            out.ends = true;
            return out;
        }
    }
    // A missing static volume may be a configuration error, so let the backup fail visibly.
    out.ends = !order->is_static && !backup_target_volume(snapshot, job.namespace_, *order);
    if (out.ends) {
        out.commands.push_back(stop_backup_job(job, wall, rng));
    }
    return out;
}

}  // namespace nl::server
