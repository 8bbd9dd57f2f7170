#include "overlay/address.h"

#include "base/strings.h"

#include <algorithm>
#include <array>
#include <charconv>

namespace nl::overlay {
namespace {

constexpr std::uint32_t kRangeBitsMin = 10;
constexpr std::uint32_t kRangeBitsMax = 15;
/// 10.0.0.0/8, 172.16.0.0/12, 100.64.0.0/10 and 198.18.0.0/15, none of which is routed publicly.
constexpr std::array<Cidr, 4> kPrivateRanges{
    {{0x0a000000, 8}, {0xac100000, 12}, {0x64400000, 10}, {0xc6120000, 15}}
};
/// 10.72, 10.184, 10.216 and 198.18, which avoid the defaults of Kubernetes, Podman and the clouds.
/// Tailscale's firewall rules drop all of 100.64.0.0/10.
constexpr std::array<Cidr, 4> kDefaultRanges{
    {{0x0a480000, 13}, {0x0ab80000, 13}, {0x0ad80000, 13}, {0xc6120000, 15}}
};

template <class Number>
std::optional<Number> parse_decimal(std::string_view text) {
    Number value{};
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
    return error == std::errc{} && end == text.data() + text.size() ? std::optional(value)
                                                                    : std::nullopt;
}

}  // namespace

std::string Cidr::str() const {
    return fmt::format("{}/{}", format_address(base), bits);
}

std::string format_address(Address address) {
    return fmt::format(
        "{}.{}.{}.{}", address >> 24, address >> 16 & 0xff, address >> 8 & 0xff, address & 0xff
    );
}

Address parse_address(std::string_view text) {
    const auto parts = strings::split(text, ".");
    Address out = 0;
    for (const std::string_view part : parts) {
        const auto byte = parse_decimal<std::uint8_t>(part);
        if (!byte || parts.size() != 4) {
            return 0;
        }
        out = out << 8 | *byte;
    }
    return out;
}

Port parse_port(std::string_view text) {
    return parse_decimal<Port>(text).value_or(0);
}

Result<Cidr> parse_range(std::string_view text) {
    const auto parts = strings::split(text, "/", 2);
    const Cidr range{parse_address(parts.front()), parse_port(parts.back())};
    const auto holds_range = [&](const Cidr& outer) {
        return outer.contains(range.base) && outer.contains(range.last());
    };
    if (range.bits < kRangeBitsMin || range.bits > kRangeBitsMax || range.base << range.bits != 0 ||
        std::ranges::none_of(kPrivateRanges, holds_range)) {
        return fail(
            ErrorCode::InvalidArgument,
            "invalid range \"{}\": use a private IPv4 network from /{} to /{}, such as "
            "10.72.0.0/13",
            text,
            kRangeBitsMin,
            kRangeBitsMax
        );
    }
    return range;
}

Cidr choose_range(const std::vector<Cidr>& routes) {
    return *std::ranges::min_element(kDefaultRanges, {}, [&](const Cidr& range) {
        return std::ranges::count_if(routes, [&](const Cidr& route) {
            return route.overlaps(range);
        });
    });
}

}  // namespace nl::overlay
