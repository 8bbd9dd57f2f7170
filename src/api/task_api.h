#pragma once
// What marks a request that came over a task's own socket (secrets/api.sock): it needs a token that
// is valid, whether ACLs are on or not, so that a program that can be talked into requests has none
// to offer. Set by the agent, looked at by access.cc.

#include <string_view>

namespace nl::api {

inline constexpr std::string_view kTaskApiHeader = "x-nomad-lite-task-api";
/// The header's value if the task may do only what its identity allows, although ACLs are off.
inline constexpr std::string_view kTaskApiIdentityOnly = "identity";

/// Ends the errors of an agent whose configuration says nothing about access control.
inline constexpr std::string_view kAccessControlChoice =
    "In the configuration of each agent, either turn access control on with `acl { enabled = true "
    "}`, or open the cluster to everyone who can reach it with `acl { enabled = false }`";

}  // namespace nl::api
