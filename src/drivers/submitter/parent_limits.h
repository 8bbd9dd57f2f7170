#pragma once
// Items that share cores are next to the other tasks' parent cgroup, and so outside its limits.
// Each start of an item copies that cgroup's limits on processes and I/O to the items' own parent.

#include "drivers/processes/cgroups.h"

namespace nl::drivers {

/// `root` is the place of the other tasks. Without a limit there, one that was copied is removed.
void copy_parent_limits(
    const CgroupRoot& root, const client::TaskId& id, supervisor::SpawnSpec& launcher
);

}  // namespace nl::drivers
