#pragma once
// Requests that change what all regions share. In a region that is not the authoritative one they
// are sent there, for its own copy follows that region's.

#include "api/context.h"
#include "api/request.h"

#include <string>

namespace nl::api {

/// The authoritative region that the agent's configuration names, if that is another one; else "".
std::string other_authority(const AgentView& agent);

/// Whether the path may be that of such a write: a quick answer for all the others.
bool may_write_global_object(const Request& request);
/// Writes of policies, roles, auth methods, binding rules, namespaces, quotas, node pools and
/// admission policies; of tokens and logins, those of global tokens. The state says which tokens
/// and auth methods are global.
bool writes_global_object(const Request& request, const Context& context);

}  // namespace nl::api
