#include "agent/publishing/publish_settings.h"

#include "agent/config/value_options.h"

#include <fmt/format.h>

#include <string_view>
#include <utility>

namespace nl::agent {
namespace {

using io::proxy::ProxyLimits;

constexpr std::int64_t kThreadsMax = 64;
constexpr std::int64_t kConnectionsMax = 1'000'000;

template <class... Args>
std::unexpected<Error> wrong_publishing(fmt::format_string<Args...> text, Args&&... args) {
    return std::unexpected(Error{
        ErrorCode::InvalidArgument,
        "client.publish: " + fmt::format(text, std::forward<Args>(args)...)
    });
}

/// A list, or one text in place of it.
std::vector<std::string> texts(const ValueMap& block, std::string_view key) {
    const std::string one = text_option(block, key);
    return one.empty() ? list_option(block, key).value_or(std::vector<std::string>{})
                       : std::vector{one};
}

Result<std::vector<std::string>> listen_addresses(const ValueMap& block, std::string_view key) {
    std::vector<std::string> out = texts(block, key);
    for (const std::string& address : out) {
        const std::size_t colon = address.rfind(':');
        const bool fits = colon != std::string::npos && colon > 0 && colon + 1 < address.size() &&
                          address.find_first_not_of("0123456789", colon + 1) == std::string::npos;
        if (!fits) {
            return wrong_publishing(
                "{} = \"{}\" is no address with a port such as \"0.0.0.0:80\" or \"[::]:80\"",
                key,
                address
            );
        }
    }
    return out;
}

Result<void> read_time(const ValueMap& block, std::string_view key, Duration least, Duration& out) {
    if (!block.contains(key)) {
        return {};
    }
    const std::string text = text_option(block, key);
    const auto given = parse_duration(text);
    if (!given || *given < least) {
        return wrong_publishing(
            "{} = \"{}\" is no time of at least {}, such as \"30s\"", key, text, to_string(least)
        );
    }
    out = *given;
    return {};
}

Result<void> read_count(
    const ValueMap& block, std::string_view key, std::int64_t most, std::size_t& out
) {
    const std::int64_t given = number_option(block, key, static_cast<std::int64_t>(out));
    if (block.contains(key) && (given < 1 || given > most)) {
        return wrong_publishing("{} must be a number from 1 to {}", key, most);
    }
    out = static_cast<std::size_t>(given);
    return {};
}

Result<void> read_limits(const ValueMap& block, ProxyLimits& out) {
    NL_TRY_VOID(read_count(block, "max_connections", kConnectionsMax, out.connections_max));
    NL_TRY_VOID(read_count(
        block, "max_connections_per_client", kConnectionsMax, out.connections_per_client_max
    ));
    if (block.contains("max_header_size")) {
        constexpr std::uint64_t kLeast = 1 << 10;
        constexpr std::uint64_t kMost = 1 << 20;
        const std::uint64_t size = size_option(block, "max_header_size", 0);
        if (size < kLeast || size > kMost) {
            return wrong_publishing("max_header_size must be from 1KiB to 1MiB");
        }
        out.head_bytes_max = size;
    }
    NL_TRY_VOID(read_time(block, "header_timeout", seconds(1), out.head_timeout));
    NL_TRY_VOID(read_time(block, "idle_timeout", seconds(1), out.idle_timeout));
    NL_TRY_VOID(read_time(block, "body_timeout", seconds(1), out.body_timeout));
    NL_TRY_VOID(read_time(block, "connect_timeout", milliseconds(100), out.connect_timeout));
    NL_TRY_VOID(read_time(block, "response_timeout", seconds(1), out.answer_timeout));
    return read_time(block, "instance_wait", {}, out.instance_wait);
}

/// `certificate "shop" { ... }` is a map of maps; JSON may have lists at each step.
void add_certificates(
    const Value& value, const std::string& name, std::vector<CertificateFile>& out
) {
    if (const Value::List* list = value.as_list()) {
        for (const Value& item : *list) {
            add_certificates(item, name, out);
        }
        return;
    }
    const Value::Map* map = value.as_map();
    if (map == nullptr) {
        return;
    }
    if (!name.empty() || map->contains("cert_file")) {
        out.push_back({name, text_option(*map, "cert_file"), text_option(*map, "key_file")});
        return;
    }
    for (const auto& [label, inner] : *map) {
        add_certificates(inner, label, out);
    }
}

Result<void> read_certificates(const ValueMap& block, PublishSettings& out) {
    if (const auto found = block.find("certificate"); found != block.end()) {
        add_certificates(found->second, "", out.files);
    }
    for (const CertificateFile& one : out.files) {
        if (one.cert_file.empty() || one.key_file.empty()) {
            return wrong_publishing(
                "certificate \"{}\" needs a cert_file and a key_file", one.name
            );
        }
    }
    out.variables = block.contains("certificate_variables")
                        ? text_option(block, "certificate_variables")
                    : out.proxy.https.empty() ? ""
                                              : "certificates";
    while (out.variables.ends_with('/')) {
        out.variables.pop_back();
    }
    out.variables_namespace = text_option(block, "certificate_namespace");
    if (out.variables_namespace.empty()) {
        out.variables_namespace = "default";
    }
    out.token_file = text_option(block, "token_file");
    return {};
}

Result<void> read_allow(const ValueMap& block, PublishSettings& out) {
    const ValueMap allow = block_option(block, "allow");
    for (const auto& [name, value] : allow) {
        std::vector<std::string>& hosts = out.allow[name];
        for (const std::string& text : texts(allow, name)) {
            // "*" is any name, and ports.
            const auto host = routing::read_host(text == "*" ? "" : text);
            if (!host || text.empty()) {
                return wrong_publishing(
                    "allow: \"{}\" of namespace \"{}\" is no name such as \"*.example.org\", nor "
                    "\"*\"",
                    text,
                    name
                );
            }
            hosts.push_back(*host);
        }
    }
    if (block.contains("allow") && out.allow.empty()) {
        return wrong_publishing("allow names no namespace: leave it out to allow all");
    }
    return {};
}

}  // namespace

Result<PublishSettings> publish_settings(const ValueMap& publish) {
    PublishSettings out;
    NL_TRY(out.proxy.http, listen_addresses(publish, "http"));
    NL_TRY(out.proxy.https, listen_addresses(publish, "https"));
    NL_TRY(out.proxy.tcp, listen_addresses(publish, "tcp"));
    out.proxy.redirect = flag_option(publish, "redirect", true);
    std::size_t threads = static_cast<std::size_t>(out.proxy.threads);
    NL_TRY_VOID(read_count(publish, "threads", kThreadsMax, threads));
    out.proxy.threads = static_cast<int>(threads);
    for (const std::string& text : texts(publish, "trusted_proxies")) {
        const auto network = io::proxy::Network::parse(text);
        if (!network) {
            return wrong_publishing("trusted_proxies: {}", network.error().message);
        }
        out.proxy.trusted.push_back(*network);
    }
    NL_TRY_VOID(read_limits(publish, out.proxy.limits));
    NL_TRY_VOID(read_certificates(publish, out));
    NL_TRY_VOID(read_allow(publish, out));
    return out;
}

std::vector<std::string_view> publish_keys() {
    return {
        "http",
        "https",
        "tcp",
        "redirect",
        "threads",
        "trusted_proxies",
        "allow",
        "certificate",
        "certificate_variables",
        "certificate_namespace",
        "token_file",
        "max_connections",
        "max_connections_per_client",
        "max_header_size",
        "header_timeout",
        "idle_timeout",
        "body_timeout",
        "connect_timeout",
        "response_timeout",
        "instance_wait"
    };
}

}  // namespace nl::agent
