#pragma once
// The part of an allocation's status that its node reports. Used in the node protocol and in the
// command that stores it.

#include "base/codec.h"
#include "base/uuid.h"
#include "model/allocation/allocation.h"
#include "model/allocation/task_state.h"

#include <cstdint>
#include <string>

namespace nl::model {

/// A node's status report for one allocation. It replaces the node's previous report.
struct AllocStatus {
    Uuid alloc_id{};
    AllocClientStatus client_status{};
    std::string client_description{};
    Map<TaskState> task_states{};
    /// The health and its timestamp, if the node determines it for a deployment.
    Box<AllocDeploymentStatus> deployment_status{};
    Box<AllocNetworkStatus> network_status{};
    /// The modification time by the node's clock, in nanoseconds since the Unix epoch. If 0, the
    /// command's time is used.
    std::int64_t modify_time{};
    /// The output values for later workflow steps, set once the tasks have exited.
    ValueMap values{};
    /// The allocation's rollout state, with only the fields that the node sets. Null unless a task
    /// uses change_mode "rollout".
    Box<AllocRollout> rollout{};
    /// The newest generation of the instance's sticky disk that the servers have told the node of.
    /// After a snapshot restore, it may be higher than the one that they know.
    std::uint64_t disk_generation{};
    /// Set from the close of the allocation's sequence until the node learns that it is stored.
    Box<SequenceReport> sequence{};

    NL_FIELDS(
        AllocStatus,
        (1, alloc_id),
        (2, client_status),
        (3, client_description),
        (4, task_states),
        (5, deployment_status),
        (6, network_status),
        (7, modify_time),
        (8, values),
        (9, rollout),
        (10, disk_generation),
        (11, sequence)
    )
};

}  // namespace nl::model
