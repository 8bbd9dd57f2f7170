#pragma once
// The root of a task of exec or java: the node's programs (chroot_env) read-only, with what the job
// put into its directory laid over them, its own directories and its volumes. A mount wants a place
// to go, and a read-only folder has no room for a new one: such places lie in a folder of the
// bundle that is laid over the node's. Everything is looked at before the task starts, on the
// driver's threads.

#include "client/driver.h"
#include "drivers/oci/oci_spec.h"

#include <string>

namespace nl::drivers {

/// `chroot_env`: node path -> path inside, as the node's owner wrote it; empty for the default set.
/// Every source that the node lacks is left out. The folder of all allocations is never seen.
void add_root_files(const StringMap& chroot_env, const client::TaskSpec& task, OciInput& in);
/// The allocation's directories and the task's volumes.
void add_task_files(const client::TaskSpec& task, OciInput& in);
/// Makes places for mounts that lie in read-only folders, below `folder`. Last of all mounts.
/// Errors: Unavailable.
Result<void> add_mount_points(const std::string& folder, OciInput& in);

/// Finds the node's files behind the paths that the task will see.
class RootView {
public:
    /// `root`: the container's root directory on the node.
    RootView(const OciInput& in, std::string root) : in_(in), root_(std::move(root)) {}

    /// The node's path of what lies there, links followed as the task would follow them; "" if
    /// there is nothing.
    std::string node_path(const std::string& inside) const;
    /// The mount that holds it, or null for the root itself.
    const OciMount* mount_of(const std::string& inside) const;

private:
    /// Without following a link at its end.
    std::string place_of(const std::string& inside) const;

    const OciInput& in_;
    std::string root_;
};

}  // namespace nl::drivers
