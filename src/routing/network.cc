#include "routing/network.h"

#include "base/strings.h"

#include <algorithm>
#include <charconv>
#include <vector>

namespace nl::routing {
namespace {

using Octets = std::vector<std::uint8_t>;

constexpr std::array<std::uint8_t, 12> kMappedPrefix{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};

std::optional<unsigned> parse_bounded(std::string_view text, int base, unsigned limit) {
    unsigned value = 0;
    const auto [end, error] = std::from_chars(text.begin(), text.end(), value, base);
    const bool is_valid = error == std::errc{} && end == text.end() && value <= limit;
    return is_valid ? std::optional(value) : std::nullopt;
}

bool append_ipv4(std::string_view text, Octets& out) {
    const auto parts = strings::split(text, ".");
    for (const std::string_view part : parts) {
        const auto value = parse_bounded(part, 10, 0xff);
        // Other programs read a leading zero as octal.
        if (!value || (part.size() > 1 && part.front() == '0')) {
            return false;
        }
        out.push_back(static_cast<std::uint8_t>(*value));
    }
    return parts.size() == 4;
}

bool append_ipv6_groups(std::string_view text, Octets& out) {
    if (text.empty()) {
        return true;
    }
    for (const std::string_view group : strings::split(text, ":")) {
        if (group.contains('.')) {
            return group.end() == text.end() && append_ipv4(group, out);
        }
        const auto value = parse_bounded(group, 16, 0xffff);
        if (!value) {
            return false;
        }
        out.push_back(static_cast<std::uint8_t>(*value >> 8U));
        out.push_back(static_cast<std::uint8_t>(*value));
    }
    return true;
}

}  // namespace

std::optional<IpAddress> parse_ip(std::string_view text) {
    IpAddress address{};
    Octets front;
    Octets back;
    bool is_valid = false;
    if (!text.contains(':')) {
        std::ranges::copy(kMappedPrefix, address.begin());
        is_valid = append_ipv4(text, back);
    } else if (const std::size_t gap = text.find("::"); gap != std::string_view::npos) {
        is_valid = text.find('.') > gap && append_ipv6_groups(text.substr(0, gap), front) &&
                   append_ipv6_groups(text.substr(gap + 2), back) &&
                   front.size() + back.size() < address.size();
    } else {
        is_valid = append_ipv6_groups(text, front) && front.size() == address.size();
    }
    if (!is_valid) {
        return std::nullopt;
    }
    std::ranges::copy(front, address.begin());
    std::ranges::copy_backward(back, address.end());
    return address;
}

bool is_ipv4(const IpAddress& address) {
    return std::equal(kMappedPrefix.begin(), kMappedPrefix.end(), address.begin());
}

std::string_view forwarded_address(std::string_view entry) {
    entry = strings::trim(entry);
    if (entry.starts_with('[') && entry.contains(']')) {
        return entry.substr(1, entry.find(']') - 1);
    }
    return std::ranges::count(entry, ':') == 1 ? entry.substr(0, entry.find(':')) : entry;
}

Result<Network> Network::parse(std::string_view text) {
    const std::size_t slash = text.find('/');
    const unsigned width = text.contains(':') ? 128 : 32;
    const auto prefix = parse_ip(text.substr(0, slash));
    const auto bits =
        slash == std::string_view::npos ? width : parse_bounded(text.substr(slash + 1), 10, width);
    if (!prefix || !bits) {
        return fail(
            ErrorCode::InvalidArgument, "\"{}\" is not a network such as \"10.0.0.0/8\"", text
        );
    }
    Network network;
    network.prefix_ = *prefix;
    network.bits_ = *bits + (128 - width);
    return network;
}

bool Network::contains(std::string_view address) const {
    const auto other = parse_ip(address);
    const unsigned bytes = bits_ / 8;
    const unsigned rest = bits_ % 8;
    return other && std::equal(other->begin(), other->begin() + bytes, prefix_.begin()) &&
           (rest == 0 || (((*other)[bytes] ^ prefix_[bytes]) >> (8 - rest)) == 0);
}

}  // namespace nl::routing
