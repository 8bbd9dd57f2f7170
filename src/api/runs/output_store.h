#pragma once
// The cluster's store for outputs (model/runs/output.h): what it is stands with its key in an
// encrypted variable, and servers sign each request that a node sends there.

#include "api/context.h"
#include "base/error.h"
#include "protocol/output_calls.h"

#include <string>
#include <string_view>

namespace nl::api {

/// Where the variable lies. No other route writes below "nomad/" but for jobs.
inline constexpr std::string_view kStoreNamespace = "default";
inline constexpr std::string_view kStorePath = "nomad/store";

struct OutputStoreConfig {
    /// "nodes", "volume" or "s3".
    std::string kind;
    /// Name of the host volume that all nodes mount.
    std::string volume;
    std::string endpoint;
    std::string bucket;
    std::string region;
    /// Folder in the bucket, without a slash at its end; may be "".
    std::string prefix;
    std::string access_key_id;
    std::string secret_access_key;
    /// Grants are signed with it.
    std::string grant_key;
};

/// Where nobody has defined another, nodes keep outputs themselves. Errors: Unavailable (this
/// server can't read its key).
Result<OutputStoreConfig> output_store(const Context& context);

/// The right to read below "NAMESPACE/JOB/" for some minutes.
protocol::OutputGrant grant_outputs(
    const OutputStoreConfig& store, std::string prefix, WallTime now
);

/// What a node may have. Errors: PermissionDenied.
Result<protocol::OutputPermit> permit_output(
    const OutputStoreConfig& store,
    const protocol::OutputAccess& access,
    const Uuid& node,
    const Context& context
);

}  // namespace nl::api
