#include "server/backups/backup_helper.h"

#include "base/value_access.h"
#include "jobspec/driver_options.h"
#include "model/allocation/end_reason.h"
#include "server/backups/backup_databases.h"
#include "server/backups/backup_jobs.h"
#include "server/backups/configuration_files.h"
#include "wire/json.h"

#include <fmt/format.h>

namespace nl::server {
namespace {

constexpr std::int64_t kHelperMemoryMegabytes = 300;
/// pg_basebackup only copies a stream, so it needs little memory.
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
    const bool can_run = has_database_backups(snapshot, order.node_id);
    if (order.action == model::kBackUp) {
        const bool is_running = !volume_tasks(snapshot, from, order.plan.task).empty();
        return can_run && is_running ? HelperPurpose::Stream : HelperPurpose::None;
    }
    if (order.action != model::kRestoreBackup || order.as_is) {
        return HelperPurpose::None;
    }
    if (!order.is_consistent && can_run &&
        deployed_database(snapshot, from.namespace_, from.name) == model::kPostgres) {
        return HelperPurpose::LoadDump;
    }
    return can_run ? HelperPurpose::Login : HelperPurpose::None;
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

std::string helper_failure_of_last_restore(
    const state::Snapshot& snapshot, const std::string& ns, const model::BackupOrder& order
) {
    const model::Job* last = nullptr;
    for (const state::JobRow& row :
         snapshot.jobs(ns, backup_job_prefix(order.type, order.name) + order.action)) {
        const auto other = backup_order(*row.job);
        const bool is_later = last == nullptr || last->submit_time < row.job->submit_time;
        last = other && other->node_id == order.node_id && is_later ? row.job.get() : last;
    }
    return last == nullptr ? "" : helper_start_failure(snapshot, ns, last->id);
}

/// The helper may not read the job's variables, so a template with actions becomes an empty file,
/// which the backup task fills (model::BackupPermit::check_files).
Value::List helper_templates(const ConfigurationFiles& files) {
    Value::List out;
    for (model::Template file : files.templates) {
        file.embedded_tmpl = is_literal_template(file) ? file.embedded_tmpl : "\n";
        file.change_mode = "noop";
        file.change_signal.clear();
        file.change_script = {};
        file.wait = {};
        out.push_back(wire::to_value(file));
    }
    return out;
}

void add_helper_mounts(const ConfigurationFiles& files, bool is_engine, ValueMap& config) {
    Value::List mounts;
    for (const auto& [source, target] : files.mounts) {
        if (is_engine) {
            mounts.emplace_back(fmt::format("{}:{}:ro", source, target));
        } else {
            mounts.emplace_back(ValueMap{
                {"type", "bind"},
                {"source", source},
                {"target", target},
                {"options", Value::List{"rbind", "ro"}}
            });
        }
    }
    if (!mounts.empty()) {
        config[is_engine ? "volumes" : "mounts"] = std::move(mounts);
    }
}

/// Returns an idle task with the image, user and environment of `source`, in which the backup task
/// executes commands. It gets none of the volumes, secrets and privileges of `source`. It must
/// not get an identity token either, with which it could request the keys.
Value helper_task(
    const model::Task& source,
    HelperPurpose purpose,
    std::int64_t memory,
    const ConfigurationFiles& files
) {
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
        const bool is_engine = source.driver == "docker" || source.driver == "podman";
        if (is_engine) {
            config["network_mode"] = "none";
        }
        add_helper_mounts(files, is_engine, config);
    } else {
        config = {{"command", "/bin/sh"}, {"args", Value::List{"-c", idle}}};
    }
    ValueMap resources{{"CPU", 1}, {"MemoryMB", memory}};
    if (purpose != HelperPurpose::Stream) {
        resources["MemoryMaxMB"] = source.resources ? source.resources->memory_max_mb : 0;
        if (const auto at = source.config.find("memory_hard_limit"); at != source.config.end()) {
            config.insert(*at);
        }
    }
    Value::List artifacts;
    for (const model::TaskArtifact& artifact : files.artifacts) {
        artifacts.push_back(wire::to_value(artifact));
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
        {"Resources", std::move(resources)},
        {"Templates", helper_templates(files)},
        {"Artifacts", std::move(artifacts)},
        {"LogConfig", ValueMap{{"MaxFiles", 1}, {"MaxFileSizeMB", 1}}},
    };
}

}  // namespace

std::string helper_start_failure(
    const state::Snapshot& snapshot, const std::string& ns, const std::string& job_id
) {
    for (const state::AllocView alloc : snapshot.allocs_of_job(ns, job_id)) {
        const auto& tasks = alloc.task_states();
        const auto helper = tasks.find(kBackupHelperTask);
        if (helper != tasks.end() && helper->second.failed && helper->second.started_at.is_zero()) {
            return "the helper task did not start: " + model::end_reason(tasks);
        }
    }
    return "";
}

BackupHelper backup_helper(
    const state::Snapshot& snapshot, const std::string& ns, const model::BackupOrder& order
) {
    const BackupVolume from{ns, order.from_type, order.from_name, order.node_id, false, ""};
    const HelperPurpose purpose = helper_purpose(snapshot, from, order);
    if (purpose == HelperPurpose::None) {
        return {};
    }
    const auto found = task_of_volume(snapshot, from, order.plan.task);
    if (!found) {
        return {.missing_reason = "no job mounts the volume, so the database's image is unknown"};
    }
    const model::Task& source = found->task;
    const std::int64_t own = source.resources ? source.resources->memory_mb : 0;
    const std::int64_t memory = purpose == HelperPurpose::Stream ? kStreamHelperMegabytes
                                : own > 0                        ? own
                                                                 : kHelperMemoryMegabytes;
    std::string obstacle = helper_obstacle(snapshot, order, purpose, source, memory);
    if (obstacle.empty() && order.action == model::kRestoreBackup) {
        obstacle = helper_failure_of_last_restore(snapshot, ns, order);
    }
    if (!obstacle.empty()) {
        return {.missing_reason = std::move(obstacle)};
    }
    const bool starts_postgres = purpose != HelperPurpose::Stream &&
                                 declared_database(snapshot, from, order.plan) == model::kPostgres;
    const ConfigurationFiles files = starts_postgres
                                         ? configuration_files(source, !order.plan.check.empty())
                                         : ConfigurationFiles{};
    return {.task = helper_task(source, purpose, memory, files)};
}

}  // namespace nl::server
