#include "agent/config/addresses/reachable.h"

#include "drivers/overlay/host_survey.h"

#include <algorithm>
#include <array>

namespace nl::agent {
namespace {

bool is_guest_interface(std::string_view name) {
    constexpr std::array<std::string_view, 7> kPrefixes{
        "docker", "podman", "cni", "veth", "virbr", "lxcbr", "lxdbr"
    };
    // Docker names bridges after the network ID, so "br-lan" is not one of them.
    const bool is_docker_network =
        name.starts_with("br-") && name.size() > 4 &&
        name.find_first_not_of("0123456789abcdef", 3) == std::string_view::npos;
    return name == "nomad" || name == drivers::kHostInterface || is_docker_network ||
           std::ranges::any_of(kPrefixes, [&](std::string_view prefix) {
               return name.starts_with(prefix);
           });
}

}  // namespace

HostInterfaces reachable_part(HostInterfaces host) {
    std::erase_if(host.addresses, [&](const InterfaceAddress& one) {
        return (one.interface != host.default_interface && is_guest_interface(one.interface)) ||
               is_loopback_ip(ip_text(one.bytes)) || in_network(one.bytes, "fe80::/10") ||
               in_network(one.bytes, "169.254.0.0/16");
    });
    return host;
}

}  // namespace nl::agent
