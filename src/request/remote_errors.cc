#include "request/remote_errors.h"

#include <algorithm>
#include <array>

namespace nl::request {
namespace {

struct RemoteReason {
    ErrorReason reason;
    /// Clients and other releases depend on the names.
    std::string_view name;
    /// What Nomad writes, or a message that has lost its reason on the way, as in a stream.
    std::string_view words;
};

/// The first row that matches a message wins, so vague words come last.
constexpr auto kRemoteReasons = std::to_array<RemoteReason>({
    {ErrorReason::NoLeader, "no-leader", "No cluster leader"},
    {ErrorReason::UnknownRegion, "unknown-region", "No path to region"},
    {ErrorReason::AclDisabled, "acl-disabled", "ACL support disabled"},
    {ErrorReason::JobIndexConflict, "job-index-conflict", "Enforcing job modify index"},
    {ErrorReason::JobMissing, "job-missing", "Job must be specified"},
    {ErrorReason::VariableLocked, "variable-locked", "attempting to modify locked variable"},
    {ErrorReason::ClonedNode, "cloned-node", "this machine is a copy of a running node"},
    {ErrorReason::NoBackupStore, "no-backup-store", "no backup store"},
    {ErrorReason::OutputsUnreachable,
     "outputs-unreachable",
     "the job's outputs are on unreachable nodes"},
    {ErrorReason::RestartContinues, "restart-continues", "the restart goes on"},
    {ErrorReason::LogsDeleted, "logs-deleted", "its logs were deleted to free disk space"},
    {ErrorReason::UnknownAllocation, "unknown-allocation", "Unknown allocation"},
    {ErrorReason::NodeNotConnected, "node-not-connected", "is not connected"},
    {ErrorReason::NodeNotConnected, "node-not-connected", "the connection to node"},
    {ErrorReason::NoSuchFile, "no-such-file", "no such file or directory"},
    {ErrorReason::NotADirectory, "not-a-directory", ": Not a directory"},
    {ErrorReason::SiteNotPublished, "site-not-published", "no service is published"},
    {ErrorReason::MalformedId, "malformed-id", "UUID"},
    {ErrorReason::Unsupported, "unsupported", "does not support"},
});

}  // namespace

std::string reason_name(ErrorReason reason) {
    const auto* const row = std::ranges::find(kRemoteReasons, reason, &RemoteReason::reason);
    return row == kRemoteReasons.end() ? "" : std::string(row->name);
}

ErrorReason received_reason(std::string_view name, std::string_view message) {
    const auto* row = std::ranges::find(kRemoteReasons, name, &RemoteReason::name);
    if (row == kRemoteReasons.end()) {
        row = std::ranges::find_if(kRemoteReasons, [&](const RemoteReason& one) {
            return message.contains(one.words);
        });
    }
    return row == kRemoteReasons.end() ? ErrorReason::None : row->reason;
}

Error received_error(ErrorCode code, std::string message, std::string_view name) {
    const ErrorReason reason = received_reason(name, message);
    return {.code = code, .message = std::move(message), .reason = reason};
}

}  // namespace nl::request
