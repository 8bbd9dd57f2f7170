#pragma once
// The cluster's output store (model/runs/output.h). Its configuration and credentials are in an
// encrypted variable, and servers sign each request that a node sends to it.

#include "api/context.h"
#include "base/error.h"
#include "crypto/aws_signature.h"
#include "protocol/output_calls.h"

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
    /// An optional key prefix in the bucket, without a trailing slash.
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

/// Returns the bucket of an S3 store, with its credentials.
crypto::AwsBucket bucket_of(const OutputStoreConfig& store);

/// Returns the store configuration. By default, nodes store outputs locally. Errors: Unavailable if
/// this server cannot decrypt it.
Result<OutputStoreConfig> output_store(const Context& context);

/// Creates a temporary grant to read under `prefix`, which has the form "NAMESPACE/JOB/".
protocol::OutputGrant grant_outputs(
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
