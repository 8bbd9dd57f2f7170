#include "agent/dns/dns_settings.h"

#include "agent/config/value_options.h"
#include "base/letters.h"
#include "dns/message.h"
#include "dns/service_name.h"

#include <fmt/format.h>

#include <array>
#include <string_view>
#include <utility>

namespace nl::agent {
namespace {

constexpr std::array<std::string_view, 4> kDnsFlags{
    "enabled", "bridge", "forward", "all_namespaces"
};
constexpr std::size_t kMaxDnsAddresses = 16;
constexpr std::size_t kMaxRecursors = 3;

template <class... Args>
std::unexpected<Error> wrong_dns(fmt::format_string<Args...> text, Args&&... args) {
    return std::unexpected(Error{
        ErrorCode::InvalidArgument, "client.dns: " + fmt::format(text, std::forward<Args>(args)...)
    });
}

Result<std::string> read_domain(const ValueMap& dns, std::string_view key) {
    std::string name = lower_case(text_option(dns, key));
    if (name.ends_with('.')) {
        name.pop_back();
    }
    // Room for the names below it.
    constexpr std::size_t kLongest = 100;
    const bool plain =
        name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_.") == std::string::npos;
    if (name.empty() || !plain || name.size() > kLongest || dns::name_bytes(name).empty()) {
        return wrong_dns("{} = \"{}\" is no domain such as \"nomad\"", key, text_option(dns, key));
    }
    return name;
}

Result<Duration> read_time(const ValueMap& dns, std::string_view key, Duration otherwise) {
    if (!dns.contains(key)) {
        return otherwise;
    }
    const auto given = parse_duration(text_option(dns, key));
    if (!given || given->ns < 0 || *given > hours(24 * 365)) {
        return wrong_dns(
            "{} = \"{}\" is no time such as \"30s\" or \"24h\"", key, text_option(dns, key)
        );
    }
    return *given;
}

Result<void> read_lists(const ValueMap& dns, DnsSettings& out) {
    if (const auto given = list_option(dns, "addresses")) {
        out.addresses = *given;
    }
    for (const std::string& address : out.addresses) {
        if (dns::address_bytes(address).empty()) {
            return wrong_dns("addresses: \"{}\" is no IP address", address);
        }
    }
    if (out.addresses.size() > kMaxDnsAddresses) {
        return wrong_dns("addresses: {} at most", kMaxDnsAddresses);
    }
    if (const auto given = list_option(dns, "recursors")) {
        out.recursors = *given;
    }
    for (const std::string& address : out.recursors) {
        // A port may follow, as in Consul.
        const std::size_t colon = address.rfind(':');
        const auto is_address = [](const std::string& host) {
            return !dns::address_bytes(host.substr(0, host.find('%'))).empty();
        };
        const bool bare = is_address(address);
        const std::string port =
            bare || colon == std::string::npos ? "53" : address.substr(colon + 1);
        std::string host = bare ? address : address.substr(0, colon);
        if (host.starts_with('[') && host.ends_with(']')) {
            host = host.substr(1, host.size() - 2);
        }
        if (!is_address(host) || port.empty() || port.size() > 5 ||
            port.find_first_not_of("0123456789") != std::string::npos) {
            return wrong_dns(
                "recursors: \"{}\" must be like \"10.0.0.2\" or \"10.0.0.2:5353\"", address
            );
        }
    }
    if (out.recursors.size() > kMaxRecursors) {
        return wrong_dns("recursors: {} at most", kMaxRecursors);
    }
    return {};
}

}  // namespace

Result<DnsSettings> dns_settings(const ValueMap& dns) {
    DnsSettings out;
    for (const std::string_view key : kDnsFlags) {
        if (const auto given = dns.find(key);
            given != dns.end() && given->second.as_bool() == nullptr) {
            return wrong_dns("{} must be true or false", key);
        }
    }
    out.enabled = flag_option(dns, "enabled", out.enabled);
    out.bridge = flag_option(dns, "bridge", out.bridge);
    out.forward = flag_option(dns, "forward", out.forward);
    if (dns.contains("all_namespaces")) {
        out.all_namespaces = flag_option(dns, "all_namespaces", false);
    }
    if (dns.contains("domain")) {
        NL_TRY(out.domains.front(), read_domain(dns, "domain"));
    }
    if (dns.contains("alt_domain")) {
        NL_TRY(std::string other, read_domain(dns, "alt_domain"));
        out.domains.push_back(std::move(other));
    }
    const std::int64_t port = number_option(dns, "port", dns.contains("port") ? -1 : out.port);
    if (port < 0 || port > 65535) {
        return wrong_dns("port must be a number from 0 to 65535");
    }
    out.port = static_cast<std::uint16_t>(port);
    NL_TRY(out.ttl, read_time(dns, "ttl", out.ttl));
    NL_TRY(out.max_stale, read_time(dns, "max_stale", out.max_stale));
    NL_TRY_VOID(read_lists(dns, out));
    return out;
}

std::vector<std::string_view> dns_keys() {
    return {
        "enabled",
        "domain",
        "alt_domain",
        "addresses",
        "port",
        "bridge",
        "forward",
        "recursors",
        "ttl",
        "max_stale",
        "all_namespaces"
    };
}

}  // namespace nl::agent
