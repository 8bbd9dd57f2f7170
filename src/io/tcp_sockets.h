#pragma once
// Reads the kernel's table of TCP sockets.

#include "base/error.h"

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace nl::io {

/// An IPv6 address. An IPv4 address is in its mapped form, ::ffff:A.B.C.D.
using IpBytes = std::array<unsigned char, 16>;
inline constexpr IpBytes kAnyIpv6{};
inline constexpr IpBytes kLoopbackIpv6{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1};
inline constexpr IpBytes kAnyIpv4{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff, 0, 0, 0, 0};
inline constexpr IpBytes kLoopbackIpv4{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff, 127, 0, 0, 1};
inline constexpr std::size_t kIpv4Offset = 12;

bool is_ipv4(const IpBytes& address);

struct TcpEndpoint {
    IpBytes address{};
    std::uint16_t port{};
    friend bool operator==(const TcpEndpoint&, const TcpEndpoint&) = default;
};

struct TcpSocket {
    TcpEndpoint local{};
    TcpEndpoint remote{};
    bool is_listening{};
    /// It is meaningless if `inode` is 0, as for a socket that its process has closed.
    std::uint32_t uid{};
    std::uint64_t inode{};
};

/// Parses /proc/PID/net/tcp or tcp6.
std::vector<TcpSocket> parse_tcp_sockets(std::string_view table);
/// Returns the sockets in the network namespace of a process, such as "/proc/self". The kernel may
/// omit one while others are being closed.
Result<std::vector<TcpSocket>> read_tcp_sockets(const std::string& process);

/// Returns the account that owns the other end of an accepted TCP or Unix socket. Returns nothing
/// if that end is closed, or is in another network namespace or on another machine.
std::optional<std::uint32_t> peer_account(int socket);
/// Returns the other end of a TCP connection as "ip:port", or "" if it is closed.
std::string socket_peer(int socket);

}  // namespace nl::io
