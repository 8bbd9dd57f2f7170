#pragma once
// Proves that an S3 store can hold backups.

#include "api/runs/output_store.h"

namespace nl::agent {

/// The test's objects are named like those of a restic repository, so that a bucket's policy treats
/// them alike. No namespace begins with an underscore.
inline constexpr const char* kTestLocksDirectory = "_backups/_test/locks/";

/// Does to a test object all that backups do, and compares the clocks. If `is_new`, the prefix is
/// normalized first, unless the bucket has objects under its spelling. Blocks for at most about 15
/// seconds.
api::StoreTest check_s3_store(const api::OutputStoreConfig& config, bool is_new);

}  // namespace nl::agent
