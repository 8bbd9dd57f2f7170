#include "backup/permitted_store.h"

#include "agent/backups/store_check.h"
#include "agent/images/layer_store.h"

namespace nl::backup {

Result<std::unique_ptr<drivers::OutputStore>> open_permitted_store(
    const model::BackupPermit& permit, std::function<bool()> given_up, Duration retry_for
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
    config.prefix = agent::normalized_store_prefix(bucket["prefix"]);
    config.addressing = bucket["addressing"];
    config.access_key_id = credentials["AWS_ACCESS_KEY_ID"];
    config.secret_access_key = credentials["AWS_SECRET_ACCESS_KEY"];
    config.session_token = credentials["AWS_SESSION_TOKEN"];
    return agent::open_s3_store(config, std::move(given_up), retry_for);
}

}  // namespace nl::backup
