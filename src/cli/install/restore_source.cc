#include "cli/install/restore_source.h"

#include "agent/backups/store_check.h"
#include "agent/images/layer_store.h"
#include "cli/operator/operator_store.h"
#include "install/agent_files.h"
#include "io/files.h"

#include <algorithm>
#include <filesystem>

namespace nl::cli {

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
    NL_TRY(auto volume_store, agent::open_s3_store(config, {}, agent::kBackupTransferRetry));
    return RestoreSource{"", std::move(store), std::move(volume_store)};
}

Result<void> download_object(
    agent::BackupArchive& archive, const std::string& name, const std::string& path
) {
    NL_TRY_VOID(io::make_directories(path.substr(0, path.rfind('/'))));
    NL_TRY(const auto file, io::SpoolFile::create_for(path));
    NL_TRY_VOID(archive.read(name, [&](BytesView data) { return file->append(data); }));
    return file->commit();
}

Result<StringMap> restore_layers(
    const install::Machine& machine,
    drivers::OutputStore& store,
    agent::BackupArchive& archive,
    const std::string& region,
    const std::vector<std::string>& layers
) {
    const std::string prefix = agent::layer_prefix(region);
    const std::string spool = machine.at(install::kInstalledData) + "/restore.layer";
    NL_TRY(const auto present, store.list(prefix));
    StringMap lost;
    for (const std::string& layer : layers) {
        if (std::ranges::count(present, prefix + layer, &io::S3Object::name) > 0) {
            continue;
        }
        const auto downloaded =
            download_object(archive, agent::BackupArchive::layer_object(layer), spool);
        if (!downloaded && (downloaded.error().code == ErrorCode::Corruption ||
                            downloaded.error().code == ErrorCode::NotFound)) {
            // An image can be built again, so it must not prevent the recovery of the data.
            lost[layer] = downloaded.error().message;
            continue;
        }
        NL_TRY_VOID(downloaded);
        NL_TRY_VOID(store.put_file(prefix + layer, spool, {}, [](const io::S3Upload&) {}));
        NL_TRY_VOID(io::remove_file(spool));
    }
    return lost;
}

}  // namespace nl::cli
