#include "agent/http/http_guard.h"

#include "agent/config/owner_rule.h"
#include "base/letters.h"
#include "io/http/server.h"

#include <fmt/format.h>

#include <algorithm>

namespace nl::agent {
namespace {

/// Without the port; an IPv6 address keeps its brackets.
std::string host_part(std::string_view authority) {
    const std::size_t bracket = authority.find(']');
    const std::size_t colon = authority.find(':', bracket == std::string_view::npos ? 0 : bracket);
    std::string host = lower_case(authority.substr(0, colon));
    if (host.ends_with('.')) {
        host.pop_back();
    }
    return host;
}

bool is_address(std::string_view host) {
    return host.starts_with('[') ||
           (!host.empty() && host.find_first_not_of("0123456789.") == std::string_view::npos);
}

bool is_own_name(std::string_view host, const HttpGuard& guard) {
    return host.empty() || is_address(host) || host == "localhost" ||
           host.ends_with(".localhost") ||
           std::ranges::any_of(guard.names, [&](const std::string& name) {
               return lower_case(name) == host;
           });
}

api::Response text(std::int64_t status, std::string body) {
    return {status, {{"Content-Type", "text/plain; charset=utf-8"}}, std::move(body)};
}

/// "host:port" of an origin; "" for "null" and what is no origin.
std::string_view authority_of(std::string_view origin) {
    const std::size_t slashes = origin.find("://");
    return slashes == std::string_view::npos ? std::string_view() : origin.substr(slashes + 3);
}

/// `name` in lower case.
bool is_named(const api::NameValue& field, std::string_view name) {
    return std::ranges::equal(field.name, name, [](char given, char wanted) {
        return lower_case(given) == wanted;
    });
}

bool carries_token(const api::Request& request) {
    return request.header("x-nomad-token").value_or("") != "" ||
           request.header("authorization").value_or("").starts_with("Bearer ");
}

}  // namespace

std::optional<api::Response> refuse_stranger(const api::Request& request) {
    if (!request.header(io::http::kStrangerHeader)) {
        return {};
    }
    const std::string& path = request.path;
    const bool is_probe = path == "/v1/agent/health" || path == "/v1/status/leader" ||
                          path == "/v1/status/peers" || path == "/.well-known/jwks.json" ||
                          path == "/.well-known/openid-configuration";
    if (is_probe && (request.method == "GET" || request.method == "HEAD")) {
        return {};
    }
    return text(403, stranger_error().message);
}

std::optional<api::Response> refuse_foreign(const api::Request& request, const HttpGuard& guard) {
    if (auto refused = refuse_stranger(request)) {
        return refused;
    }
    if (request.peer.empty()) {
        // A unix socket: no browser reaches it.
        return {};
    }
    const std::string_view host = request.header("host").value_or("");
    if (guard.loopback_only && !is_own_name(host_part(host), guard)) {
        return text(
            421,
            fmt::format(
                "host name \"{}\" is not allowed, because this agent listens only on loopback; use localhost",
                host_part(host)
            )
        );
    }
    const auto origin = request.header("origin");
    if (!origin || lower_case(authority_of(*origin)) == lower_case(host) ||
        carries_token(request)) {
        return {};
    }
    const bool upgrade = request.header("upgrade").has_value();
    const bool reads =
        (request.method == "GET" || request.method == "HEAD" || request.method == "OPTIONS") &&
        !upgrade;
    // A page of another server of the cluster reads files and logs here; on the loopback interface
    // there is no such page.
    if (reads && !guard.loopback_only) {
        return {};
    }
    // The token comes with the first message, and nothing is done before it.
    if (upgrade && guard.acl_enabled && request.param("ws_handshake")) {
        return {};
    }
    return text(
        403, fmt::format("cross-origin requests from \"{}\" require a token", *origin)
    );
}

void add_browser_headers(std::vector<api::NameValue>& headers) {
    bool html = false;
    bool nosniff = false;
    bool policy = false;
    bool cache = false;
    for (const api::NameValue& field : headers) {
        html = html || (is_named(field, "content-type") && field.value.starts_with("text/html"));
        nosniff = nosniff || is_named(field, "x-content-type-options");
        policy = policy || is_named(field, "content-security-policy");
        cache = cache || is_named(field, "cache-control");
    }
    if (!cache) {
        // Secrets stay off the browser's disk, and two that follow the same log do not wait for
        // each other.
        headers.push_back({"Cache-Control", "no-store"});
    }
    if (!nosniff) {
        headers.push_back({"X-Content-Type-Options", "nosniff"});
    }
    if (!policy) {
        headers.push_back(
            {"Content-Security-Policy",
             html
                 ? "default-src 'self' data: 'unsafe-inline'; connect-src *; frame-ancestors 'none'"
                 : "default-src 'none'; frame-ancestors 'none'"}
        );
    }
}

}  // namespace nl::agent
