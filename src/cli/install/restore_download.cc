// The first step of `install -restore`, which needs no agent.
#include "agent/backups/backup_archive.h"
#include "agent/backups/restore_files.h"
#include "agent/backups/store_check.h"
#include "agent/images/layer_store.h"
#include "agent/managed_tls/ca_files.h"
#include "api/backups/probe_name.h"
#include "backup/cluster_probe.h"
#include "base/strings.h"
#include "cli/install/restore.h"
#include "cli/operator/operator_store.h"
#include "cli/text_file.h"
#include "io/files.h"
#include "wire/json.h"

#include <algorithm>
#include <filesystem>

namespace nl::cli {
namespace {

struct RestoreSource {
    /// The absolute path of a store that is a directory; empty for S3.
    std::string directory;
    std::unique_ptr<drivers::OutputStore> store;
    /// WAL is always below the normalized prefix, unlike the backups of some earlier releases.
    std::unique_ptr<drivers::OutputStore> wal_store;
};

Result<RestoreSource> open_restore_source(const Context& context) {
    const std::string given = context.text("restore");
    std::error_code ignored;
    if (std::filesystem::is_directory(given, ignored)) {
        const std::string directory = std::filesystem::canonical(given, ignored);
        return RestoreSource{
            directory,
            drivers::open_output_directory(directory, {}),
            drivers::open_output_directory(directory, {})
        };
    }
    NL_TRY(const Value body, read_store(context, given));
    const auto field = [&](const char* name) { return Doc(body)[name].text(); };
    const auto path = [&](const char* name) {
        return field(name).substr(0, field(name).find_last_not_of('/') + 1);
    };
    if (field("Kind") != "s3") {
        return failure(
            "{} has no s3 block; for a store in a shared directory, pass that directory to "
            "-restore",
            given
        );
    }
    if (field("Bucket").empty() || field("Region").empty() || field("AccessKeyID").empty() ||
        field("SecretAccessKey").empty()) {
        return failure(
            "{} must set bucket, region, access_key_id and secret_access_key; the last two can "
            "also be in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
            given
        );
    }
    api::OutputStoreConfig config;
    config.kind = "s3";
    config.endpoint = path("Endpoint");
    config.bucket = field("Bucket");
    config.region = field("Region");
    config.prefix = path("Prefix");
    config.access_key_id = field("AccessKeyID");
    config.secret_access_key = field("SecretAccessKey");
    config.session_token = field("SessionToken");
    config.addressing = field("Addressing");
    // The first request is retried only briefly, so that a mistake in the file shows at once.
    NL_TRY(auto store, agent::open_s3_store(config, {}));
    NL_TRY(const auto present, store->list(agent::kClusterBackupDirectory));
    const auto is_backup = [](const io::S3Object& object) {
        return object.name.starts_with(agent::kClusterBackupDirectory);
    };
    if (std::ranges::none_of(present, is_backup)) {
        config.prefix = agent::normalized_store_prefix(config.prefix);
    }
    NL_TRY(store, agent::open_s3_store(config, {}, agent::kBackupTransferRetry));
    config.prefix = agent::normalized_store_prefix(path("Prefix"));
    NL_TRY(auto wal_store, agent::open_s3_store(config, {}, agent::kBackupTransferRetry));
    return RestoreSource{"", std::move(store), std::move(wal_store)};
}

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

Result<void> download_object(
    agent::BackupArchive& archive, const std::string& name, const std::string& path
) {
    NL_TRY_VOID(io::make_directories(path.substr(0, path.rfind('/'))));
    NL_TRY(const auto file, io::SpoolFile::create_for(path));
    NL_TRY_VOID(archive.read(name, [&](BytesView data) { return file->append(data); }));
    return file->commit();
}

/// Puts the layers that the cluster's image storage lacks back there, where every server finds
/// them.
Result<void> restore_layers(
    const Context& context,
    const install::Machine& machine,
    drivers::OutputStore& store,
    agent::BackupArchive& archive,
    const agent::BackupManifest& manifest
) {
    const std::string prefix = agent::layer_prefix(manifest.region);
    const std::string spool = machine.at(install::kInstalledData) + "/restore.layer";
    NL_TRY(const auto present, store.list(prefix));
    for (const std::string& layer : manifest.layers) {
        if (std::ranges::count(present, prefix + layer, &io::S3Object::name) > 0) {
            continue;
        }
        const auto downloaded =
            download_object(archive, agent::BackupArchive::layer_object(layer), spool);
        if (!downloaded && (downloaded.error().code == ErrorCode::Corruption ||
                            downloaded.error().code == ErrorCode::NotFound)) {
            // An image can be built again, so it must not prevent the recovery of the data.
            context.ui().warn(
                "An image was not restored, so deploy it again: " + downloaded.error().message
            );
            continue;
        }
        NL_TRY_VOID(downloaded);
        NL_TRY_VOID(store.put_file(prefix + layer, spool, {}, [](const io::S3Upload&) {}));
        NL_TRY_VOID(io::remove_file(spool));
    }
    return {};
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
    NL_TRY_VOID(restore_layers(context, machine, *source.store, archive, manifest));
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
