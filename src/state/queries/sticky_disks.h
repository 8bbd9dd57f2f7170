#pragma once
// Finds the record of a sticky disk (state/sticky_disk.h), and decides how long the disk is kept.

#include "state/queries/instances.h"
#include "state/snapshot.h"
#include "state/sticky_disk.h"

#include <string>

namespace nl::state {

/// How long a disk is kept after its instance has gone on without it, or has left the job.
inline constexpr Duration kSupersededDiskKept = hours(24);

/// Returns StickyDisk::instance: the name index or the node, a slash, and the group.
std::string instance_key(const Instance& instance);
/// Returns true if the allocation is a canary that runs beside its instance, and so must not take
/// its data. The canary of a system job replaces the instance on its node.
bool is_canary_beside(const AllocView& alloc);

/// Returns the disk that the instance of `any`, or that instance's canary, continues with.
const StickyDisk* current_disk(const Tables& tables, const StickyDisk& any, bool of_canary);
/// The functions below return null if there is no such disk.
const StickyDisk* disk_owned_by(const Snapshot& snapshot, const Uuid& alloc);
const StickyDisk* current_disk(const Snapshot& snapshot, const Instance& instance);
/// Returns the disk for a new allocation of the instance that is not a canary. `has_previous`: it
/// replaces another allocation.
const StickyDisk* disk_to_continue(
    const Snapshot& snapshot, const Instance& instance, bool has_previous
);
/// Returns the disk for an allocation that has been placed.
const StickyDisk* disk_to_continue(const Snapshot& snapshot, const AllocView& alloc);
/// Returns the disk that the instance had under a group name that its job no longer has.
const StickyDisk* disk_of_former_group(const Snapshot& snapshot, const Instance& instance);

/// Returns true if the disk is the current one of an instance whose group still has a sticky disk.
bool is_disk_wanted(const Snapshot& snapshot, const StickyDisk& disk);
/// Returns true if a successor has been placed and has not received this allocation's disk yet.
bool is_disk_awaited(const Snapshot& snapshot, const AllocView& alloc);
/// Returns true until the servers release the allocation's disk. Its node must not delete it.
bool is_disk_needed(const Snapshot& snapshot, const AllocView& alloc);
/// Returns true if the instance has gone on without the disk of this allocation, which has stopped.
/// Such a disk is kept for kSupersededDiskKept, unless its node needs the space.
bool is_disk_superseded(const Snapshot& snapshot, const AllocView& alloc);
/// Returns true if the servers must not collect the allocation, which would release its disk.
bool keeps_disk(const Snapshot& snapshot, const AllocView& alloc, WallTime now);

}  // namespace nl::state
