#include "agent/config/features/dns_settings.h"

#include "agent/config/block_reader.h"
#include "base/letters.h"
#include "dns/message.h"
#include "dns/service_name.h"

namespace nl::agent {
namespace {

constexpr std::size_t kMaxDnsAddresses = 16;
constexpr std::size_t kMaxRecursors = 3;

std::string read_domain(BlockReader& in, std::string_view key) {
    std::string name = lower_case(in.text(key));
    if (name.ends_with('.')) {
        name.pop_back();
    }
    // Leave space for subdomains.
    constexpr std::size_t kLongest = 100;
    const bool plain =
        name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_.") == std::string::npos;
    if (name.empty() || !plain || name.size() > kLongest || dns::name_bytes(name).empty()) {
        in.reject_value(key, "is not a domain such as \"nomad\"");
    }
    return name;
}

/// An address; a port may follow, as in Consul.
bool is_recursor(const std::string& address) {
    const auto is_address = [](const std::string& host) {
        return !dns::address_bytes(host.substr(0, host.find('%'))).empty();
    };
    const std::size_t colon = address.rfind(':');
    const bool bare = is_address(address);
    const std::string port = bare || colon == std::string::npos ? "53" : address.substr(colon + 1);
    std::string host = bare ? address : address.substr(0, colon);
    if (host.starts_with('[') && host.ends_with(']')) {
        host = host.substr(1, host.size() - 2);
    }
    return is_address(host) && !port.empty() && port.size() <= 5 &&
           port.find_first_not_of("0123456789") == std::string::npos;
}

void read_dns_addresses(BlockReader& in, DnsSettings& out) {
    if (in.has("addresses")) {
        out.addresses = in.texts("addresses");
    }
    for (const std::string& address : out.addresses) {
        if (dns::address_bytes(address).empty()) {
            in.refuse("addresses: \"{}\" is not an IP address", address);
        }
    }
    if (out.addresses.size() > kMaxDnsAddresses) {
        in.refuse("addresses: at most {} are allowed", kMaxDnsAddresses);
    }
    out.recursors = in.texts("recursors");
    for (const std::string& address : out.recursors) {
        if (!is_recursor(address)) {
            in.refuse(
                "recursors: \"{}\" is not an address such as \"10.0.0.2\" or \"10.0.0.2:5353\"",
                address
            );
        }
    }
    if (out.recursors.size() > kMaxRecursors) {
        in.refuse("recursors: at most {} are allowed", kMaxRecursors);
    }
}

DnsSettings read_dns(BlockReader& in) {
    DnsSettings out;
    out.enabled = in.flag("enabled", out.enabled);
    out.bridge = in.flag("bridge", out.bridge);
    out.forward = in.flag("forward", out.forward);
    if (in.has("all_namespaces")) {
        out.all_namespaces = in.flag("all_namespaces", false);
    }
    if (in.has("domain")) {
        out.domains.front() = read_domain(in, "domain");
    }
    if (in.has("alt_domain") && !in.text("alt_domain").empty()) {
        out.domains.push_back(read_domain(in, "alt_domain"));
    }
    const std::int64_t port = in.has("port") ? in.number("port", -1) : out.port;
    if (port < 0 || port > 65535) {
        in.refuse("port must be a number from 0 to 65535");
    }
    out.port = static_cast<std::uint16_t>(port);
    constexpr Duration kYear = hours(24 * 365);
    constexpr std::string_view kNoTime = "is not a duration such as \"30s\" or \"24h\"";
    in.time("ttl", out.ttl, {}, kYear, kNoTime);
    in.time("max_stale", out.max_stale, {}, kYear, kNoTime);
    read_dns_addresses(in, out);
    return out;
}

}  // namespace

Result<DnsSettings> dns_settings(const ValueMap& dns) {
    BlockReader in("client.dns", dns);
    DnsSettings out = read_dns(in);
    NL_TRY_VOID(in.verdict());
    return out;
}

}  // namespace nl::agent
