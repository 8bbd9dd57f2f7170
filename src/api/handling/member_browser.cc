#include "api/handling/member_browser.h"

#include "api/routes.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>

namespace nl::api {
namespace {

constexpr auto kMemberBrowserRoutes = std::to_array<BrowserRoute>({
    {"GET", "/v1/acl/rights"},
    {"GET", "/v1/allocation/{id}"},
    {"GET", "/v1/allocations"},
    {"GET", "/v1/client/allocation/{alloc}/checks"},
    {"GET", "/v1/client/allocation/{alloc}/stats"},
    {"GET", "/v1/client/fs/logs/{alloc}"},
    {"GET", "/v1/deployments"},
    {"GET", "/v1/evaluation/{id}"},
    {"GET", "/v1/evaluations"},
    {"GET", "/v1/event/stream"},
    {"GET", "/v1/job/{id*}"},
    {"GET", "/v1/job/{id*}/allocations"},
    {"GET", "/v1/job/{id*}/deployments"},
    {"GET", "/v1/job/{id*}/evaluations"},
    {"GET", "/v1/job/{id*}/explain"},
    {"GET", "/v1/job/{id*}/items"},
    {"GET", "/v1/job/{id*}/logs"},
    {"GET", "/v1/job/{id*}/run"},
    {"GET", "/v1/job/{id*}/runs"},
    {"GET", "/v1/job/{id*}/scale"},
    {"GET", "/v1/job/{id*}/services"},
    {"GET", "/v1/job/{id*}/stats"},
    {"GET", "/v1/job/{id*}/submission"},
    {"GET", "/v1/job/{id*}/summary"},
    {"GET", "/v1/job/{id*}/verdict"},
    {"GET", "/v1/job/{id*}/versions"},
    {"GET", "/v1/jobs"},
    {"GET", "/v1/jobs/runs"},
    {"GET", "/v1/jobs/statuses"},
    {"GET", "/v1/kept-logs"},
    {"GET", "/v1/namespace/{name}"},
    {"GET", "/v1/namespaces"},
    {"GET", "/v1/node/pools"},
    {"GET", "/v1/overview"},
    {"GET", "/v1/queue/jobs"},
    {"GET", "/v1/queue/running"},
    {"GET", "/v1/queue/tenants"},
    {"GET", "/v1/regions"},
    {"GET", "/v1/services/instances"},
    {"GET", "/v1/services/published"},
    {"GET", "/v1/status/leader"},
    {"GET", "/v1/usage"},
    {"GET", "/v1/usage/gpus"},
    {"GET", "/v1/usage/job/{id*}"},
    {"GET", "/v1/usage/tasks"},
    {"GET", "/v1/verdicts"},
    // These only read.
    {"PUT", "/v1/jobs/statuses"},
    {"PUT", "/v1/search/fuzzy"},
    // These cancel and rerun.
    {"DELETE", "/v1/job/{id*}"},
    {"PUT", "/v1/job/{id*}/items/cancel"},
    {"PUT", "/v1/job/{id*}/run/again"},
    {"PUT", "/v1/job/{id*}/run/cancel"},
});

/// Stopping a job is allowed, but purging it would delete its results.
bool is_plain_stop_parameter(const NameValue& parameter) {
    return parameter.name == "namespace" || parameter.name == "no_shutdown_delay" ||
           (parameter.name == "purge" && parameter.value == "false");
}

}  // namespace

std::string browser_header_value(const BrowserGrant& grant) {
    return fmt::format("{}:{}", grant.trust_index, grant.expires.unix_ns);
}

std::optional<BrowserGrant> parse_browser_header(std::string_view value) {
    const std::size_t colon = value.find(':');
    if (colon == std::string_view::npos) {
        return std::nullopt;
    }
    BrowserGrant grant;
    std::from_chars(value.data(), value.data() + colon, grant.trust_index);
    std::from_chars(value.data() + colon + 1, value.data() + value.size(), grant.expires.unix_ns);
    return value == browser_header_value(grant) ? std::optional(grant) : std::nullopt;
}

std::span<const BrowserRoute> member_browser_routes() {
    return kMemberBrowserRoutes;
}

bool member_browser_may_send(const Request& request) {
    const Route* route = find_route(request.method, request.path).route;
    if (route == nullptr || request.header("upgrade")) {
        return false;
    }
    const bool is_listed = std::ranges::any_of(kMemberBrowserRoutes, [&](const BrowserRoute& one) {
        return one.method == request.method && one.pattern == route->pattern;
    });
    return is_listed && (request.method != "DELETE" ||
                         std::ranges::all_of(request.query, is_plain_stop_parameter));
}

}  // namespace nl::api
