#pragma once
// What registered jobs ask of a node that its configuration may have to allow. Only the node can
// compare that with its settings and its machine (agent/config/refusals.h).

#include "base/codec.h"
#include "model/job/job.h"
#include "model/node.h"

#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace nl::api {

/// The kinds of needs. A container's kind is followed by its driver, as in "device docker".
namespace need {
inline constexpr std::string_view kDevice = "device";
inline constexpr std::string_view kSecurityOption = "security_opt";
inline constexpr std::string_view kPrivileged = "privileged";
inline constexpr std::string_view kCapability = "capability";
inline constexpr std::string_view kHostPath = "host_path";
/// The value is an artifact's source, reduced to "ssh", "s3", "gcs" or "aws_profile".
inline constexpr std::string_view kCredentials = "credentials";
inline constexpr std::string_view kConfigFiles = "config_files";
/// A job that no management token registered mounts the store. The value is the volume.
inline constexpr std::string_view kStore = "store";
/// A service claims the static volume that the value names.
inline constexpr std::string_view kStaticVolume = "static_volume";
/// A service's canaries would write the claimed volume that the value names.
inline constexpr std::string_view kCanaryVolume = "canary_volume";
/// A site with access rules has a dynamic port, which other machines can no longer call.
inline constexpr std::string_view kProtectedPort = "protected_port";
inline constexpr std::string_view kTaskApi = "task_api";
/// An isolated task without an image inherits variables. The value is one that it names, or "".
inline constexpr std::string_view kVariable = "variable";
}  // namespace need

struct StoreOwners {
    /// The host volume that is the store, or "".
    std::string volume;
    /// The accessor IDs of the management tokens.
    std::set<std::string> tokens;
};

struct JobNeeds {
    /// Maps a kind to its values, and each value to the first few jobs, as "NAMESPACE/ID".
    Map<Map<std::vector<std::string>>> kinds;
    NL_FIELDS(JobNeeds, (1, kinds))

    /// Adds the needs of those groups that could run on the node, or of all if it is null.
    void add(const model::Job& job, const model::Node* node, const StoreOwners& store);
};

/// Returns false for a job that nothing would start again: a batch job that has finished, and one
/// whose parent stands for it.
bool may_start_again(
    std::string_view parent, std::string_view type, std::string_view status, bool is_stopped
);

}  // namespace nl::api
