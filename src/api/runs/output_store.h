#pragma once
// The cluster's output store (model/runs/output.h). Its configuration and credentials are in an
// encrypted variable, and servers sign each request that a node sends to it.

#include "api/context.h"
#include "base/error.h"
#include "crypto/aws_signature.h"
#include "protocol/output_calls.h"

#include <optional>
#include <string>
#include <string_view>

namespace nl::api {

/// The location of the configuration variable. Users can write under "nomad/" only to job paths.
inline constexpr std::string_view kStoreNamespace = "default";
inline constexpr std::string_view kStorePath = "nomad/store";

struct OutputStoreConfig {
    /// The type of output store: "nodes", "volume" or "s3".
    std::string kind;
    /// Name of the host volume that all nodes mount.
    std::string volume;
    std::string endpoint;
    std::string bucket;
    std::string region;
    /// An optional key prefix in the bucket. It is a normalized_store_prefix(), unless an earlier
    /// release has written objects under another spelling.
    std::string prefix;
    std::string access_key_id;
    std::string secret_access_key;
    /// The key that signs grants.
    std::string grant_key;
    /// The token of temporary credentials, if any.
    std::string session_token{};
    /// "virtual" if the bucket is part of the host name; "path" or empty if it is part of the path.
    std::string addressing{};
    /// True if scheduled backups get weekly restore tests by default.
    bool tests_restores{};
};

/// The result of a test of a store's settings.
struct StoreTest {
    /// What does not work, as in "cannot write an object: …"; empty if the test has passed.
    std::string problem{};
    /// These are complete sentences about a store that works: what may soon keep it from working,
    /// and what the operator may well have intended.
    std::string warning{};
    std::string note{};
    /// The spelling of the prefix to use; empty if the store did not show which it is.
    std::optional<std::string> prefix{};
};

/// Returns the prefix without leading, trailing and repeated slashes. Some stores drop those from
/// the names of objects, but not from the prefix of a listing.
std::string normalized_store_prefix(std::string_view prefix);
/// Returns the prefix under which restic stores its files, which keeps one leading slash.
std::string restic_store_prefix(std::string_view prefix);

/// Returns the bucket of an S3 store, with its credentials.
crypto::AwsBucket bucket_of(const OutputStoreConfig& store);

/// Returns the store configuration. By default, nodes store outputs locally. Errors: Unavailable if
/// this server cannot decrypt it.
Result<OutputStoreConfig> output_store(const Context& context);
/// Returns the configuration that the items of its variable describe.
OutputStoreConfig output_store_of(const StringMap& items);

/// Creates a temporary grant to read under `prefix`, which has the form "NAMESPACE/JOB/".
protocol::OutputGrant grant_outputs(
    const OutputStoreConfig& store, std::string prefix, WallTime now
);

/// Like grant_outputs(), but the node may also delete under the prefix.
protocol::OutputGrant grant_output_removal(
    const OutputStoreConfig& store, std::string prefix, WallTime now
);

/// Authorizes a node's request to the store. Errors: PermissionDenied.
Result<protocol::OutputPermit> permit_output(
    const OutputStoreConfig& store,
    const protocol::OutputAccess& access,
    const Uuid& node,
    const Context& context
);

}  // namespace nl::api
