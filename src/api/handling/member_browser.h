#pragma once
// What a team member's browser may request, and how its node marks those requests for the servers
// (docs/adr/0301-members-in-the-browser.md).

#include "api/request.h"
#include "base/time.h"

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace nl::api {

/// A member requests a link here, through the team's socket.
inline constexpr std::string_view kMemberSignInPath = "/v1/submitter/sign-in";
/// The browser exchanges the link's code here, and signs out.
inline constexpr std::string_view kMemberSessionPath = "/v1/submitter/session";

/// Accompanies a member's proof. It only takes rights away, so it needs no signature.
inline constexpr std::string_view kMemberBrowserHeader = "x-nomad-lite-browser";

struct BrowserGrant {
    /// The index at which the node became trusted. Trusting it again does not revive a session.
    std::uint64_t trust_index{};
    WallTime expires{};
};
std::string browser_header_value(const BrowserGrant& grant);
std::optional<BrowserGrant> parse_browser_header(std::string_view value);

struct BrowserRoute {
    std::string_view method;
    std::string_view pattern;
};
/// The only routes that a member's browser can reach. A new route is closed until it is listed.
std::span<const BrowserRoute> member_browser_routes();

/// Returns true if the request reads, or cancels or reruns existing work.
bool member_browser_may_send(const Request& request);

}  // namespace nl::api
