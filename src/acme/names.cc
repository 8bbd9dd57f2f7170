#include "acme/names.h"

#include "base/strings.h"

#include <algorithm>
#include <array>

namespace nl::acme {
namespace {

constexpr std::size_t kHostNameMax = 253;
constexpr std::size_t kLabelMax = 63;
constexpr std::array<std::string_view, 4> kPrivateDomains{
    ".localhost", ".local", ".internal", ".home.arpa"
};

bool is_label(std::string_view label) {
    return !label.empty() && label.size() <= kLabelMax && label.front() != '-' &&
           label.back() != '-' &&
           label.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") == label.npos;
}

}  // namespace

bool is_host_name(std::string_view name) {
    return name.size() <= kHostNameMax && std::ranges::all_of(strings::split(name, "."), is_label);
}

bool is_wildcard(std::string_view name) {
    return name.starts_with("*.");
}

bool can_be_ordered(std::string_view name) {
    const std::string_view host = is_wildcard(name) ? name.substr(2) : name;
    const std::size_t dot = host.rfind('.');
    if (!is_host_name(host) || dot == host.npos ||
        host.find_first_not_of("0123456789", dot + 1) == host.npos) {
        return false;
    }
    return std::ranges::none_of(kPrivateDomains, [&](std::string_view domain) {
        return host.ends_with(domain) || host == domain.substr(1);
    });
}

std::string wildcard_of(std::string_view name) {
    const std::size_t dot = name.find('.');
    return is_wildcard(name) || dot == name.npos ? "" : "*" + std::string(name.substr(dot));
}

}  // namespace nl::acme
