#pragma once
// Addresses written as templates: {{ GetPrivateIP }}, {{ GetInterfaceIP "eth0" }},
// {{ GetAllInterfaces | include "network" "10.0.0.0/8" | attr "address" }}. Source: the
// documentation of go-sockaddr/template, which Nomad reads its addresses with.

#include "agent/config/addresses/interfaces.h"

#include <string>
#include <string_view>

namespace nl::agent {

inline bool is_address_template(std::string_view text) {
    return text.find("{{") != std::string_view::npos;
}

/// The text that the template gives, without spaces around it. Errors: InvalidArgument.
Result<std::string> render_address_template(std::string_view text, const HostInterfaces& host);

/// The first address that hosts of this network reach: private before public, that of the default
/// route first. Empty if there is none.
std::string private_address(const HostInterfaces& host);
std::string public_address(const HostInterfaces& host);

}  // namespace nl::agent
