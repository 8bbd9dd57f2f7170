#pragma once
// Builds the root file system of an exec or java task: the node's chroot_env paths mounted
// read-only and overlaid with the task's files, plus its directories and volumes. Mount points
// cannot be created in read-only directories, so they go into an overlay layer in the bundle. These
// functions run on the driver's threads before the task starts.

#include "client/driver.h"
#include "drivers/oci/oci_spec.h"

#include <string>

namespace nl::drivers {

/// Returns the value of `chroot_env` on a node that sets none.
const StringMap& default_chroot();
/// Adds mounts for `chroot_env`, which maps node paths to container paths (empty selects the
/// default set). Missing sources are skipped, and other allocations are always hidden. The
/// `hidden` paths of the node appear empty, unless `chroot_env` names them.
void add_root_files(
    const StringMap& chroot_env,
    std::vector<std::string> hidden,
    const client::TaskSpec& task,
    OciInput& in
);
/// Returns true if the task's /etc/resolv.conf is the node's, but is a symlink to a file that the
/// task cannot see.
bool has_dangling_resolver(const OciInput& in);
/// Adds mounts for the allocation's directories and the task's volumes.
void add_task_files(const client::TaskSpec& task, OciInput& in);
/// Creates overlay layers in the given directory for mount points inside read-only mounts. Call
/// this after adding all mounts. Errors: Unavailable.
Result<void> add_mount_points(const std::string& directory, OciInput& in);

/// Translates paths inside the container to paths on the node.
class RootView {
public:
    /// `root`: the container's root directory on the node.
    RootView(const OciInput& in, std::string root) : in_(in), root_(std::move(root)) {}

    /// Returns the node path for `inside`, resolving symlinks as the task would, or "" if it does
    /// not exist.
    std::string node_path(const std::string& inside) const;
    /// Returns the mount that contains `inside`, or null if it is on the root file system.
    const OciMount* mount_of(const std::string& inside) const;

private:
    /// Translates a path without following a final symlink.
    std::string place_of(const std::string& inside) const;

    const OciInput& in_;
    std::string root_;
};

}  // namespace nl::drivers
