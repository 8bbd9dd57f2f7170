#pragma once
// Proves that an S3 store can hold backups.

#include "api/runs/output_store.h"

#include <string>
#include <string_view>

namespace nl::agent {

/// How long the transfers of a cluster backup or restore are retried without progress.
inline constexpr Duration kBackupTransferRetry = minutes(3);

/// Returns the prefix without leading, trailing and repeated slashes. Some stores drop those from
/// the names of objects, but not from the prefix of a listing.
std::string normalized_store_prefix(std::string_view prefix);

/// Writes, lists, reads and deletes one object. Blocks for at most about 15 seconds.
Result<void> check_s3_store(const api::OutputStoreConfig& config);

}  // namespace nl::agent
