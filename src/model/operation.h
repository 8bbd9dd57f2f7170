#pragma once
// A move, restore or removal that the leader executes (server/operations). Times are nanoseconds
// since the Unix epoch, or 0 if unset.

#include "model/host_volume.h"
#include "model/volume_backup.h"

#include <string>
#include <string_view>
#include <vector>

namespace nl::model {

// Values of Operation::type.
inline constexpr std::string_view kMoveOperation = "move";
inline constexpr std::string_view kRestoreOperation = "restore";
inline constexpr std::string_view kRemoveOperation = "remove";

/// Values of Operation::status and OperationVolume::status.
namespace operation_status {
inline constexpr std::string_view kPending = "pending";
inline constexpr std::string_view kRunning = "running";
inline constexpr std::string_view kComplete = "complete";
inline constexpr std::string_view kCancelled = "cancelled";
inline constexpr std::string_view kFailed = "failed";
}  // namespace operation_status

/// Values of Operation::phase. A removal also goes through the phases of its moves or restores.
namespace operation_phase {
// A move.
inline constexpr std::string_view kStarting = "starting";
inline constexpr std::string_view kCopying = "copying";
inline constexpr std::string_view kCopied = "copied";
inline constexpr std::string_view kVerifying = "verifying";
inline constexpr std::string_view kVerified = "verified";
inline constexpr std::string_view kActivating = "activating";
inline constexpr std::string_view kSwitched = "switched";
// A restore.
inline constexpr std::string_view kChecking = "checking";
inline constexpr std::string_view kPreparing = "preparing";
inline constexpr std::string_view kRestoring = "restoring";
// A removal.
inline constexpr std::string_view kEvacuating = "evacuating";
inline constexpr std::string_view kDraining = "draining";
inline constexpr std::string_view kRemovingVote = "removing-vote";
inline constexpr std::string_view kRotatingCa = "rotating-ca";
inline constexpr std::string_view kRevoking = "revoking";
}  // namespace operation_phase

struct OperationVolume {
    /// The volume's record before the operation changed it.
    HostVolume original{};
    std::string status{operation_status::kPending};
    /// For a restore: a backup was found, or every backup has found the volume empty.
    bool has_backup{};
    bool was_empty{};
    /// The backup to restore, if it is not the one that Operation::source selects.
    std::string backup_id{};

    NL_FIELDS(
        OperationVolume, (1, original), (2, status), (3, has_backup), (4, was_empty), (5, backup_id)
    )
};

struct OperationMessage {
    /// Counts from 1, so that a client can tell which messages it has shown.
    std::int64_t number{};
    std::string text{};
    bool warning{};
    /// A finished job whose output belongs to the message.
    std::string namespace_{};
    std::string job_id{};

    NL_FIELDS(OperationMessage, (1, number), (2, text), (3, warning), (4, namespace_), (5, job_id))
};

struct Operation {
    std::string id{};
    std::string type{};
    std::string status{operation_status::kRunning};
    std::string phase{};
    /// Increases with every change. A write that is based on an older revision is rejected.
    std::int64_t revision{};
    std::int64_t create_time{};
    std::int64_t modify_time{};

    std::vector<OperationVolume> volumes{};
    /// The node that receives the volumes, if any.
    std::string target_id{};
    std::string target_name{};

    /// For a move that a client advances by repeating its request: the phase in which it pauses,
    /// and whether that client has yet to learn the result.
    std::string until{};
    bool awaits_client{};

    /// For a restore: the fields that select the backup.
    BackupOrder source{};
    /// Restores the last backups that the state knows, instead of the newest ones in the store.
    bool recorded_backups{};
    /// A volume without a backup causes only a warning.
    bool skip_missing{};

    /// For a removal: the machine. Either ID is empty if it does not have that role.
    std::string machine_name{};
    std::string node_id{};
    std::string server_id{};
    /// The node is up, so it is drained, and its volumes are moved instead of restored.
    bool drain{};
    Duration drain_deadline{};
    /// The node's volumes are left behind.
    bool force{};
    /// The accessor IDs of the server's own tokens.
    std::vector<std::string> token_accessors{};
    bool rotation_started{};

    /// The backup job that the operation runs, or the job that a move waits for.
    std::string job_id{};
    std::int64_t copied_bytes{};
    std::vector<OperationMessage> messages{};
    bool cancel_requested{};
    /// Why the operation has failed, or is being rolled back.
    std::string error{};
    /// Why the operation makes no progress, and since when.
    std::string problem{};
    std::int64_t problem_time{};

    NL_FIELDS(
        Operation,
        (1, id),
        (2, type),
        (3, status),
        (4, phase),
        (5, revision),
        (6, create_time),
        (7, modify_time),
        (8, volumes),
        (9, target_id),
        (10, target_name),
        (11, until),
        (12, awaits_client),
        (13, source),
        (14, recorded_backups),
        (15, skip_missing),
        (16, machine_name),
        (17, node_id),
        (18, server_id),
        (19, drain),
        (20, drain_deadline),
        (21, force),
        (22, token_accessors),
        (23, rotation_started),
        (24, job_id),
        (25, copied_bytes),
        (26, messages),
        (27, cancel_requested),
        (28, error),
        (29, problem),
        (30, problem_time)
    )
};

}  // namespace nl::model
