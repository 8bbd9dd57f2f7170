#pragma once
// The IP addresses of this machine's network interfaces, and which interface the default route
// uses. Read once at the start, for address templates and for the address that is advertised by
// default.

#include "base/error.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace nl::agent {

/// An IP address as it is set on an interface, with the length of its network's prefix in bits.
struct InterfaceAddress {
    std::string interface;
    int index{0};
    /// IFF_UP, IFF_LOOPBACK, ... of <net/if.h>.
    std::uint32_t flags{0};
    /// 4 or 16 bytes in network order.
    std::string bytes;
    int prefix{0};

    bool is_v4() const { return bytes.size() == 4; }
    friend bool operator==(const InterfaceAddress&, const InterfaceAddress&) = default;
};

struct HostInterfaces {
    /// Interface by interface, IPv4 before IPv6.
    std::vector<InterfaceAddress> addresses;
    /// Empty without a default route.
    std::string default_interface;
};

HostInterfaces read_interfaces();

/// 4 or 16 bytes, or "" if the text is no IP address.
std::string ip_bytes(std::string_view text);
/// "10.0.0.1", "fe80::1".
std::string ip_text(std::string_view bytes);
/// Whether `bytes` lies in "10.0.0.0/8" or "fc00::/7"; false for another family.
bool in_network(std::string_view bytes, std::string_view network);
/// 127.0.0.0/8 and ::1, also mapped into IPv6.
bool is_loopback_ip(std::string_view text);
/// 0.0.0.0, :: and "".
bool is_unspecified_ip(std::string_view text);

}  // namespace nl::agent
