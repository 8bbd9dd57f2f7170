// The first step of `install -restore`, which needs no agent.
#include "agent/backups/backup_archive.h"
#include "agent/backups/restore_files.h"
#include "agent/managed_tls/ca_files.h"
#include "api/backups/probe_name.h"
#include "backup/cluster_probe.h"
#include "base/strings.h"
#include "cli/install/restore.h"
#include "cli/install/restore_source.h"
#include "cli/text_file.h"
#include "io/files.h"
#include "wire/json.h"

#include <algorithm>
#include <filesystem>

namespace nl::cli {
namespace {

/// The restored cluster would stop the original's databases through the store.
Result<void> check_original_is_gone(
    const Context& context, drivers::OutputStore& store, std::string_view key
) {
    if (context.on("force") || !backup::has_wal_archives(store)) {
        return {};
    }
    context.line("Checking that the original cluster is not running");
    NL_TRY_OR(
        const bool is_running,
        backup::probe_cluster(store, api::cluster_probe_name(key), context.env().sleep),
        "cannot check whether the original cluster is running, for which the store must be writable"
    );
    if (is_running) {
        return failure(
            "the original cluster is still running, and archives its databases in this store. "
            "Nothing was changed. To rehearse, restore from a copy of the store. To replace that "
            "cluster, switch it off"
        );
    }
    return {};
}

Result<std::string> choose_cluster_backup(const Context& context, agent::BackupArchive& archive) {
    NL_TRY(const auto ids, archive.backups());
    if (ids.empty()) {
        return failure(
            "the store has no backup for this key: check the store's location, and use the key "
            "from `cluster backup -key`"
        );
    }
    const std::string wanted = context.text("backup");
    if (!wanted.empty() && std::ranges::count(ids, wanted) == 0) {
        return failure("the store has no backup \"{}\"; it has {}", wanted, join(ids, ", "));
    }
    return wanted.empty() ? ids.back() : wanted;
}

/// Returns the configuration that makes `directory` the store, unless another file defines it.
std::string store_volume_config(
    const install::FoundConfig& found,
    const agent::BackupManifest& manifest,
    const std::string& directory
) {
    if (directory.empty() ||
        (found.others.client && found.others.client->host_volume.contains(manifest.store_volume))) {
        return "";
    }
    return fmt::format(
        "\n# The storage for backups and images.\nclient {{\n  host_volume {} {{\n    path = {}\n  "
        "}}\n}}\n",
        write_json(manifest.store_volume, JsonStyle::Compact),
        write_json(directory, JsonStyle::Compact)
    );
}

}  // namespace

Result<void> check_restore_store(
    const Context& context, const agent::Config& config, const std::string& volume
) {
    if (!config.client || !config.client->host_volume.contains(volume)) {
        return {};
    }
    const std::string path = config.client->host_volume.at(volume).path.value_or("");
    std::error_code missing;
    if (std::filesystem::equivalent(path, context.text("restore"), missing)) {
        return {};
    }
    return failure(
        "the restored cluster would use the store {} instead of {}, because a file in {} defines "
        "host_volume \"{}\": change the path there",
        path,
        context.text("restore"),
        install::kConfigDirectory,
        volume
    );
}

Result<bool> download_backup(
    const Context& context,
    const install::Machine& machine,
    const install::FoundConfig& found,
    install::FirstConfig wanted
) {
    const std::string data = machine.at(install::kInstalledData);
    const agent::ClusterFiles files{machine.at(install::kInstalledClusterFiles)};
    const bool is_unfinished = io::exists(data + agent::kRestoreManifestFile);
    const bool has_run = io::exists(data + "/server/id") || io::exists(data + "/client");
    if (is_unfinished && has_run) {
        context.line("Continuing the restore that is in progress");
        return false;
    }
    if (has_run || (!is_unfinished && io::exists(files.authority()))) {
        return failure(
            "this machine already belongs to a cluster, whose data is in {}. Restore on a new "
            "machine, or first delete that data with `nomad-lite uninstall -purge`",
            data
        );
    }
    if (found.is_user_managed) {
        return failure(
            "{} contains a custom configuration, which a restore does not overwrite: move it "
            "elsewhere, and run this command again",
            machine.at(install::kConfigDirectory)
        );
    }
    NL_TRY(const std::string key, read_text(context, context.text("key")));
    if (!strings::trim(key).starts_with("recovery-")) {
        return failure(
            "the -key file does not contain a recovery key, as printed by `cluster backup -key`"
        );
    }
    NL_TRY(const RestoreSource source, open_restore_source(context));
    agent::BackupArchive archive(*source.store, std::string(strings::trim(key)), "");
    NL_TRY(const std::string id, choose_cluster_backup(context, archive));
    NL_TRY(agent::BackupManifest manifest, archive.manifest(id));
    // The backup may have been copied to another kind of store.
    if (source.directory.empty() || manifest.store_volume.empty()) {
        manifest.store_volume = source.directory.empty() ? "" : "store";
    }
    NL_TRY_VOID(check_restore_store(context, found.others, manifest.store_volume));
    wanted.region = manifest.region;
    wanted.certificate_ttl = wanted.certificate_ttl.value_or(manifest.certificate_ttl);
    NL_TRY(const std::string config, install::first_config_text(machine, wanted, found.others));
    const std::string store_config = store_volume_config(found, manifest, source.directory);

    NL_TRY_VOID(check_original_is_gone(context, *source.wal_store, strings::trim(key)));
    context.line("Downloading the backup {}", id);
    NL_TRY_VOID(machine.create_directory(install::kInstalledData, 0711));
    NL_TRY(
        const StringMap lost,
        restore_layers(machine, *source.store, archive, manifest.region, manifest.layers)
    );
    for (const auto& [layer, error] : lost) {
        context.ui().warn("An image was not restored, so deploy it again: " + error);
    }
    const std::string snapshot = data + agent::kRestoreSnapshotFile;
    NL_TRY_VOID(download_object(archive, agent::BackupArchive::state_object(id), snapshot));
    NL_TRY_VOID(io::write_file_atomic(snapshot + ".key", manifest.snapshot_key + "\n"));
    NL_TRY_VOID(io::write_file_atomic(data + agent::kRestoreManifestFile, wire::to_json(manifest)));
    NL_TRY_VOID(machine.create_directory(install::kInstalledClusterFiles));
    NL_TRY_VOID(agent::write_ca_files(files, manifest.authority));
    if (found.has_generated_file) {
        NL_TRY(const Bytes before, io::read_file(machine.at(install::kFirstConfig)));
        NL_TRY_VOID(machine.put(install::kFirstConfig + std::string(".before"), before, 0600));
    }
    NL_TRY_VOID(machine.put(install::kFirstConfig, config + store_config));
    return true;
}

}  // namespace nl::cli
