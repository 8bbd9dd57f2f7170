#include "balancer/forwarding.h"

#include "base/letters.h"
#include "routing/path.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <iterator>

namespace nl::balancer {
namespace {

bool is_same(std::string_view one, std::string_view other) {
    return std::ranges::equal(one, other, [](char a, char b) {
        return lower_case(a) == lower_case(b);
    });
}

/// Calls `each` for every item of a comma-separated list.
template <class Each>
void for_items(std::string_view list, Each each) {
    while (!list.empty()) {
        const std::size_t comma = std::min(list.find(','), list.size());
        std::string_view item = list.substr(0, comma);
        list.remove_prefix(std::min(comma + 1, list.size()));
        const std::size_t begin = std::min(item.find_first_not_of(" \t"), item.size());
        item.remove_prefix(begin);
        item = item.substr(0, item.find_last_not_of(" \t") + 1);
        if (!item.empty()) {
            each(item);
        }
    }
}

std::string_view first_item(std::string_view list) {
    std::string_view out;
    for_items(list, [&](std::string_view item) { out = out.empty() ? item : out; });
    return out;
}

/// The protocol in "Forwarded: for=192.0.2.7;proto=https" (RFC 7239).
std::string_view proto_of(std::string_view forwarded) {
    constexpr std::string_view kName = "proto=";
    std::string_view element = first_item(forwarded);
    while (!element.empty()) {
        std::string_view pair = element.substr(0, element.find(';'));
        element.remove_prefix(std::min(pair.size() + 1, element.size()));
        pair.remove_prefix(std::min(pair.find_first_not_of(' '), pair.size()));
        if (pair.size() > kName.size() && is_same(pair.substr(0, kName.size()), kName)) {
            pair.remove_prefix(kName.size());
            return pair.starts_with('"') ? pair.substr(1, pair.find('"', 1) - 1) : pair;
        }
    }
    return {};
}

/// Returns the original client's protocol, or a list that starts with it.
std::string_view protocol_of(const Head& request, const Caller& from) {
    if (from.is_trusted) {
        if (const auto reported = request.value(FieldKind::ForwardedProto); !reported.empty()) {
            return reported;
        }
        for (const Head::Field& field : request.fields) {
            if (field.kind == FieldKind::Forwarded && is_same(request[field.name], "forwarded")) {
                if (const auto reported = proto_of(request[field.value]); !reported.empty()) {
                    return reported;
                }
            }
        }
    }
    return from.is_tls ? "https" : "http";
}

/// Returns the path prefix that this proxy and earlier ones have stripped.
std::string prefix_of(const Head& request, const Caller& from, std::string_view strip) {
    std::string out;
    for (const Head::Field& field : request.fields) {
        if (from.is_trusted && field.kind == FieldKind::ForwardedPrefix) {
            for_items(request[field.value], [&](std::string_view prefix) {
                out += prefix.substr(0, prefix.find_last_not_of('/') + 1);
            });
        }
    }
    return out + std::string(strip);
}

/// Returns the hop-by-hop headers listed in the Connection header.
std::vector<std::string_view> named_by_connection(const Head& head) {
    std::vector<std::string_view> out;
    for (const Head::Field& field : head.fields) {
        if (field.kind == FieldKind::Connection) {
            for_items(head[field.value], [&](std::string_view name) {
                if (!is_same(name, "close") && !is_same(name, "keep-alive") &&
                    !is_same(name, "upgrade")) {
                    out.push_back(name);
                }
            });
        }
    }
    return out;
}

void write_others(
    const Head& head, const std::vector<std::string_view>& left_out, std::string& out
) {
    for (const Head::Field& field : head.fields) {
        const std::string_view name = head[field.name];
        if (field.kind == FieldKind::Other &&
            std::ranges::none_of(left_out, [&](auto other) { return is_same(name, other); })) {
            append_field(out, name, head[field.value]);
        }
    }
}

bool is_host_character(char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           std::string_view("-._~:[]").contains(c);
}

}  // namespace

Result<Destination> destination_of(const Head& request) {
    Destination out;
    out.authority = request.value(FieldKind::Host);
    std::string_view target = request[request.target];
    for (const std::string_view scheme : {"http://", "https://"}) {
        if (target.size() > scheme.size() && is_same(target.substr(0, scheme.size()), scheme)) {
            target.remove_prefix(scheme.size());
            const std::size_t end = std::min(target.find_first_of("/?"), target.size());
            out.authority = target.substr(0, end);
            target.remove_prefix(end);
            target = target.empty() ? "/" : target;
            break;
        }
    }
    const bool whole_server = target == "*" && request[request.method] == "OPTIONS";
    if (!target.starts_with('/') && !whole_server) {
        return fail(ErrorCode::InvalidArgument, "the request target has no path");
    }
    if (!std::ranges::all_of(out.authority, is_host_character)) {
        return fail(ErrorCode::InvalidArgument, "invalid Host header");
    }
    const std::size_t question = std::min(target.find('?'), target.size());
    if (whole_server) {
        out.path = target;
    } else {
        NL_TRY(out.path, routing::plain_path(target.substr(0, question)));
    }
    out.query = target.substr(question);
    std::string_view host = out.authority;
    if (const std::size_t colon = host.rfind(':');
        colon != std::string_view::npos && host.find(']', colon) == std::string_view::npos) {
        host = host.substr(0, colon);
    }
    if (host.ends_with('.')) {
        host.remove_suffix(1);
    }
    out.host = lower_case(host);
    return out;
}

bool is_over_tls(const Head& request, const Caller& from) {
    const std::string_view protocol = first_item(protocol_of(request, from));
    return is_same(protocol, "https") || is_same(protocol, "wss");
}

bool requests_upgrade(const Head& request) {
    const std::string_view protocol = request.value(FieldKind::Upgrade);
    // An h2c upgrade would let later requests bypass routing.
    return request.wants_upgrade && request.version == 11 && request.body == BodyKind::None &&
           !protocol.empty() && protocol.find(',') == std::string_view::npos &&
           !is_same(protocol, "h2c");
}

bool is_repeatable(std::string_view method) {
    constexpr std::array<std::string_view, 6> kRepeatable{
        "GET", "HEAD", "OPTIONS", "PUT", "DELETE", "TRACE"
    };
    return std::ranges::find(kRepeatable, method) != kRepeatable.end();
}

bool is_preflight(const Head& request) {
    return request[request.method] == "OPTIONS" && request.body == BodyKind::None &&
           !request.value("origin").empty() &&
           !request.value("access-control-request-method").empty();
}

std::size_t find_own_path(std::string_view location, std::string_view authority) {
    for (const std::string_view start : {"http://", "https://", "//"}) {
        if (is_same(location.substr(0, start.size()), start)) {
            const std::size_t path = location.find('/', start.size());
            const bool is_own =
                path != std::string_view::npos &&
                is_same(location.substr(start.size(), path - start.size()), authority);
            return is_own ? path : std::string_view::npos;
        }
    }
    return location.starts_with('/') ? 0 : std::string_view::npos;
}

void write_request(
    const Head& request,
    const Destination& to,
    const Caller& from,
    std::string_view strip,
    std::string& out
) {
    out += request[request.method];
    out += ' ';
    const bool is_stripped = strip.size() > 1 && to.path.starts_with(strip);
    if (!is_stripped) {
        strip = {};
    }
    const std::string_view path = std::string_view(to.path).substr(strip.size());
    if (strip.empty() || path.starts_with('/')) {
        out += path;
    } else {
        // Stripping "/shop" from "/shop../x" leaves a path that must be normalized again.
        out += routing::plain_path(fmt::format("/{}", path)).value_or("/");
    }
    out += to.query;
    out += " HTTP/1.1\r\n";
    append_field(out, "Host", to.authority);
    write_others(request, named_by_connection(request), out);
    if (requests_upgrade(request)) {
        append_field(out, "Connection", "Upgrade");
        append_field(out, "Upgrade", request.value(FieldKind::Upgrade));
    }
    if (request.body == BodyKind::Chunked) {
        append_field(out, "Transfer-Encoding", "chunked");
    } else if (request.body == BodyKind::Length ||
               !request.value(FieldKind::ContentLength).empty()) {
        fmt::format_to(std::back_inserter(out), "Content-Length: {}\r\n", request.length);
    }
    out += "X-Forwarded-For: ";
    std::string_view host = to.authority;
    if (from.is_trusted) {
        for (const Head::Field& field : request.fields) {
            if (field.kind == FieldKind::ForwardedFor) {
                out += request[field.value];
                out += ", ";
            }
        }
        const std::string_view said_host = request.value(FieldKind::ForwardedHost);
        host = said_host.empty() ? host : said_host;
    }
    out += from.address;
    out += "\r\n";
    append_field(out, "X-Forwarded-Host", host);
    append_field(out, "X-Forwarded-Proto", protocol_of(request, from));
    if (const std::string prefix = prefix_of(request, from, strip); !prefix.empty()) {
        append_field(out, "X-Forwarded-Prefix", prefix);
    }
    for (const Head::Field& field : request.fields) {
        if (from.is_trusted && field.kind == FieldKind::ForwardedOther) {
            append_field(out, request[field.name], request[field.value]);
        }
    }
    out += "\r\n";
}

void write_response(const Head& response, const ResponseFraming& form, std::string& out) {
    fmt::format_to(std::back_inserter(out), "HTTP/1.1 {} ", response.status);
    out += response[response.reason];
    out += "\r\n";
    // Forwarding headers in a response are passed through unchanged.
    for (const Head::Field& field : response.fields) {
        const bool is_forwarded = field.kind >= FieldKind::Forwarded;
        if (is_forwarded || field.kind == FieldKind::Host) {
            append_field(out, response[field.name], response[field.value]);
        }
    }
    write_others(response, named_by_connection(response), out);
    if (response.status == 101) {
        append_field(out, "Connection", "Upgrade");
        append_field(out, "Upgrade", response.value(FieldKind::Upgrade));
        out += "\r\n";
        return;
    }
    const std::string_view length = response.value(FieldKind::ContentLength);
    if (form.body == BodyKind::Chunked) {
        append_field(out, "Transfer-Encoding", "chunked");
    } else if (form.body != BodyKind::UntilClose && !length.empty()) {
        // This includes responses to HEAD, which have a length but no body.
        fmt::format_to(std::back_inserter(out), "Content-Length: {}\r\n", response.length);
    }
    if (response.status >= 200 && !form.keep_alive) {
        out += "Connection: close\r\n";
    } else if (form.is_http10) {
        out += "Connection: keep-alive\r\n";
    }
    out += "\r\n";
}

std::string_view reason_of(int status) {
    constexpr std::array<std::pair<int, std::string_view>, 14> kReasons{
        {{301, "Moved Permanently"},
         {308, "Permanent Redirect"},
         {400, "Bad Request"},
         {401, "Unauthorized"},
         {403, "Forbidden"},
         {404, "Not Found"},
         {408, "Request Timeout"},
         {413, "Content Too Large"},
         {429, "Too Many Requests"},
         {431, "Request Header Fields Too Large"},
         {500, "Internal Server Error"},
         {502, "Bad Gateway"},
         {503, "Service Unavailable"},
         {504, "Gateway Timeout"}}
    };
    const auto found =
        std::ranges::find(kReasons, status, &std::pair<int, std::string_view>::first);
    return found == kReasons.end() ? "Unknown" : found->second;
}

std::string proxy_response(
    int status,
    std::string_view text,
    std::string_view fields,
    bool keep_alive,
    std::string_view type
) {
    return fmt::format(
        "HTTP/1.1 {} {}\r\nContent-Type: {}; charset=utf-8\r\nX-Content-Type-Options: "
        "nosniff\r\nCache-Control: no-store\r\nContent-Length: {}\r\n{}{}\r\n{}\n",
        status,
        reason_of(status),
        type,
        text.size() + 1,
        fields,
        keep_alive ? "" : "Connection: close\r\n",
        text
    );
}

}  // namespace nl::balancer
