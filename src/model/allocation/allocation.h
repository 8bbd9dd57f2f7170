#pragma once
// An allocation: a group of a job placed on a node.
// Field names follow Nomad's JSON (docs: Nomad API, version 2.0); see base/fields.h for what is
// made from the lists. A field named *_time or *_at of integer type holds nanoseconds since the
// Unix epoch unless said otherwise; absent text is "". Plain values, no behaviour.

#include "base/codec.h"
#include "model/allocation/alloc_metric.h"
#include "model/allocation/replacement.h"
#include "model/allocation/rollout.h"
#include "model/allocation/task_state.h"
#include "model/enums.h"
#include "model/job/job.h"
#include "model/job/resources.h"
#include "model/job/task.h"
#include "model/runs/item_sequence.h"

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace nl::model {

/// The cores of an item of `job submit -here`, which it owns only among such items
/// (docs/adr/0285-sharing-a-machine.md).
struct ItemCores {
    std::vector<std::int64_t> cores{};
    /// What it takes of all of them together.
    std::int64_t millicores{};
    /// The same in MHz. Quotas and fair shares count it, but the node's capacity does not.
    std::int64_t cpu_shares{};
    /// Its weight in the kernel, where all other tasks together have 1024.
    std::int64_t weight{};

    NL_FIELDS(ItemCores, (1, cores), (2, millicores), (3, cpu_shares), (4, weight))
};

struct AllocatedCpuResources {
    std::int64_t cpu_shares{};
    std::vector<std::int64_t> reserved_cores{};
    /// If it is set, the other fields are empty. Requires feature level 12.
    Box<ItemCores> item_cores{};

    NL_FIELDS(AllocatedCpuResources, (1, cpu_shares), (2, reserved_cores), (3, item_cores))
};

struct AllocatedMemoryResources {
    std::int64_t memory_mb{};
    std::int64_t memory_max_mb{};

    NL_FIELDS(AllocatedMemoryResources, (1, memory_mb), (2, memory_max_mb))
};

struct AllocatedDeviceResource {
    std::string vendor{};
    std::string type{};
    std::string name{};
    std::vector<std::string> device_ids{};

    NL_FIELDS(AllocatedDeviceResource, (1, vendor), (2, type), (3, name), (4, device_ids))
};

struct AllocatedTaskResources {
    Box<AllocatedCpuResources> cpu{};
    Box<AllocatedMemoryResources> memory{};
    std::vector<NetworkResource> networks{};
    std::vector<AllocatedDeviceResource> devices{};

    NL_FIELDS(AllocatedTaskResources, (1, cpu), (2, memory), (3, networks), (4, devices))
};

struct AllocatedPortMapping {
    std::string label{};
    std::int64_t value{};
    std::int64_t to{};
    std::string host_ip{};
    bool ignore_collision{};

    NL_FIELDS(
        AllocatedPortMapping, (1, label), (2, value), (3, to), (4, host_ip), (5, ignore_collision)
    )
};

struct AllocatedSharedResources {
    std::vector<NetworkResource> networks{};
    std::int64_t disk_mb{};
    std::vector<AllocatedPortMapping> ports{};

    NL_FIELDS(AllocatedSharedResources, (1, networks), (2, disk_mb), (3, ports))
};

struct AllocatedResources {
    Map<AllocatedTaskResources> tasks{};
    Map<TaskLifecycleConfig> task_lifecycles{};
    Box<AllocatedSharedResources> shared{};

    NL_FIELDS(AllocatedResources, (1, tasks), (2, task_lifecycles), (3, shared))
};

struct DesiredTransition {
    std::optional<bool> migrate{};
    std::optional<bool> reschedule{};
    std::optional<bool> force_reschedule{};
    std::optional<bool> no_shutdown_delay{};
    std::optional<bool> migrate_disable_placement{};
    /// The instance does not wait for this allocation's sticky disk. Requires feature level 10.
    std::optional<bool> abandon_disk{};

    NL_FIELDS(
        DesiredTransition,
        (1, migrate),
        (2, reschedule),
        (3, force_reschedule),
        (4, no_shutdown_delay),
        (5, migrate_disable_placement),
        (6, abandon_disk)
    )
};

struct AllocState {
    std::int64_t field{};
    std::string value{};
    WallTime time{};

    NL_FIELDS(AllocState, (1, field), (2, value), (3, time))
};

struct AllocDeploymentStatus {
    std::optional<bool> healthy{};
    WallTime timestamp{};
    bool canary{};
    Index modify_index{};

    NL_FIELDS(AllocDeploymentStatus, (1, healthy), (2, timestamp), (3, canary), (4, modify_index))
};

struct RescheduleEvent {
    std::int64_t reschedule_time{};
    Uuid prev_alloc_id{};
    Uuid prev_node_id{};
    Duration delay{};

    NL_FIELDS(
        RescheduleEvent, (1, reschedule_time), (2, prev_alloc_id), (3, prev_node_id), (4, delay)
    )
};

struct RescheduleTracker {
    std::vector<RescheduleEvent> events{};
    std::string last_reschedule{};

    NL_FIELDS(RescheduleTracker, (1, events), (2, last_reschedule))
};

struct AllocNetworkStatus {
    std::string interface_name{};
    std::string address{};
    std::string address_ipv6{};
    Box<DNSConfig> dns{};
    /// The allocation's address on the private network, if it has one.
    std::string private_address{};

    NL_FIELDS(
        AllocNetworkStatus,
        (1, interface_name),
        (2, address),
        (3, address_ipv6),
        (4, dns),
        (5, private_address)
    )
};

/// Says of a complete allocation that it was ended because it took longer than its group's
/// max_run_duration.
inline constexpr std::string_view kOutOfTime = "allocation exceeded max_run_duration";

struct Allocation {
    Uuid id{};
    std::string namespace_{};
    Uuid eval_id{};
    std::string name{};
    Uuid node_id{};
    std::string node_name{};
    std::string job_id{};
    std::shared_ptr<const Job> job{};
    std::string task_group{};
    Box<Resources> resources{};
    Box<Resources> shared_resources{};
    Map<Resources> task_resources{};
    Box<AllocatedResources> allocated_resources{};
    Box<AllocMetric> metrics{};
    AllocDesiredStatus desired_status{};
    std::string desired_description{};
    Box<DesiredTransition> desired_transition{};
    AllocClientStatus client_status{};
    std::string client_description{};
    Map<TaskState> task_states{};
    std::vector<AllocState> alloc_states{};
    Uuid previous_allocation{};
    Uuid next_allocation{};
    Uuid deployment_id{};
    Box<AllocDeploymentStatus> deployment_status{};
    Box<RescheduleTracker> reschedule_tracker{};
    Box<AllocNetworkStatus> network_status{};
    Uuid followup_eval_id{};
    std::vector<Uuid> preempted_allocations{};
    Uuid preempted_by_allocation{};
    std::string signing_key_id{};
    Index create_index{};
    Index modify_index{};
    Index alloc_modify_index{};
    std::int64_t create_time{};
    std::int64_t modify_time{};
    /// Of a workflow's step, on its node: what the steps before it gave, by step and name, and what
    /// this copy works on.
    ValueMap run_values{};
    Value run_item{};
    /// Null unless files of its tasks are taken in turn.
    Box<AllocRollout> rollout{};
    /// Steps whose results are those of an earlier run, with that run's name among kept outputs
    /// (output_run_is).
    StringMap run_outputs{};
    /// Of a gang's member, on its node: the variables that hold its rank and its peers' addresses.
    StringMap gang_env{};
    /// Null unless a successor was requested that starts first.
    Box<AllocReplacement> replacement{};
    /// Of an item of `job submit -here`, on its node: the number of its earlier attempts.
    std::int64_t item_restarts{};
    /// Null unless it runs a sequence of items that has not closed.
    Box<ItemSequence> sequence{};

    NL_FIELDS(
        Allocation,
        (1, id),
        (2, namespace_),
        (3, eval_id),
        (4, name),
        (5, node_id),
        (6, node_name),
        (7, job_id),
        (8, job),
        (9, task_group),
        (10, resources),
        (11, shared_resources),
        (12, task_resources),
        (13, allocated_resources),
        (14, metrics),
        (15, desired_status),
        (16, desired_description),
        (17, desired_transition),
        (18, client_status),
        (19, client_description),
        (20, task_states),
        (21, alloc_states),
        (22, previous_allocation),
        (23, next_allocation),
        (24, deployment_id),
        (25, deployment_status),
        (26, reschedule_tracker),
        (27, network_status),
        (28, followup_eval_id),
        (29, preempted_allocations),
        (30, preempted_by_allocation),
        (31, signing_key_id),
        (32, create_index),
        (33, modify_index),
        (34, alloc_modify_index),
        (35, create_time),
        (36, modify_time),
        (37, run_values),
        (38, run_item),
        (39, rollout),
        (40, run_outputs),
        (41, gang_env),
        (42, replacement),
        (43, item_restarts),
        (44, sequence)
    )
};

}  // namespace nl::model

namespace nl::codec {
extern template const StructType& struct_type<model::Allocation>();
extern template const StructType& struct_type<model::AllocatedResources>();
}  // namespace nl::codec
