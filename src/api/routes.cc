#include "api/routes.h"

#include "api/access/access.h"
#include "api/handling/body.h"
#include "api/regions/elsewhere.h"
#include "api/route_list.h"
#include "api/status.h"
#include "wire/value_json.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <utility>

namespace nl::api {
namespace {

/// What of the request outlives its handling: how to write the answer.
struct Finish {
    bool pretty = false;
    bool cors = false;
};

void finish_response(Response& response, Finish how) {
    if (how.pretty && !response.content().empty()) {
        const bool json = std::ranges::any_of(response.headers, [](const NameValue& field) {
            return field.name == "Content-Type" && field.value == "application/json";
        });
        if (json) {
            response.body = wire::prettify(response.own_body());
        }
    }
    if (how.cors) {
        response.headers.push_back({"Access-Control-Allow-Origin", "*"});
        response.headers.push_back({"Access-Control-Allow-Credentials", "true"});
    }
}

Outcome finished(Outcome outcome, Finish how) {
    if (auto* response = std::get_if<Response>(&outcome)) {
        finish_response(*response, how);
    } else if (auto* parked = std::get_if<Parked>(&outcome)) {
        parked->resume = [resume = std::move(parked->resume), how](
                             const Context& context, WaitEnd end
                         ) { return finished(resume(context, std::move(end)), how); };
    } else if (auto* stream = std::get_if<Stream>(&outcome); stream != nullptr && how.cors) {
        stream->headers.push_back({"Access-Control-Allow-Origin", "*"});
        stream->headers.push_back({"Access-Control-Allow-Credentials", "true"});
    }
    return outcome;
}

/// Browsers on another server's page read these.
bool has_cors(std::string_view path) {
    constexpr std::array<std::string_view, 7> kPrefixes{
        "/v1/client/identity",
        "/v1/client/fs/",
        "/v1/client/stats",
        "/v1/client/allocation/",
        "/v1/client/metadata",
        "/v1/vars",
        "/v1/var/",
    };
    return std::ranges::any_of(kPrefixes, [&](std::string_view prefix) {
        return path.starts_with(prefix);
    });
}

Methods method_bit(std::string_view method) {
    if (method == "GET" || method == "HEAD") {
        return kGet;
    }
    if (method == "PUT" || method == "POST") {
        return kPut;
    }
    return method == "DELETE" ? kDelete : 0;
}

/// What is said where a path ends before the name of an object.
struct MissingName {
    std::string_view path;
    std::int64_t status;
    std::string_view text;
};
constexpr std::array<MissingName, 22> kMissingNames{{
    {"/v1/node/", 500, "missing node ID"},
    {"/v1/allocation/", 500, "alloc lookup failed: index error: UUID must be 36 characters"},
    {"/v1/evaluation/",
     500,
     "failed to lookup eval: eval lookup failed: index error: UUID must be 36 characters"},
    {"/v1/deployment/", 500, "missing deployment ID"},
    {"/v1/client/fs/", 404, kInvalidMethod},
    {"/v1/client/allocation/", 404, "resource not found"},
    {"/v1/operator/keyring/key/", 500, "root key ID is required"},
    {"/v1/acl/policy/", 400, "Missing Policy Name"},
    {"/v1/acl/token/", 400, "Missing Token Accessor"},
    {"/v1/acl/role/", 400, "missing ACL role ID"},
    {"/v1/acl/role/name/", 400, "missing ACL role name"},
    {"/v1/acl/auth-method/", 400, "missing ACL auth-method name"},
    {"/v1/acl/binding-rule/", 400, "missing ACL binding rule ID"},
    {"/v1/namespace/", 400, "Missing Namespace Name"},
    {"/v1/quota/", 400, "Missing Quota Name"},
    {"/v1/service/", 400, "missing service name"},
    {"/v1/node/pool/", 404, "node pool not found"},
    {"/v1/scaling/policy/", 404, "policy not found"},
    {"/v1/volume/csi/", 404, "volume not found"},
    {"/v1/volume/host/", 404, "resource not found"},
    {"/v1/plugin/csi/", 404, "resource not found"},
    {"/v1/volumes/claim/", 404, "resource not found"},
}};

/// Paths that only begin others: whoever leaves out the slash after them is sent there.
constexpr auto kBeginnings = std::to_array<std::string_view>({
    "/ui",
    "/v1/acl/policy",
    "/v1/agent/keyring",
    "/v1/agent/pprof",
    "/v1/allocation",
    "/v1/client/allocation",
    "/v1/client/fs",
    "/v1/deployment",
    "/v1/evaluation",
    "/v1/job",
    "/v1/node",
    "/v1/node/pool",
    "/v1/operator/keyring",
    "/v1/operator/raft",
    "/v1/operator/upgrade-check",
    "/v1/plugin/csi",
    "/v1/scaling/policy",
    "/v1/service",
    "/v1/var",
    "/v1/volume/csi",
    "/v1/volume/host",
    "/v1/volumes/claim",
});

/// As Go's server sends on. Nothing below such a path is found without a name, so the query may
/// stay behind.
Response with_slash(const Request& request) {
    Response out{307, {{"Location", request.path + "/"}}, {}};
    if (request.method == "GET" || request.method == "HEAD") {
        out.headers.push_back({"Content-Type", "text/html; charset=utf-8"});
        out.body = fmt::format("<a href=\"{}/\">Temporary Redirect</a>.\n\n", request.path);
    }
    return out;
}

/// What is said of everything below a path that has no row of its own.
constexpr std::array<MissingName, 7> kUnknownBelow{{
    {"/v1/node/", 500, "node lookup failed: index error: UUID must be 36 characters"},
    {"/v1/evaluation/",
     500,
     "failed to lookup eval: eval lookup failed: index error: UUID must be 36 characters"},
    {"/v1/deployment/", 500, "deployment lookup failed: index error: UUID must be 36 characters"},
    {"/v1/client/fs/", 404, kInvalidMethod},
    {"/v1/operator/raft/", 404, kInvalidMethod},
    {"/v1/operator/keyring/", 405, kInvalidMethod},
    {"/v1/agent/keyring/", 404, "resource not found"},
}};

/// Below some paths Nomad looks at the rest itself, and words what it does not know.
Response unknown_path(std::string_view method, std::string_view path) {
    const auto* const missing = std::ranges::find(kMissingNames, path, &MissingName::path);
    if (missing != kMissingNames.end()) {
        return text_response(missing->status, std::string(missing->text));
    }
    for (const std::string_view call : {"ls", "stat", "readat", "cat", "stream", "logs"}) {
        if (path == fmt::format("/v1/client/fs/{}/", call)) {
            return text_response(400, "must provide a valid alloc id");
        }
    }
    const auto* const below = std::ranges::find_if(kUnknownBelow, [&](const MissingName& known) {
        return path.starts_with(known.path);
    });
    if (below != kUnknownBelow.end()) {
        // An object's id is looked for only to be read.
        const bool id = below->status == 500 && method != "GET";
        return text_response(
            id ? 405 : below->status, std::string(id ? kInvalidMethod : below->text)
        );
    }
    if (path.starts_with("/v1/operator/upgrade-check/")) {
        return text_response(404, fmt::format("Path {} not found", path));
    }
    if (path.starts_with("/v1/acl/role/") || path.starts_with("/v1/service/")) {
        return text_response(400, "invalid URI");
    }
    for (const std::string_view noun : {"/v1/allocation/", "/v1/client/allocation/"}) {
        if (path.starts_with(noun) && path.size() > noun.size()) {
            return text_response(404, "resource not found");
        }
    }
    return {404, {}, {}};
}

/// Paths of which Nomad says with another status than 405 that they do not have the method.
constexpr std::array<MissingName, 5> kOtherMethods{{
    {"/v1/operator/raft/configuration", 405, ""},
    {"/v1/operator/autopilot/configuration", 404, kInvalidMethod},
    {"/v1/operator/autopilot/health", 404, kInvalidMethod},
    {"/v1/operator/raft/peer", 404, kInvalidMethod},
    {"/v1/volume/host/", 404, "resource not found"},
}};

Response wrong_method(std::string_view path) {
    const auto* const other = std::ranges::find_if(kOtherMethods, [&](const MissingName& known) {
        return known.path.ends_with('/') ? path.starts_with(known.path) : path == known.path;
    });
    if (other == kOtherMethods.end()) {
        return text_response(405, std::string(kInvalidMethod));
    }
    return other->text.empty() ? Response{other->status, {}, {}}
                               : text_response(other->status, std::string(other->text));
}

/// Reads that Nomad answers whatever the method is.
constexpr auto kReadByAny = std::to_array<std::string_view>({
    "/v1/agent/monitor",
    "/v1/client/fs/",
    "/v1/client/stats",
    "/v1/volumes/claims",
});

bool is_read_by_any(std::string_view path) {
    return std::ranges::any_of(kReadByAny, [&](std::string_view known) {
        return known.ends_with('/') ? path.starts_with(known) : path == known;
    });
}

/// Requests whose body may say which namespace they are for, as Nomad's own structs do.
constexpr std::array<std::string_view, 6> kSayNamespace{
    "/v1/job/{id*}/revert",
    "/v1/job/{id*}/stable",
    "/v1/job/{id*}/evaluate",
    "/v1/job/{id*}/dispatch",
    "/v1/search",
    "/v1/search/fuzzy",
};

/// The request with the namespace of its body as a parameter, where only the body has one: access
/// is checked by what the handler then acts in.
std::optional<Request> with_body_namespace(const Request& request, const Route& route) {
    if (std::ranges::find(kSayNamespace, route.pattern) == kSayNamespace.end() ||
        !request.param("namespace").value_or("").empty()) {
        return {};
    }
    const auto body = optional_body(request);
    std::string said = body ? text_member(*body, "Namespace") : "";
    if (said.empty()) {
        return {};
    }
    Request out = request;
    std::erase_if(out.query, [](const NameValue& one) { return one.name == "namespace"; });
    out.query.push_back({"namespace", std::move(said)});
    return out;
}

/// What ends a path below a job: no job is reached by such a path, whatever the method.
constexpr auto kBelowJob = std::to_array<std::string_view>({
    "/evaluate",
    "/allocations",
    "/evaluations",
    "/periodic/force",
    "/plan",
    "/summary",
    "/dispatch",
    "/dispatch/payload",
    "/versions",
    "/revert",
    "/deployments",
    "/deployment",
    "/stable",
    "/scale",
    "/services",
    "/submission",
    "/actions",
    "/action",
});

/// Whether a row that takes ids with slashes in them must leave a path to others. What is nothing
/// but such an end is a name: a job may be called "plan".
bool is_below(const Route& route, std::string_view path) {
    path.remove_prefix(std::min(route.pattern.find('{'), path.size()));
    if (route.pattern == "/v1/node/pool/{name*}") {
        return path.ends_with("/nodes") || path.ends_with("/jobs");
    }
    const bool tag = (route.methods & kGet) != 0 && path.ends_with("/tag") &&
                     path.find("/versions/") != std::string_view::npos;
    return route.pattern == "/v1/job/{id*}" &&
           (tag || std::ranges::any_of(kBelowJob, [&](std::string_view end) {
                return path.ends_with(end);
            }));
}

std::string_view first_segment(std::string_view text) {
    return text.substr(0, text.find('/'));
}

/// "job" of "/v1/job/web": never a parameter, so a path needs to be compared with few rows.
std::string_view noun_of(std::string_view path) {
    path.remove_prefix(path.starts_with("/v1/") ? 3 : 0);
    return first_segment(path.substr(path.empty() ? 0 : 1));
}
/// Rows in their order.
using RowsByNoun = std::map<std::string_view, std::vector<const Route*>>;

}  // namespace

const Peer* ClusterView::peer(ServerId id) const {
    const auto found = std::ranges::find(peers, id, &Peer::id);
    return found == peers.end() || id == ServerId{} ? nullptr : &*found;
}

bool match_pattern(std::string_view pattern, std::string_view path, PathValues& values) {
    const std::size_t brace = pattern.find('{');
    if (brace == std::string_view::npos) {
        return pattern == path;
    }
    if (!path.starts_with(pattern.substr(0, brace))) {
        return false;
    }
    const std::size_t close = pattern.find('}', brace);
    const bool greedy = pattern[close - 1] == '*';
    const std::string_view rest_pattern = pattern.substr(close + 1);
    const std::string_view rest = path.substr(brace);
    const std::size_t depth = values.values.size();
    // A greedy parameter takes as much as it can; patterns have at most two, paths are short.
    std::size_t end = greedy ? rest.size() : first_segment(rest).size();
    while (end > 0) {
        values.values.emplace_back(rest.substr(0, end));
        if (match_pattern(rest_pattern, rest.substr(end), values)) {
            return true;
        }
        values.values.resize(depth);
        if (!greedy) {
            return false;
        }
        const std::size_t slash = rest.rfind('/', end - 1);
        end = slash == std::string_view::npos ? 0 : slash;
    }
    return false;
}

std::span<const Route> routes() {
    // Built on the stack of the first call and kept: the rows themselves are constants.
    static const std::vector<Route> kAll = [] {
        std::vector<Route> all;
        const auto add = [&all](std::span<const Route> rows) {
            all.insert(all.end(), rows.begin(), rows.end());
        };
        add(exec_routes());
        add(agent_control_routes());
        add(node_metadata_routes());
        add(node_identity_routes());
        add(eval_delete_routes());
        add(job_parse_routes());
        add(job_plan_routes());
        add(region_job_routes());
        add(explain_routes());
        add(object_explain_routes());
        add(job_restart_routes());
        add(job_step_routes());
        add(output_routes());
        add(job_write_routes());
        add(job_status_routes());
        add(job_run_routes());
        add(job_log_routes());
        add(kept_log_routes());
        add(usage_routes());
        add(job_routes());
        add(node_pool_routes());
        add(node_routes());
        add(node_usage_routes());
        add(allocation_routes());
        add(evaluation_routes());
        add(deployment_routes());
        add(namespace_routes());
        add(quota_routes());
        add(sentinel_routes());
        add(rights_routes());
        add(acl_token_routes());
        add(acl_policy_routes());
        add(acl_method_routes());
        add(acl_login_routes());
        add(global_object_routes());
        add(variable_routes());
        add(keyring_routes());
        add(client_routes());
        add(agent_routes());
        add(status_routes());
        add(search_routes());
        add(operator_routes());
        add(rebalance_routes());
        add(notification_routes());
        add(service_routes());
        add(service_instance_routes());
        add(host_volume_routes());
        add(volume_routes());
        add(scaling_routes());
        add(csi_volume_routes());
        add(event_routes());
        add(dashboard_routes());
        return all;
    }();
    return kAll;
}

Found find_route(std::string_view method, std::string_view path) {
    static const RowsByNoun kRows = [] {
        RowsByNoun rows;
        for (const Route& route : routes()) {
            rows[noun_of(route.pattern)].push_back(&route);
        }
        return rows;
    }();
    const Methods bit = is_read_by_any(path) ? kGet : method_bit(method);
    Found found;
    const auto rows = kRows.find(noun_of(path));
    if (rows == kRows.end()) {
        return found;
    }
    for (const Route* route : rows->second) {
        PathValues values;
        if (!match_pattern(route->pattern, path, values)) {
            continue;
        }
        if ((route->methods & bit) != 0 && !is_below(*route, path)) {
            found.route = route;
            found.values = std::move(values);
            found.wrong_method = false;
            return found;
        }
        found.wrong_method = true;
    }
    return found;
}

Outcome handle(const Request& request, const Context& context) {
    const auto pretty = request.param("pretty");
    const bool cors = has_cors(request.path);
    // Only browsers on another server's page say where they are from, and read what this adds.
    const Finish how{pretty && *pretty != "0", cors && request.header("origin").has_value()};
    // Without that header it is no preflight but a request like any other.
    if (request.method == "OPTIONS" && cors && request.header("access-control-request-method")) {
        Response preflight{200, {}, {}};
        preflight.headers.push_back({"Access-Control-Allow-Methods", "HEAD, GET, PUT, POST, DELETE"}
        );
        preflight.headers.push_back({"Access-Control-Allow-Headers", "*"});
        finish_response(preflight, how);
        return preflight;
    }
    if (std::ranges::find(kBeginnings, request.path) != kBeginnings.end()) {
        return with_slash(request);
    }
    const Found found = find_route(request.method, request.path);
    if (found.route == nullptr) {
        return finished(
            found.wrong_method ? wrong_method(request.path)
                               : unknown_path(request.method, request.path),
            how
        );
    }
    const Route& route = *found.route;
    if (route.speaks == Speaks::WebSocket) {
        // Its token may come in the first message: the session asks for access itself.
        return route.handler(request, found.values, context);
    }
    if (asks_other_region(request, route, context)) {
        return finished(text_response(500, std::string(kNoRegion)), how);
    }
    if (route.where != Where::Local && !context.state) {
        return finished(text_response(500, std::string(kNoLeader)), how);
    }
    const std::optional<Request> whole = with_body_namespace(request, route);
    Outcome answer = handle_admitted(whole ? *whole : request, route, found.values, context);
    // Nomad tells an index with a refused write of a variable too.
    if (auto* refused = std::get_if<Response>(&answer);
        refused != nullptr && refused->status == 403 && route.where == Where::Leader &&
        route.pattern == "/v1/var/{path*}") {
        refused->headers.push_back({"X-Nomad-Index", "0"});
    }
    return finished(std::move(answer), how);
}

}  // namespace nl::api
