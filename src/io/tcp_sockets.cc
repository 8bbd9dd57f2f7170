#include "io/tcp_sockets.h"

#include "base/strings.h"
#include "io/files.h"
#include "io/unique_fd.h"

#include <arpa/inet.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <charconv>
#include <cstring>
#include <optional>

namespace nl::io {
namespace {

template <class Number>
Number socket_table_number(std::string_view text, int base) {
    Number out{};
    std::from_chars(text.data(), text.data() + text.size(), out, base);
    return out;
}

/// The address consists of 32-bit words in the machine's byte order, as in "0100007F:1F90".
std::optional<TcpEndpoint> parse_tcp_endpoint(std::string_view text) {
    constexpr std::size_t kWordDigits = 8;
    const std::size_t digits = text.find(':');
    if (digits != kWordDigits && digits != 4 * kWordDigits) {
        return std::nullopt;
    }
    TcpEndpoint out{kAnyIpv4, socket_table_number<std::uint16_t>(text.substr(digits + 1), 16)};
    for (std::size_t at = 0; at < digits; at += kWordDigits) {
        const auto word = socket_table_number<std::uint32_t>(text.substr(at, kWordDigits), 16);
        std::memcpy(&out.address.at(out.address.size() - ((digits - at) / 2)), &word, sizeof word);
    }
    return out;
}

std::optional<TcpEndpoint> socket_end(int socket, int (*get_name)(int, sockaddr*, socklen_t*)) {
    sockaddr_in6 six{};
    socklen_t size = sizeof six;
    if (get_name(socket, reinterpret_cast<sockaddr*>(&six), &size) != 0) {
        return std::nullopt;
    }
    TcpEndpoint out{kAnyIpv4, ntohs(six.sin6_port)};
    if (six.sin6_family == AF_INET6) {
        std::memcpy(out.address.data(), &six.sin6_addr, sizeof six.sin6_addr);
    } else if (six.sin6_family == AF_INET) {
        sockaddr_in four{};
        std::memcpy(&four, &six, sizeof four);
        std::memcpy(&out.address.at(kIpv4Offset), &four.sin_addr, sizeof four.sin_addr);
    } else {
        return std::nullopt;
    }
    return out;
}

/// Looks up one connection with sock_diag(7), which takes microseconds.
std::optional<std::uint32_t> diagnosed_owner(const TcpEndpoint& local, const TcpEndpoint& remote) {
    struct {
        nlmsghdr header;
        inet_diag_req_v2 body;
    } request{};
    request.header.nlmsg_len = sizeof request;
    request.header.nlmsg_type = SOCK_DIAG_BY_FAMILY;
    request.header.nlmsg_flags = NLM_F_REQUEST;
    // The kernel finds IPv4 sockets by their mapped addresses.
    request.body.sdiag_family = AF_INET6;
    request.body.sdiag_protocol = IPPROTO_TCP;
    inet_diag_sockid& id = request.body.id;
    id.idiag_sport = htons(local.port);
    id.idiag_dport = htons(remote.port);
    std::memcpy(id.idiag_src, local.address.data(), local.address.size());
    std::memcpy(id.idiag_dst, remote.address.data(), remote.address.size());
    id.idiag_cookie[0] = id.idiag_cookie[1] = INET_DIAG_NOCOOKIE;
    struct {
        nlmsghdr header;
        inet_diag_msg body;
    } reply{};
    const UniqueFd link(
        ::socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_SOCK_DIAG)
    );
    if (::send(link.get(), &request, sizeof request, 0) < 0 ||
        ::recv(link.get(), &reply, sizeof reply, 0) != sizeof reply ||
        reply.header.nlmsg_type != SOCK_DIAG_BY_FAMILY) {
        return std::nullopt;
    }
    // Without such a connection, the kernel returns whichever socket listens on its port. A closed
    // socket has no inode, and appears to be root's.
    const bool is_open = reply.body.idiag_state != TCP_LISTEN && reply.body.idiag_inode != 0;
    return is_open ? std::optional(reply.body.idiag_uid) : std::nullopt;
}

}  // namespace

std::optional<std::uint32_t> peer_account(int socket) {
    const auto peer = socket_end(socket, &::getpeername);
    const auto own = socket_end(socket, &::getsockname);
    if (!own) {
        ucred credentials{};
        socklen_t size = sizeof credentials;
        const bool is_known =
            ::getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &credentials, &size) == 0;
        return is_known ? std::optional(credentials.uid) : std::nullopt;
    }
    if (!peer) {
        return std::nullopt;
    }
    const auto owner = diagnosed_owner(*peer, *own);
    const bool is_loopback =
        is_ipv4(peer->address) && peer->address.at(kIpv4Offset) == kLoopbackIpv4.at(kIpv4Offset);
    if (owner || (!is_loopback && peer->address != own->address)) {
        return owner;
    }
    // sock_diag is an optional module, and a kernel without it must not lock root out. If it finds
    // our own end, it works, and the slow table would only confirm that the other end is closed.
    if (diagnosed_owner(*own, *peer)) {
        return std::nullopt;
    }
    for (const TcpSocket& one : read_tcp_sockets("/proc/self").value_or(std::vector<TcpSocket>())) {
        if (one.local == *peer && one.remote == *own && one.inode != 0) {
            return one.uid;
        }
    }
    return std::nullopt;
}

std::string socket_peer(int socket) {
    const auto peer = socket_end(socket, &::getpeername);
    std::array<char, INET6_ADDRSTRLEN> text{};
    if (!peer) {
        return "";
    }
    if (is_ipv4(peer->address)) {
        ::inet_ntop(AF_INET, &peer->address.at(kIpv4Offset), text.data(), text.size());
        return fmt::format("{}:{}", text.data(), peer->port);
    }
    ::inet_ntop(AF_INET6, peer->address.data(), text.data(), text.size());
    return fmt::format("[{}]:{}", text.data(), peer->port);
}

bool is_ipv4(const IpBytes& address) {
    return std::equal(kAnyIpv4.begin(), kAnyIpv4.begin() + kIpv4Offset, address.begin());
}

std::vector<TcpSocket> parse_tcp_sockets(std::string_view table) {
    constexpr std::size_t kUidColumn = 7;
    constexpr std::size_t kInodeColumn = 9;
    constexpr std::string_view kListenState = "0A";
    std::vector<TcpSocket> out;
    for (const std::string_view line : strings::split(table, "\n")) {
        auto fields = strings::split(line, " ");
        std::erase(fields, "");
        if (fields.size() <= kInodeColumn) {
            continue;
        }
        const auto local = parse_tcp_endpoint(fields[1]);
        const auto remote = parse_tcp_endpoint(fields[2]);
        if (local && remote) {
            out.push_back(
                {.local = *local,
                 .remote = *remote,
                 .is_listening = fields[3] == kListenState,
                 .uid = socket_table_number<std::uint32_t>(fields[kUidColumn], 10),
                 .inode = socket_table_number<std::uint64_t>(fields[kInodeColumn], 10)}
            );
        }
    }
    return out;
}

Result<std::vector<TcpSocket>> read_tcp_sockets(const std::string& process) {
    NL_TRY(Bytes table, read_file(process + "/net/tcp"));
    // A kernel without IPv6 lacks the second table.
    if (const std::string path = process + "/net/tcp6"; exists(path)) {
        NL_TRY(const Bytes more, read_file(path));
        table += more;
    }
    return parse_tcp_sockets(table);
}

}  // namespace nl::io
