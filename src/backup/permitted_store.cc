#include "backup/permitted_store.h"

#include "agent/images/layer_store.h"

namespace nl::backup {
namespace {

Result<std::unique_ptr<drivers::OutputStore>> open_under_prefix(
    const model::BackupPermit& permit,
    std::string (*spell)(std::string_view),
    std::function<bool()> given_up,
    Duration retry_for,
    io::S3OnWait on_wait
) {
    if (!permit.store_path.empty()) {
        return drivers::open_output_directory(permit.store_path, std::move(given_up));
    }
    StringMap bucket = permit.bucket;
    StringMap credentials = permit.environment;
    api::OutputStoreConfig config;
    config.kind = "s3";
    config.endpoint = bucket["endpoint"];
    config.bucket = bucket["bucket"];
    config.region = bucket["region"];
    config.prefix = spell(bucket["prefix"]);
    config.addressing = bucket["addressing"];
    config.access_key_id = credentials["AWS_ACCESS_KEY_ID"];
    config.secret_access_key = credentials["AWS_SECRET_ACCESS_KEY"];
    config.session_token = credentials["AWS_SESSION_TOKEN"];
    return agent::open_s3_store(config, std::move(given_up), retry_for, std::move(on_wait));
}

}  // namespace

Result<std::unique_ptr<drivers::OutputStore>> open_permitted_store(
    const model::BackupPermit& permit,
    std::function<bool()> given_up,
    Duration retry_for,
    io::S3OnWait on_wait
) {
    return open_under_prefix(
        permit, api::normalized_store_prefix, std::move(given_up), retry_for, std::move(on_wait)
    );
}

Result<std::unique_ptr<drivers::OutputStore>> open_store_of_restic(
    const model::BackupPermit& permit, std::function<bool()> given_up, io::S3OnWait on_wait
) {
    return open_under_prefix(
        permit, api::restic_store_prefix, std::move(given_up), io::kS3RetryFor, std::move(on_wait)
    );
}

std::string repository_directory(const model::BackupPermit& permit) {
    const std::string& wal = permit.wal_directory;
    return "_backups" + wal.substr(std::min(wal.find('/'), wal.size()));
}

}  // namespace nl::backup
