#pragma once
// A published route: a host name and path prefix, or a TCP port. Routes are stored as service tags
// in fabio's format, so jobs written for fabio work unchanged:
//
//     urlprefix-www.example.org/shop          this host, and every path with this prefix
//     urlprefix-/shop strip=/shop             any host; the prefix is removed upstream
//     urlprefix-/shop proto=http              this path and its subpaths, but not "/shopping"
//     urlprefix-:5432 proto=tcp               a port
//
// `publish` blocks generate the third form, because fabio's tags match string prefixes. Its option
// has no effect in fabio.
//
// An unknown option makes the tag invalid, because it may be an access restriction.

#include "base/error.h"

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace nl::routing {

enum class Protocol : unsigned char { Http, Tcp };

struct Route {
    Protocol protocol{Protocol::Http};
    /// The lowercase host. "*.example.org" matches all subdomains, and "" matches any host.
    std::string host{};
    /// The path prefix, normalized by plain_path. "/shop" also matches "/shop/cart".
    std::string path{"/"};
    /// If true, "/shop" does not match "/shopping", and `path` has no trailing slash unless it is
    /// "/".
    bool in_segments{false};
    /// The published TCP port. Used only for Protocol::Tcp.
    std::int64_t port{};
    /// An optional prefix to remove from the path before forwarding.
    std::string strip{};
    /// A 1-based index into InstanceInfo::options, or 0. A reader that does not know this tag
    /// option leaves the route out, instead of publishing it without its access rules.
    std::size_t options{};

    friend auto operator<=>(const Route&, const Route&) = default;
    friend bool operator==(const Route&, const Route&) = default;
};

inline constexpr std::string_view kRouteTag = "urlprefix-";
inline constexpr std::size_t kPathMax = 1'024;

/// Validates and normalizes a Route::host. Errors: InvalidArgument.
Result<std::string> read_host(std::string_view text);
/// Validates and normalizes a Route::path for use with `in_segments`. Errors: InvalidArgument.
Result<std::string> read_path(std::string_view text);

/// Parses a route tag, or returns nullopt for other tags. Errors: InvalidArgument.
Result<std::optional<Route>> read_tag(std::string_view tag);
std::string write_tag(const Route& route);

/// Formats a route for display, such as "www.example.org/shop" or "port 5432".
std::string to_text(const Route& route);

/// Returns true if the route matches `path`, which must not include a query.
bool has_path(const Route& route, std::string_view path);

}  // namespace nl::routing
