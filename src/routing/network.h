#pragma once
// IP addresses and CIDR ranges, for allow lists and trusted proxies.

#include "base/error.h"

#include <array>
#include <cstdint>
#include <optional>
#include <string_view>

namespace nl::routing {

/// An IPv6 address in network byte order. IPv4 addresses are mapped to ::ffff:0:0/96.
using IpAddress = std::array<std::uint8_t, 16>;

std::optional<IpAddress> parse_ip(std::string_view text);
bool is_ipv4(const IpAddress& address);
/// Returns the address in an entry of X-Forwarded-For, without the port and the brackets that some
/// proxies add.
std::string_view forwarded_address(std::string_view entry);

/// A range such as "10.0.0.0/8" or "2001:db8::/32", or a single address.
class Network {
public:
    /// Parses a CIDR range or a single IP address. Errors: InvalidArgument.
    static Result<Network> parse(std::string_view text);
    /// Returns true if `address` is in this range, and false if it is outside it or is not an IP
    /// address.
    bool contains(std::string_view address) const;

private:
    IpAddress prefix_{};
    unsigned bits_{};
};

}  // namespace nl::routing
