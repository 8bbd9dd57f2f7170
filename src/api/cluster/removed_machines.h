#pragma once
// Nodes and servers that `node remove` has barred from the cluster.

#include "base/error.h"
#include "state/snapshot.h"

#include <string>
#include <string_view>
#include <vector>

namespace nl::api {

inline constexpr std::string_view kRemovedMachineError =
    "this machine was removed from the cluster; to add it again, delete its data with "
    "`nomad-lite uninstall -purge -force` and join with a new invitation";

/// Returns the name that binds a certificate to a node.
std::string node_certificate_name(const Uuid& node);

/// Checks a node ID or a server ID. `state` may be empty. Errors: PermissionDenied.
Result<void> check_not_removed(const state::Snapshot& state, const std::string& id);
/// Returns true if an operator has removed the node or server. The old servers that a restore bars
/// do not count, because they may be a healthy cluster. `state` may be empty.
bool must_stop_machine(const state::Snapshot& state, const std::string& id);
/// Checks the names of a verified certificate. Errors: PermissionDenied.
Result<void> check_not_revoked(const state::Snapshot& state, const std::vector<std::string>& names);

}  // namespace nl::api
