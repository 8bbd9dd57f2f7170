#include "agent/config/features/publish_settings.h"

#include "agent/config/block_reader.h"

namespace nl::agent {
namespace {

constexpr std::int64_t kThreadsMax = 64;
constexpr std::int64_t kConnectionsMax = 1'000'000;

std::vector<std::string> listen_addresses(BlockReader& in, std::string_view key) {
    std::vector<std::string> out = in.texts(key);
    for (std::string& address : out) {
        if (address.starts_with(':') && address.rfind(':') == 0) {
            address.insert(0, "0.0.0.0");
        }
        const std::size_t colon = address.rfind(':');
        const bool fits = colon != std::string::npos && colon > 0 && colon + 1 < address.size() &&
                          address.find_first_not_of("0123456789", colon + 1) == std::string::npos;
        if (!fits) {
            in.refuse(
                "{} = \"{}\" is not an address with a port, such as \"0.0.0.0:80\" or \"[::]:80\"",
                key,
                address
            );
        }
    }
    return out;
}

void read_wait(BlockReader& in, std::string_view key, Duration least, Duration& out) {
    const std::string complaint =
        "must be a duration of at least " + to_string(least) + ", such as \"30s\"";
    in.time(key, out, least, kUnlimitedDuration, complaint);
}

void read_count(BlockReader& in, std::string_view key, std::int64_t most, std::size_t& out) {
    const std::int64_t given = in.number(key, static_cast<std::int64_t>(out));
    if (in.has(key) && (given < 1 || given > most)) {
        in.refuse("{} must be a number from 1 to {}", key, most);
    }
    out = static_cast<std::size_t>(given);
}

void read_limits(BlockReader& in, balancer::ProxyLimits& out) {
    read_count(in, "max_connections", kConnectionsMax, out.connections_max);
    read_count(in, "max_connections_per_client", kConnectionsMax, out.connections_per_client_max);
    if (in.has("max_header_size")) {
        constexpr std::uint64_t kLeast = 1 << 10;
        constexpr std::uint64_t kMost = 1 << 20;
        out.head_bytes_max = in.size("max_header_size", 0);
        if (out.head_bytes_max < kLeast || out.head_bytes_max > kMost) {
            in.refuse("max_header_size must be from 1KiB to 1MiB");
        }
    }
    read_wait(in, "header_timeout", seconds(1), out.head_timeout);
    read_wait(in, "idle_timeout", seconds(1), out.idle_timeout);
    read_wait(in, "body_timeout", seconds(1), out.body_timeout);
    read_wait(in, "connect_timeout", milliseconds(100), out.connect_timeout);
    read_wait(in, "response_timeout", seconds(1), out.answer_timeout);
    read_wait(in, "instance_wait", {}, out.instance_wait);
}

void read_certificates(BlockReader& in, PublishSettings& out) {
    const auto has_file = [](const ValueMap& block) { return block.contains("cert_file"); };
    for (const auto& [name, block] : in.labelled("certificate", has_file)) {
        BlockReader files(in, block);
        out.files.push_back({name, files.text("cert_file"), files.text("key_file")});
        if (out.files.back().cert_file.empty() || out.files.back().key_file.empty()) {
            in.refuse("certificate \"{}\" needs a cert_file and a key_file", name);
        }
    }
    out.variables =
        in.has("certificate_variables") ? in.text("certificate_variables") : "certificates";
    while (out.variables.ends_with('/')) {
        out.variables.pop_back();
    }
    out.variables_namespace = in.text("certificate_namespace");
    if (out.variables_namespace.empty()) {
        out.variables_namespace = "default";
    }
    out.token_file = in.text("token_file");
}

void read_allow(BlockReader& in, PublishSettings& out) {
    const ValueMap namespaces = in.block("allow");
    BlockReader allow(in, namespaces);
    for (const auto& [name, value] : namespaces) {
        std::vector<std::string>& hosts = out.allow[name];
        for (const std::string& text : allow.texts(name)) {
            // "*" allows any host name, and also port routes.
            const auto host = routing::read_host(text == "*" ? "" : text);
            if (!host || text.empty()) {
                in.refuse(
                    "allow: \"{}\" in namespace \"{}\" must be a host name such as "
                    "\"*.example.org\", or \"*\"",
                    text,
                    name
                );
                return;
            }
            hosts.push_back(*host);
        }
    }
    if (in.has("allow") && out.allow.empty()) {
        in.refuse("allow lists no namespaces: omit it to allow all");
    }
}

PublishSettings read_publish(BlockReader& in) {
    PublishSettings out;
    out.proxy.http = listen_addresses(in, "http");
    out.proxy.https = listen_addresses(in, "https");
    out.proxy.tcp = listen_addresses(in, "tcp");
    out.proxy.redirect = in.flag("redirect", true);
    if (in.has("require_encryption")) {
        out.require_encryption = in.flag("require_encryption", false);
    }
    auto threads = static_cast<std::size_t>(out.proxy.threads);
    read_count(in, "threads", kThreadsMax, threads);
    out.proxy.threads = static_cast<int>(threads);
    for (const std::string& text : in.texts("trusted_proxies")) {
        if (const auto network = balancer::Network::parse(text)) {
            out.proxy.trusted.push_back(*network);
        } else {
            in.refuse("trusted_proxies: {}", network.error().message);
        }
    }
    read_limits(in, out.proxy.limits);
    read_certificates(in, out);
    read_allow(in, out);
    return out;
}

}  // namespace

Result<PublishSettings> publish_settings(const ValueMap& publish) {
    BlockReader in("client.publish", publish);
    PublishSettings out = read_publish(in);
    NL_TRY_VOID(in.verdict());
    return out;
}

}  // namespace nl::agent
