#pragma once
// Rules for the data that outlives an allocation: sticky disks and host volumes. Servers,
// schedulers and nodes share them (docs/reference/guarantees.md).

#include "model/allocation/task_state.h"
#include "model/job/job.h"

#include <cstdint>
#include <string>
#include <string_view>

namespace nl::model {

/// Type of the task event that records that an allocation has received its sticky disk.
inline constexpr std::string_view kDiskEvent = "Disk";
/// Type of the task event that records a start on empty or different data.
inline constexpr std::string_view kDataReplacedEvent = "Data Replaced";

bool has_sticky_disk(const TaskGroup& group);
/// Returns true if the sticky disk follows its instance to another node.
bool migrates_disk(const TaskGroup& group);

/// Returns the name of the volume that the allocation with this name index gets.
std::string volume_source(const VolumeRequest& request, std::uint64_t name_index);
bool writes_host_volume(const VolumeRequest& request);
/// Returns true if no other allocation may write the host volume, not even one of the same group.
bool is_only_writer(const VolumeRequest& request);
/// Returns true if the request writes a host volume whose contents a service expects to find again.
bool stores_service_data(const Job& job, const TaskGroup& group, const VolumeRequest& request);
/// Returns true if, in addition, that data belongs to one instance. Another volume of the same name
/// is then no substitute.
bool stores_instance_data(const Job& job, const TaskGroup& group, const VolumeRequest& request);
/// Returns true if the group has a sticky disk, or a volume that stores instance data.
bool has_instance_data(const Job& job, const TaskGroup& group);
/// Returns true if a second allocation of an instance cannot share the data of the first.
bool has_single_writer_data(const TaskGroup& group);
/// Returns true if a planned replacement starts the successor before it stops the old allocation.
bool starts_successor_first(const Job& job, const TaskGroup& group);

/// Returns how long a node lets the group run without contact to the servers; zero for no limit.
Duration stop_on_client_after(const TaskGroup& group);
/// Returns how long after its last contact to the servers a node has ended the group's tasks, or
/// zero if they keep running. The node enforces this lease, and the servers wait for it.
Duration lease_of(const TaskGroup& group);

/// Returns true if the task shows that its allocation has finished waiting for its predecessors.
/// From then on the allocation holds the instance's data.
bool has_started(const TaskState& task);

}  // namespace nl::model
