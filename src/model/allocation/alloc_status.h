#pragma once
// What only the node knows of an allocation: it travels from the node to the servers, and in the
// command that takes it into the state.

#include "base/codec.h"
#include "base/uuid.h"
#include "model/allocation/allocation.h"
#include "model/allocation/task_state.h"

#include <cstdint>
#include <string>

namespace nl::model {

/// Replaces what the node said of the allocation before.
struct AllocStatus {
    Uuid alloc_id{};
    AllocClientStatus client_status{};
    std::string client_description{};
    Map<TaskState> task_states{};
    /// Health and its time, when the node judges it for a deployment.
    Box<AllocDeploymentStatus> deployment_status{};
    Box<AllocNetworkStatus> network_status{};
    /// The node's clock, nanoseconds since the Unix epoch; 0: the command's time.
    std::int64_t modify_time{};
    /// What its tasks gave to later steps of their workflow, once they have ended.
    ValueMap values{};
    /// Null unless files of its tasks are taken in turn. Only what the node says.
    Box<AllocRollout> rollout{};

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
        (9, rollout)
    )
};

}  // namespace nl::model
