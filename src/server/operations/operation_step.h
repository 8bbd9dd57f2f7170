#pragma once
// The effects that an operation requests, one at a time. Each one may be repeated, because a new
// leader does not know whether the last one took place. The result is Result<Bytes>. The errors
// InvalidArgument, FailedPrecondition and AlreadyExists are permanent, and all others are retried.

#include "model/operation.h"
#include "protocol/node_calls.h"
#include "state/command.h"

#include <string>
#include <variant>

namespace nl::server {

namespace step {

/// Nothing is to be done for this long.
struct Wait {
    Duration duration;
};
/// Stores the operation with OperationList::update().
struct Store {
    model::Operation operation;
};
struct Propose {
    state::Command command;
};
/// The result is the node's only response item.
struct CallNode {
    Uuid node;
    protocol::CallRequest request;
};
/// Moves the backup schedule that the volume has on `from_node_id`, if any, to its own node.
struct MoveSchedule {
    model::HostVolume volume;
    std::string from_node_id;
};
/// Corrects the record of a volume that node_of_moved_volume() has found.
struct RecordLocation {
    model::HostVolume volume;
    Uuid node;
};
/// The result is an encoded KnownBackups.
struct ReadBackups {
    model::HostVolume volume;
};
struct StartBackupJob {
    std::string namespace_;
    std::string job_id;
    model::BackupOrder order;
};
/// Succeeds once the server is not the leader, if the others have a quorum without it.
struct ReleaseServer {
    std::string id;
};
/// Bars a node or a server from the cluster.
struct Revoke {
    std::string id;
};
/// The result is the number of remaining servers in decimal.
struct RemoveVote {
    std::string id;
};
/// Fails permanently if the cluster has no CA that can be rotated.
struct RotateCa {};

}  // namespace step

using OperationStep = std::variant<
    step::Wait,
    step::Store,
    step::Propose,
    step::CallNode,
    step::MoveSchedule,
    step::RecordLocation,
    step::ReadBackups,
    step::StartBackupJob,
    step::ReleaseServer,
    step::Revoke,
    step::RemoveVote,
    step::RotateCa>;

/// What the servers have recorded about a volume's backups.
struct KnownBackups {
    /// The cluster has a store and a backup key.
    bool has_store{};
    /// The volume's last successful backup, and its newest one when the store was last listed.
    std::string recorded_id{};
    std::string listed_id{};
    /// The last backup found the volume empty.
    bool was_empty{};

    NL_FIELDS(KnownBackups, (1, has_store), (2, recorded_id), (3, listed_id), (4, was_empty))
};

}  // namespace nl::server
