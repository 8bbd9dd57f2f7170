#pragma once
// Linux capabilities as jobs name them ("net_admin", "CAP_NET_ADMIN", "all") and what a node lets
// them ask for. Shared by every driver that isolates. After capabilities(7); the default set is the
// container engines' without net_raw, which lets a task read and forge its neighbours' packets.

#include "base/error.h"

#include <optional>
#include <string>
#include <vector>

namespace nl::drivers {

/// The usual set: what tasks that run as root have, and what jobs may ask for, unless the node says
/// otherwise.
std::vector<std::string> default_capabilities();
/// What Nomad gives a root task of exec and java on a node whose owner lets root run there and says
/// nothing of capabilities: all that Linux had before 5.8.
std::vector<std::string> capabilities_of_root();

/// Lower case, without "cap_". "all" stays.
std::string capability_name(const std::string& text);

/// (`base` cut to `allowed` - drop) + add, sorted, each as "CAP_...". `add` = all adds everything
/// allowed; `drop` = all drops everything in `base`. Errors: PermissionDenied (asks for what
/// `allowed` lacks), InvalidArgument (no such capability).
Result<std::vector<std::string>> resolve_capabilities(
    const std::vector<std::string>& base,
    const std::vector<std::string>& allowed,
    const std::vector<std::string>& add,
    const std::vector<std::string>& drop
);

/// Returns those of the resolved capabilities that `add` asks for. A user other than root gets only
/// these.
std::vector<std::string> requested_capabilities(
    const std::vector<std::string>& resolved, const std::vector<std::string>& add
);
/// Returns the "CAP_..." names that `resolved` lacks, except those that old kernels do not know.
std::vector<std::string> withheld_capabilities(const std::vector<std::string>& resolved);

/// What tasks of exec and java have on a node.
struct TaskRights {
    /// What jobs may ask for with cap_add.
    std::vector<std::string> allowed;
    /// `allowed` is the node's owner's, and a wall for root as well.
    bool owner_wrote{};
    /// Without asking: a task that runs as root, and any other.
    std::vector<std::string> root;
    std::vector<std::string> others;
};
/// `allow_caps` as the node's owner wrote it, or nothing. Without it, what lets a task become
/// another user or read every file (setuid, setgid, dac_override) is not to be asked for.
TaskRights task_rights(const std::optional<std::vector<std::string>>& allow_caps, bool strict);

}  // namespace nl::drivers
