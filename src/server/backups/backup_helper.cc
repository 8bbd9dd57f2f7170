#include "server/backups/backup_helper.h"

#include "base/value_access.h"
#include "jobspec/driver_options.h"
#include "server/backups/backup_databases.h"
#include "server/backups/backup_jobs.h"
#include "state/features.h"

#include <fmt/format.h>

namespace nl::server {
namespace {

constexpr std::int64_t kHelperMemoryMegabytes = 300;
/// pg_basebackup only passes bytes on.
constexpr std::int64_t kStreamHelperMegabytes = 32;

enum class HelperPurpose : unsigned char { None, Stream, Check, LoadDump, Login };

HelperPurpose helper_purpose(
    const state::Snapshot& snapshot, const BackupVolume& from, const model::BackupOrder& order
) {
    const std::string database = declared_database(snapshot, from, order.plan);
    if (order.action == model::kTestRestore) {
        return order.plan.check.empty() && database.empty() ? HelperPurpose::None
                                                            : HelperPurpose::Check;
    }
    if (database != model::kPostgres) {
        return HelperPurpose::None;
    }
    const bool is_current = has_streamed_backups(snapshot, order.node_id);
    if (order.action == model::kBackUp) {
        const bool is_running = !volume_tasks(snapshot, from, order.plan.task).empty();
        return is_current && is_running ? HelperPurpose::Stream : HelperPurpose::None;
    }
    if (order.action != model::kRestoreBackup || order.as_is) {
        return HelperPurpose::None;
    }
    if (!order.is_consistent && has_database_backups(snapshot, order.node_id) &&
        deployed_database(snapshot, from.namespace_, from.name) == model::kPostgres) {
        return HelperPurpose::LoadDump;
    }
    return is_current ? HelperPurpose::Login : HelperPurpose::None;
}

/// Allocations that are stopping do not count, because the job can wait for them.
std::int64_t unreserved_megabytes(const state::Snapshot& snapshot, const model::Node& node) {
    const state::Slot slot = snapshot.node_slot(node.id);
    std::int64_t out = snapshot.columns().chunk_of(slot).memory.at(state::Columns::place_of(slot));
    for (const state::AllocView alloc : snapshot.allocs_of_node(node.id)) {
        out -= alloc.terminal() || is_backup_job(alloc.job()) ? 0 : alloc.takes().memory_mb;
    }
    return out;
}

/// Returns why a helper like `source` would keep the job from starting, or "".
std::string helper_obstacle(
    const state::Snapshot& snapshot,
    const model::BackupOrder& order,
    HelperPurpose purpose,
    const model::Task& source,
    std::int64_t memory
) {
    const bool has_image = jobspec::isolation_of(source.driver) == jobspec::DriverIsolation::Image;
    if (!has_image && source.driver != "exec" && source.driver != "raw_exec") {
        return fmt::format("a helper task cannot use the driver \"{}\"", source.driver);
    }
    if (source.driver == "raw_exec" && !order.node_exec) {
        return "a helper task with the driver \"raw_exec\" requires alloc-node-exec";
    }
    const std::string image = text_at(source.config, {"image"});
    if (image.contains("${") && purpose != HelperPurpose::Check) {
        return "the name of the job's image has variables";
    }
    // Such an image is pulled again, and may then be of another major version.
    const bool is_floating =
        image.ends_with(":latest") || !image.substr(image.rfind('/') + 1).contains(':');
    if (has_image && is_floating && purpose == HelperPurpose::Stream) {
        return "the job's image has no fixed tag";
    }
    const model::Node* node = snapshot.node(Uuid::parse(order.node_id).value_or(Uuid()));
    if (node == nullptr) {
        return "";
    }
    if (const auto driver = node->drivers.find(source.driver);
        driver == node->drivers.end() || !driver->second.healthy) {
        return fmt::format("node \"{}\" lacks the driver \"{}\"", node->name, source.driver);
    }
    if (unreserved_megabytes(snapshot, *node) < memory + kBackupTaskMegabytes) {
        return fmt::format(
            "node \"{}\" has no {} MB of memory left for a helper task", node->name, memory
        );
    }
    return "";
}

/// Returns an idle task with the image, user and environment of `source`, in which the backup task
/// has commands run. It gets none of the volumes, secrets and privileges of `source`. It must
/// not get an identity token either, with which it could request the keys.
Value helper_task(const model::Task& source, std::int64_t memory) {
    const Value idle = "trap 'exit 0' TERM; while :; do sleep 3600 & wait $!; done";
    ValueMap config;
    if (jobspec::isolation_of(source.driver) == jobspec::DriverIsolation::Image) {
        for (const char* key :
             {"image", "auth", "auth_soft_fail", "image_pull_timeout", "shm_size"}) {
            if (const auto at = source.config.find(key); at != source.config.end()) {
                config.insert(*at);
            }
        }
        config["entrypoint"] = Value::List{"/bin/sh", "-c", idle};
        if (source.driver == "docker" || source.driver == "podman") {
            config["network_mode"] = "none";
        }
    } else {
        config = {{"command", "/bin/sh"}, {"args", Value::List{"-c", idle}}};
    }
    ValueMap env;
    for (const auto& [name, value] : source.env) {
        env[name] = value;
    }
    return ValueMap{
        {"Name", std::string(kBackupHelperTask)},
        {"Driver", source.driver},
        {"User", source.user},
        {"Config", std::move(config)},
        {"Env", std::move(env)},
        {"KillSignal", "SIGTERM"},
        {"Lifecycle", ValueMap{{"Hook", "prestart"}, {"Sidecar", true}}},
        {"Resources", ValueMap{{"CPU", 1}, {"MemoryMB", memory}}},
        {"LogConfig", ValueMap{{"MaxFiles", 1}, {"MaxFileSizeMB", 1}}},
    };
}

}  // namespace

BackupHelper backup_helper(
    const state::Snapshot& snapshot, const std::string& ns, const model::BackupOrder& order
) {
    const BackupVolume from{ns, order.from_type, order.from_name, order.node_id, false, ""};
    const HelperPurpose purpose = helper_purpose(snapshot, from, order);
    if (purpose == HelperPurpose::None) {
        return {};
    }
    const model::Task* source = task_of_volume(snapshot, from, order.plan.task);
    if (source == nullptr) {
        return {.missing_reason = "no job mounts the volume, so the database's image is unknown"};
    }
    const std::int64_t own = source->resources ? source->resources->memory_mb : 0;
    const std::int64_t memory = purpose == HelperPurpose::Stream ? kStreamHelperMegabytes
                                : own > 0                        ? own
                                                                 : kHelperMemoryMegabytes;
    std::string obstacle = helper_obstacle(snapshot, order, purpose, *source, memory);
    return obstacle.empty() ? BackupHelper{.task = helper_task(*source, memory)}
                            : BackupHelper{.missing_reason = std::move(obstacle)};
}

}  // namespace nl::server
