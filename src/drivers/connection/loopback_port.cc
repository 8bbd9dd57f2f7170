#include "drivers/connection/loopback_port.h"

#include "io/unique_fd.h"

#include <netinet/in.h>
#include <sys/socket.h>

#include <cerrno>

namespace nl::drivers {
namespace {

/// Returns 0 if the address can be bound, and otherwise the error's number.
template <typename Address>
int probe_address(int family, int type, const Address& address) {
    const io::UniqueFd probe(::socket(family, type | SOCK_CLOEXEC, 0));
    // The closing connections of an earlier container do not keep a server from listening.
    const int reuses = type == SOCK_STREAM ? 1 : 0;
    const bool is_bound =
        probe && ::setsockopt(probe.get(), SOL_SOCKET, SO_REUSEADDR, &reuses, sizeof reuses) == 0 &&
        // NOLINTNEXTLINE(cppcoreguidelines-pro-type-reinterpret-cast): as bind() requires.
        ::bind(probe.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
    return is_bound ? 0 : errno;
}

}  // namespace

bool is_loopback_port_free(std::int64_t port) {
    sockaddr_in ipv4{};
    ipv4.sin_family = AF_INET;
    ipv4.sin_port = htons(static_cast<std::uint16_t>(port));
    ipv4.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    sockaddr_in6 ipv6{};
    ipv6.sin6_family = AF_INET6;
    ipv6.sin6_port = ipv4.sin_port;
    ipv6.sin6_addr = in6addr_loopback;
    // Any other error for ::1 means that the machine has no IPv6.
    const auto is_free = [&](int type) {
        return probe_address(AF_INET, type, ipv4) == 0 &&
               probe_address(AF_INET6, type, ipv6) != EADDRINUSE;
    };
    return is_free(SOCK_STREAM) && is_free(SOCK_DGRAM);
}

}  // namespace nl::drivers
