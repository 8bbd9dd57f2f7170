// The second step of `install -restore`, which uses the API of the new server.
#include "agent/backups/backup_archive.h"
#include "agent/backups/restore_files.h"
#include "agent/config/features/managed_settings.h"
#include "cli/backup/uncovered_mounts.h"
#include "cli/install/local_server.h"
#include "cli/install/restore.h"
#include "cli/install/restore_contents.h"
#include "cli/operations/follow_operation.h"
#include "cli/operations/restored_jobs.h"
#include "cli/operator/operator_store.h"
#include "cli/requests/lookup.h"
#include "cli/requests/wait.h"
#include "install/agent_files.h"
#include "io/files.h"
#include "wire/json.h"

#include <algorithm>
#include <filesystem>

namespace nl::cli {
namespace {

constexpr Duration kRestoredAgentTimeout = seconds(60);
/// The agent restarts when it receives the restored cluster settings.
constexpr int kRestoreRestartsMax = 3;

/// Returns an environment in which commands reach this machine's agent, and never the cluster that
/// the user's variables or stored login name.
Environment local_agent_environment(
    const Context& context, const install::Machine& machine, const agent::ClusterFiles& files
) {
    Environment env = context.env();
    env.variable = [files,
                    root = machine.at("")](const std::string& name) -> std::optional<std::string> {
        if (name == "NOMAD_ADDR") {
            return install::read_first_line(files.address());
        }
        if (name == "NOMAD_TOKEN") {
            return install::read_first_line(files.token());
        }
        if (name == "NOMAD_CACERT") {
            return files.authority();
        }
        return name == install::kRootVariable ? std::optional(root) : std::nullopt;
    };
    return env;
}

/// Waits until the agent has a valid token and has enabled its feature level.
Result<void> wait_for_new_server(const Context& local, const agent::ClusterFiles& files) {
    return retry_for(local.env(), kRestoredAgentTimeout, [&]() -> Result<void> {
        if (install::read_first_line(files.address()).empty() ||
            install::read_first_line(files.token()).empty()) {
            return failure("the agent did not become ready: check its log");
        }
        NL_TRY(const auto api, local.open_api());
        NL_TRY_VOID(api->put({"cluster", "revoke"}, {}, Value::Map{{"DryRun", true}}));
        return {};
    });
}

Result<void> remove_old_servers(Api& api, const agent::BackupManifest& manifest) {
    for (const std::string& id : manifest.servers) {
        NL_TRY_VOID(
            api.put({"cluster", "revoke"}, {}, Value::Map{{"ID", id}, {"KeepRunning", true}})
        );
    }
    for (const std::string& id : manifest.server_nodes) {
        NL_TRY_VOID(
            api.put({"cluster", "revoke"}, {}, Value::Map{{"ID", id}, {"KeepRunning", true}})
        );
        if (const auto node = api.get({"node", id});
            node || node.error().code != ErrorCode::NotFound) {
            NL_TRY_VOID(api.put({"node", id, "purge"}));
        }
    }
    return {};
}

/// Other nodes may have survived with newer data, so only the old servers' volumes are restored.
/// `target` is empty if this machine runs no node. Returns the operation, or null.
Result<Value> restore_server_volumes(
    Context& local,
    Api& api,
    const agent::BackupManifest& manifest,
    const std::string& target,
    const Context& command,
    std::vector<std::string>& missing
) {
    // An earlier run of this command may have been interrupted. What it fails to restore is
    // retried.
    NL_TRY(Value earlier, find_operation(api, is_running_operation));
    NL_TRY_VOID(follow_operation(local, api, std::move(earlier)));
    NL_TRY(const Value volumes, api.get({"volumes"}, {{"type", "host"}, {"namespace", "*"}}));
    Value::List ids;
    for (const Doc volume : Doc(volumes).list()) {
        if (std::ranges::count(manifest.server_nodes, volume["NodeID"].text()) == 0) {
            continue;
        }
        if (target.empty()) {
            missing.push_back(fmt::format(
                "The volume \"{0}\" was not restored, because this machine runs no node. Its jobs "
                "wait until you run `volume restore -namespace {1} -to NODE {0}`.",
                volume["Name"].text(),
                volume["Namespace"].text()
            ));
        } else {
            ids.push_back(volume["ID"].value());
        }
    }
    if (ids.empty()) {
        return {};
    }
    const Value body = Value::Map{
        {"VolumeIDs", std::move(ids)},
        {"NodeID", target},
        {"RecordedBackups", !command.text("backup").empty()},
        {"Force", command.on("force")},
        {"SkipMissing", true}
    };
    // This machine's node registers again with the restored state.
    NL_TRY(Value started, retry_for(local.env(), kRestoredAgentTimeout, [&] {
               return request_operation(api, "restore", body);
           }));
    NL_TRY(Value ended, follow_operation(local, api, std::move(started)));
    NL_TRY_VOID(operation_result(ended));
    return ended;
}

Result<void> print_steps_after_restore(
    const Context& context, Api& api, const std::string& own_id
) {
    NL_TRY(const Value nodes, api.get({"nodes"}));
    std::vector<std::string> others;
    for (const Doc node : Doc(nodes).list()) {
        if (node["ID"].text() != own_id) {
            others.push_back(node["Name"].text());
        }
    }
    context.line(
        "\nThe cluster is restored, with this machine as its only server. Existing tokens and "
        "certificates are valid."
    );
    if (!others.empty()) {
        context.line(
            "Its other nodes are: {}\n"
            "They reconnect if this machine has the address of an old server. Otherwise, run the "
            "command from\n"
            "`nomad-lite cluster invite` on each. For a node that is lost, run `nomad-lite node "
            "remove -restore-to NODE NAME`.",
            join(others, ", ")
        );
    }
    const Value backups = api.get_for_display({"cluster", "backup"});
    print_uncovered_mounts(
        context,
        backups,
        "These writable mounts were not in the backup, so their data was not restored:"
    );
    return {};
}

/// The cluster works without this list, so an error does not keep the restore from completing.
void print_unrestored_volumes(
    const Context& context, const Result<std::vector<std::string>>& lines
) {
    if (!lines) {
        context.ui().warn(
            "The store may have volumes that were not restored. They are in its directory "
            "_backups, which could not be compared with the cluster: " +
            lines.error().message
        );
    } else if (!lines->empty()) {
        context.ui().warn(
            "The store also has backups of these volumes, which were not restored:\n    " +
            join(*lines, "\n    ")
        );
    }
}

/// Returns the operation that has restored the volumes, or null. `missing` receives a sentence
/// about each image or volume that another command has to bring back.
Result<Value> restore_through_api(
    const Context& context,
    const install::Machine& machine,
    const agent::Config& config,
    std::vector<std::string>& missing
) {
    const std::string data = machine.at(install::kInstalledData);
    const std::string snapshot = data + agent::kRestoreSnapshotFile;
    const agent::ClusterFiles files{machine.at(install::kInstalledClusterFiles)};
    NL_TRY(const Bytes json, io::read_file(data + agent::kRestoreManifestFile));
    NL_TRY(const auto manifest, wire::from_json<agent::BackupManifest>(json));
    NL_TRY_VOID(check_restore_store(context, config, manifest.store_volume));
    Value store = Value::Map{{"Kind", "volume"}, {"Volume", manifest.store_volume}};
    if (manifest.store_volume.empty()) {
        NL_TRY(store, read_store(context, context.text("restore")));
    }
    const Environment env = local_agent_environment(context, machine, files);
    NL_TRY(Context local, context.routed("operator snapshot restore", {snapshot}, &env));
    NL_TRY_VOID(wait_for_new_server(local, files));
    NL_TRY(const auto api, local.open_api());
    const bool loads_state = io::exists(snapshot);
    if (loads_state && local.run() != 0) {
        return failure("the state could not be loaded");
    }
    // The store's location or credentials may have changed since the backup.
    // The backup was just read from there, so no other failed test may keep the old one in use.
    (*store.as_map())["Force"] = true;
    NL_TRY_VOID(retry_for(env, kFailoverTimeout, [&] {
        return api->put({"operator", "store"}, {}, store);
    }));
    // Jobs are placed again as soon as the old servers' nodes are gone.
    NL_TRY(const RestoreSource source, open_restore_source(context));
    NL_TRY(missing, restore_needed_images(*api, machine, source, manifest.region));
    if (loads_state) {
        NL_TRY_VOID(remove_old_servers(*api, manifest));
        NL_TRY_VOID(io::remove_file(snapshot));
        NL_TRY_VOID(io::remove_file(snapshot + ".key"));
        NL_TRY_VOID(io::sync_directory(data + "/server"));
    }
    NL_TRY(
        const std::string own_id,
        install::is_node(config) ? own_node_id(*api) : Result<std::string>()
    );
    Result<Value> operation =
        restore_server_volumes(local, *api, manifest, own_id, context, missing);
    if (operation) {
        NL_TRY_VOID(print_steps_after_restore(context, *api, own_id));
    }
    print_unrestored_volumes(context, describe_unrestored_volumes(*api, source, own_id));
    NL_TRY_VOID(operation);
    NL_TRY_VOID(io::remove_file(data + agent::kRestoreManifestFile));
    NL_TRY_VOID(io::sync_directory(data + "/server"));
    return operation;
}

}  // namespace

Result<void> complete_restore(
    const Context& context, const install::Machine& machine, const agent::Config& config
) {
    const agent::ClusterFiles files{machine.at(install::kInstalledClusterFiles)};
    if (!io::exists(files.address())) {
        return failure("The restore is not complete: start the agent, and run this command again.");
    }
    // The agent deletes this file when it stops, and writes it when it starts.
    const auto agent_start_time = [&] {
        std::error_code missing;
        return std::filesystem::last_write_time(files.address(), missing);
    };
    Result<Value> done;
    std::vector<std::string> missing;
    for (int restarts = 0; restarts <= kRestoreRestartsMax; ++restarts) {
        const auto started = agent_start_time();
        done = restore_through_api(context, machine, config, missing);
        if (done || agent_start_time() == started) {
            break;
        }
        context.line("The agent has restarted; continuing");
    }
    if (!done) {
        return failure(
            "{}\nThe restore is not complete. Fix the problem, and run this command again.",
            done.error().message
        );
    }
    const Environment env = local_agent_environment(context, machine, files);
    NL_TRY(const Context local, context.routed("job status", {}, &env));
    NL_TRY_VOID(await_unchecked_databases(local, *done));
    return missing.empty()
               ? Result<void>()
               : failure("The cluster runs, but some data is not back.\n{}", join(missing, "\n"));
}

}  // namespace nl::cli
