#include "io/tcp_sockets.h"

#include "base/strings.h"
#include "io/files.h"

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

}  // namespace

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
