#include "cli/install/restore_source.h"

#include "agent/images/layer_store.h"
#include "cli/operator/operator_store.h"
#include "install/agent_files.h"
#include "io/files.h"

#include <algorithm>
#include <filesystem>
#include <set>

namespace nl::cli {
namespace {

/// Returns the ID of the newest cluster backup under the prefix, or "".
Result<std::string> newest_backup_under(
    const api::OutputStoreConfig& config, const io::S3OnWait& on_wait
) {
    // A mistake in the endpoint must show at once, so only a store that responds is waited for.
    NL_TRY(auto store, agent::open_s3_store(config, {}, io::kS3RetryBriefly));
    auto objects = store->list(agent::kClusterBackupDirectory);
    if (!objects && objects.error().http_status != 0) {
        NL_TRY(store, agent::open_s3_store(config, {}, io::kS3RetryFor, on_wait));
        objects = store->list(agent::kClusterBackupDirectory);
    }
    NL_TRY_VOID(objects);
    std::string newest;
    for (const io::S3Object& object : *objects) {
        const std::filesystem::path path(object.name);
        if (object.name.starts_with(agent::kClusterBackupDirectory) &&
            path.filename() == "manifest") {
            newest = std::max(newest, path.parent_path().filename().string());
        }
    }
    return newest;
}

/// Earlier releases used the prefix as it was typed, so backups may be under several spellings.
Result<std::string> prefix_with_backups(
    api::OutputStoreConfig config, const io::S3OnWait& on_wait
) {
    const std::string normal = api::normalized_store_prefix(config.prefix);
    const std::set<std::string> others{config.prefix, normal.empty() ? "" : "/" + normal};
    config.prefix = normal;
    const auto usual = newest_backup_under(config, on_wait);
    if (!usual && usual.error().code != ErrorCode::PermissionDenied) {
        return std::unexpected(usual.error());
    }
    std::pair best(usual.value_or(""), normal);
    for (const std::string& spelling : others) {
        config.prefix = spelling;
        // A store may reject a spelling, and a key may be limited to one.
        const std::string id =
            spelling == normal ? "" : newest_backup_under(config, on_wait).value_or("");
        best = id > best.first ? std::pair(id, spelling) : best;
    }
    if (!usual && best.first.empty()) {
        return std::unexpected(usual.error());
    }
    return best.second;
}

}  // namespace

Result<RestoreSource> open_restore_source(const Context& context) {
    const std::string given = context.text("restore");
    std::error_code ignored;
    if (std::filesystem::is_directory(given, ignored)) {
        const std::string directory = std::filesystem::canonical(given, ignored);
        return RestoreSource{
            directory,
            drivers::open_output_directory(directory, {}),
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
    const io::S3OnWait on_wait = [&context](const Error& reason) {
        context.error("{}", io::describe_store_wait(reason));
    };
    NL_TRY(config.prefix, prefix_with_backups(config, on_wait));
    NL_TRY(auto store, agent::open_s3_store(config, {}, io::kS3RetryFor, on_wait));
    config.prefix = api::restic_store_prefix(config.prefix);
    NL_TRY(auto volume_store, agent::open_s3_store(config, {}, io::kS3RetryFor, on_wait));
    config.prefix = api::normalized_store_prefix(config.prefix);
    NL_TRY(auto wal_store, agent::open_s3_store(config, {}, io::kS3RetryFor, on_wait));
    return RestoreSource{"", std::move(store), std::move(volume_store), std::move(wal_store)};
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
