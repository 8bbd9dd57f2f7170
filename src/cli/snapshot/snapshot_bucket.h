#pragma once
// Snapshots in an S3 store, for `operator snapshot agent` and `restore`: where they lie, and how
// they get there and back. Each lies beside its key, as in a folder.

#include "cli/context.h"
#include "crypto/aws_signature.h"

#include <cstdint>
#include <string>
#include <string_view>

namespace nl::cli {

struct SnapshotBucket {
    crypto::AwsBucket bucket;
    /// Folder of the snapshots in it.
    std::string prefix = "nomad-snapshot";
    /// "AES256" for encryption by the store, else "".
    std::string encryption{};
    /// If set, one snapshot of this name is kept and replaced.
    std::string static_name{};
};

/// Flags of Nomad's command for it.
std::vector<FlagSpec> bucket_flags();
/// Block `aws_storage` of the agent's file (or an empty one), under the flags of this command if it
/// has them, over Amazon's environment variables. Errors: InvalidArgument.
Result<SnapshotBucket> read_bucket(const Context& context, Doc block, bool has_flags);

/// Whether restore's argument lies in a store: "s3://BUCKET/NAME".
bool is_bucket_address(std::string_view text);
/// For its newest snapshot if NAME is a folder. Keys, region and endpoint come from Amazon's
/// environment variables.
Result<SnapshotBucket> bucket_of_address(const Context& context, std::string_view address);

/// Stores `file` and the key beside it under `name`, and removes the oldest beyond `retain` (0:
/// none), of those whose names begin with `begin`.
Result<void> store_snapshot(
    const Context& context,
    const SnapshotBucket& to,
    const std::string& file,
    const std::string& name,
    const std::string& begin,
    std::int64_t retain
);

/// Fetches the newest snapshot (or the one called static_name) with its key into a folder. Its
/// path. Errors: NotFound, and what the store says.
Result<std::string> fetch_snapshot(
    const Context& context, const SnapshotBucket& from, const std::string& folder
);

/// A folder in the system's place for them that its owner alone may read, removed with all in it.
class PrivateFolder {
public:
    static Result<PrivateFolder> make();
    PrivateFolder(PrivateFolder&& other) noexcept : path_(std::exchange(other.path_, {})) {}
    PrivateFolder(const PrivateFolder&) = delete;
    PrivateFolder& operator=(const PrivateFolder&) = delete;
    ~PrivateFolder();
    const std::string& path() const { return path_; }

private:
    explicit PrivateFolder(std::string path) : path_(std::move(path)) {}
    std::string path_;
};

/// `operator snapshot restore` of what lies in a store: fetched first, then restored as a file.
Result<int> restore_from_bucket(Context& context);

}  // namespace nl::cli
