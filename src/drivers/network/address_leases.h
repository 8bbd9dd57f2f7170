#pragma once
// Assigns the addresses of the bridge network. Leases are files in the format of the CNI plugin
// host-local, so they never collide with those of an earlier version, of Nomad or of another agent
// on the same machine. Blocking; safe across threads and processes.

#include "base/bytes.h"
#include "base/error.h"
#include "base/value.h"

#include <cstdint>
#include <string>

namespace nl::drivers {

inline constexpr const char* kLeaseDirectory = "/var/lib/cni/networks/nomad";

/// Returns the 4 or 16 bytes of an IP address, or nothing if it is invalid.
Bytes ip_address_bytes(const std::string& text);

struct BridgeSubnet {
    /// In network byte order, with all host bits zero.
    Bytes network;
    unsigned prefix{};

    /// Errors: InvalidArgument, also if the subnet has no address for an allocation.
    static Result<BridgeSubnet> parse(const std::string& cidr);

    bool is_ipv6() const { return network.size() > 4; }
    std::string address(std::uint32_t offset) const;
    std::string gateway() const { return address(1); }
    std::string cidr() const;
};

/// Leases the next free address to `owner`. Addresses rotate, so that a new allocation does not
/// receive its predecessor's traffic. Errors: Unavailable.
Result<std::string> lease_address(
    const std::string& directory, const BridgeSubnet& subnet, const std::string& owner
);
/// Recreates missing leases. `owners` maps addresses to their owners.
Result<void> restore_leases(const std::string& directory, const StringMap& owners);
Result<void> release_addresses(const std::string& directory, const std::string& owner);

}  // namespace nl::drivers
