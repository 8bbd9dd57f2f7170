#pragma once
// Headers that only servers may put on a request: whoever takes one from a client or a node takes
// them off.

#include "agent/http/api_pump.h"
#include "agent/membership/peer_roles.h"
#include "api/regions/global_objects.h"

#include <string>
#include <vector>

namespace nl::agent {

inline void remove_server_headers(api::Request& request) {
    forget_recorded(request);
    std::erase_if(request.headers, [](const api::NameValue& field) {
        return field.name == api::kOwnRequestHeader;
    });
}

/// Of a request that another agent passes on, with the names in its certificate. What a server says
/// counts in its own region only: each region's audit log has what was done there.
inline void keep_believed_headers(
    api::Request& request, const PeerPolicy& policy, const std::vector<std::string>& names
) {
    if (!check_role(policy, PeerRole::AnyServer, names)) {
        remove_server_headers(request);
    } else if (!check_role(policy, PeerRole::Server, names)) {
        forget_recorded(request);
    }
}

}  // namespace nl::agent
