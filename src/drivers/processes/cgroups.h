#pragma once
// Where tasks' control groups go on this machine: cgroup v2, v1, or none (no rights). One group an
// instance, named so that a restart never meets the group of the run before. After the kernel's
// Documentation/admin-guide/cgroup-v2.rst and cgroup-v1/.

#include "client/driver.h"
#include "supervisor/protocol.h"

#include <string>

namespace nl::drivers {

enum class CgroupMode : unsigned char { None, V1, V2 };

struct CgroupRoot {
    CgroupMode mode{};
    /// The mount, "/sys/fs/cgroup"; for v1 the hierarchy that tasks are put into.
    std::string mount;
    /// Below it, without slashes around it.
    std::string parent;
    /// Of the cpuset controller, "0-3"; "" where groups of it cannot be made. For v1 its
    /// hierarchy's mount and the memory nodes, which a new group has to be told.
    std::string cores{};
    std::string cpuset_mount{};
    std::string memory_nodes{};
};

/// What Nomad calls it, whatever the version of control groups.
inline constexpr const char* kDefaultCgroupParent = "nomad.slice";

/// Looks at the mounts and tries whether a group can be made. `parent` as Nomad takes it:
/// "nomad.slice" or "/nomad".
CgroupRoot find_cgroups(const std::string& parent);

/// Returns the cores to which an administrator has limited the parent cgroup, or "".
std::string parent_core_limit(const std::string& parent);

/// Returns the place of tasks with TaskSpec::item_weight. It is next to the other tasks' parent, so
/// that its weight also counts against a container engine's cgroups.
CgroupRoot item_cgroups(CgroupRoot root);
/// Returns true if the administrator has limited the memory or the CPU time of all tasks.
bool has_parent_limit(const CgroupRoot& root);
/// Returns the place of the items if the started instance is there, and otherwise `root`.
CgroupRoot cgroups_of_instance(const CgroupRoot& root, const client::TaskId& id);

/// Adds the instance's group and its cpu weight to the spec, and the cores it begins on ("" for no
/// word of them). `memory` limits are for drivers that isolate.
void add_cgroup(
    const CgroupRoot& root,
    const client::TaskSpec& task,
    const std::string& cores,
    supervisor::SpawnSpec& spec
);
/// Numbers of "0,2-4".
std::vector<std::int64_t> parse_cores(const std::string& text);
/// What holds the instances' groups of the cpuset controller, each called group_name; "" without
/// it.
std::string cpuset_folder(const CgroupRoot& root);
/// The last part of the path of an instance's groups.
std::string group_name(const CgroupRoot& root, const client::TaskId& id);
/// A name for the instance that is a file name everywhere: "<alloc>.<task>.<attempt>" with what
/// file names or container engines refuse replaced, and then told apart by a checksum.
std::string instance_name(const client::TaskId& id);
/// The instance's group as an OCI runtime is told it: below the root of every hierarchy.
std::string oci_cgroups_path(const CgroupRoot& root, const client::TaskId& id);
/// Every folder that the runtime then makes, for those who kill and remove them.
std::vector<std::string> oci_cgroup_folders(const CgroupRoot& root, const client::TaskId& id);
/// Where the kernel counts what it ended for lack of memory; "" without groups.
std::string oom_file(const CgroupRoot& root, const client::TaskId& id);
/// Whether swap is counted, so that a limit of it can be set.
bool counts_swap(const CgroupRoot& root);
/// The file that lists the instance's processes; "" without groups.
std::string procs_file(const CgroupRoot& root, const client::TaskId& id);

}  // namespace nl::drivers
