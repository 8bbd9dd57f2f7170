#include "drivers/network/address_leases.h"

#include "drivers/files/scratch_file.h"
#include "io/files.h"
#include "io/unique_fd.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <sys/file.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <cstring>

namespace nl::drivers {
namespace {

/// Only the first 65,536 addresses of a larger subnet are used.
constexpr unsigned kLeaseHostBitsMax = 16;

Result<io::UniqueFd> lock_leases(const std::string& directory) {
    NL_TRY_VOID(io::make_directories(directory, 0755));
    const std::string path = directory + "/lock";
    io::UniqueFd file(::open(path.c_str(), O_RDONLY | O_CREAT | O_CLOEXEC, 0640));
    if (!file || TEMP_FAILURE_RETRY(::flock(file.get(), LOCK_EX)) != 0) {
        return fail(ErrorCode::Unavailable, "cannot lock {}: {}", path, std::strerror(errno));
    }
    return file;
}

Result<void> write_lease(const std::string& path, const std::string& owner) {
    return io::write_file_atomic(path, owner + "\r\neth0", 0644);
}

}  // namespace

Bytes ip_address_bytes(const std::string& text) {
    const bool ipv6 = text.contains(':');
    Bytes out(ipv6 ? sizeof(in6_addr) : sizeof(in_addr), '\0');
    const bool valid = !text.contains('\0') &&
                       ::inet_pton(ipv6 ? AF_INET6 : AF_INET, text.c_str(), out.data()) == 1;
    return valid ? out : Bytes();
}

Result<BridgeSubnet> BridgeSubnet::parse(const std::string& cidr) {
    const std::size_t slash = cidr.find('/');
    BridgeSubnet out{ip_address_bytes(cidr.substr(0, slash))};
    const std::size_t bits = out.network.size() * 8;
    const char* const end = cidr.data() + cidr.size();
    if (slash == std::string::npos || bits == 0 ||
        std::from_chars(cidr.data() + slash + 1, end, out.prefix).ptr != end || out.prefix == 0 ||
        out.prefix > bits - 2) {
        return fail(
            ErrorCode::InvalidArgument,
            "invalid bridge subnet \"{}\": use a range of at least four addresses, such as "
            "172.26.64.0/20",
            cidr
        );
    }
    for (std::size_t bit = out.prefix; bit < bits; ++bit) {
        out.network[bit / 8] = static_cast<char>(out.network[bit / 8] & ~(0x80 >> (bit % 8)));
    }
    return out;
}

std::string BridgeSubnet::address(std::uint32_t offset) const {
    Bytes bytes = network;
    for (auto byte = bytes.rbegin(); offset != 0; ++byte, offset >>= 8U) {
        *byte = static_cast<char>(static_cast<unsigned char>(*byte) | (offset & 0xffU));
    }
    std::array<char, INET6_ADDRSTRLEN> text{};
    ::inet_ntop(is_ipv6() ? AF_INET6 : AF_INET, bytes.data(), text.data(), INET6_ADDRSTRLEN);
    return text.data();
}

std::string BridgeSubnet::cidr() const {
    return fmt::format("{}/{}", address(0), prefix);
}

Result<std::string> lease_address(
    const std::string& directory, const BridgeSubnet& subnet, const std::string& owner
) {
    NL_TRY(const io::UniqueFd lock, lock_leases(directory));
    const std::string cursor = directory + "/last_reserved_ip." + (subnet.is_ipv6() ? "1" : "0");
    const auto host_bits = static_cast<unsigned>(subnet.network.size() * 8) - subnet.prefix;
    const std::uint32_t size = 1U << std::min(host_bits, kLeaseHostBitsMax);
    std::uint32_t last = 0;
    for (const char byte : ip_address_bytes(io::read_file(cursor).value_or(""))) {
        last = last << 8U | static_cast<unsigned char>(byte);
    }
    for (std::uint32_t step = 1; step <= size; ++step) {
        const std::uint32_t offset = (last + step) % size;
        const std::string address = subnet.address(offset);
        const std::string path = fmt::format("{}/{}", directory, address);
        // Skip the network, gateway and broadcast addresses.
        if (offset < 2 || offset == size - 1 || io::exists(path)) {
            continue;
        }
        NL_TRY_VOID(write_lease(path, owner));
        NL_TRY_VOID(write_scratch_file(cursor, address, 0644));
        return address;
    }
    return fail(
        ErrorCode::Unavailable,
        "all addresses of the bridge subnet {} are leased in {}: configure a larger subnet",
        subnet.cidr(),
        directory
    );
}

Result<void> restore_leases(const std::string& directory, const StringMap& owners) {
    NL_TRY(const io::UniqueFd lock, lock_leases(directory));
    for (const auto& [address, owner] : owners) {
        const std::string path = fmt::format("{}/{}", directory, address);
        if (!io::exists(path)) {
            NL_TRY_VOID(write_lease(path, owner));
        }
    }
    return {};
}

Result<void> release_addresses(const std::string& directory, const std::string& owner) {
    NL_TRY(const io::UniqueFd lock, lock_leases(directory));
    NL_TRY(const auto names, io::list_directory(directory));
    for (const std::string& name : names) {
        const std::string path = fmt::format("{}/{}", directory, name);
        if (io::read_file(path).value_or("").starts_with(owner + "\r\n")) {
            NL_TRY_VOID(io::remove_file(path));
        }
    }
    return {};
}

}  // namespace nl::drivers
