#pragma once
// What a container takes from the node: device nodes, the files that name hosts and resolvers, the
// task's directories. Shared by every driver whose tasks are containers.

#include "base/error.h"
#include "client/driver.h"
#include "drivers/oci/oci_spec.h"

#include <string>
#include <vector>

namespace nl::drivers {

/// /dev/null and its like: what every program needs.
const std::vector<OciDevice>& default_devices();
/// Errors: NotFound (no such device node).
Result<OciDevice> device_of_node(const client::TaskDevice& device);
/// The default ones, those the scheduler gave the task, and the nodes of its NVIDIA cards.
/// Errors: NotFound.
Result<std::vector<OciDevice>> devices_of_task(const client::TaskSpec& task);

/// Only the image knows the task's user, so secrets/ is opened to everyone. The directories above
/// it are closed, which leaves the container's own mounts as the only way there.
void open_to_image_user(const client::TaskSpec& task);

/// As the first process of a container whose config.json lies in `folder`, in all but what it runs.
/// Errors: InvalidArgument (no command), NotFound, Corruption.
Result<Value::Map> process_beside(const std::string& folder, const client::ExecSpec& spec);

/// What resolv.conf says for a group's `dns` block.
std::string resolver_lines(const model::DNSConfig& dns);
/// The usual lines of /etc/hosts, and the container's own.
std::string host_lines(const std::string& ip, const std::string& hostname);

struct NameFiles {
    /// Where resolv.conf and hosts are written.
    std::string folder;
    /// Lines of /etc/hosts, "address name".
    std::vector<std::string> extra_hosts;
    /// Write both even where the node's would do: the container's own /etc is not the node's.
    bool always{};
    /// The task shares the node's resolver, but cannot read the node's resolv.conf itself.
    bool copies_resolver{};
};
/// Host name, and the mounts of /etc/resolv.conf and /etc/hosts that the task's network asks for.
Result<void> add_name_files(const client::TaskNetwork& network, const NameFiles& how, OciInput& in);

/// Removes a directory without leaving its file system; what is mounted below is unmounted first.
Result<void> remove_bundle_tree(const std::string& path);

}  // namespace nl::drivers
