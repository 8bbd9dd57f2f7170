#include "api/routes.h"

#include "api/handling/access.h"
#include "api/consul/consul.h"
#include "api/handling/body.h"
#include "api/handling/contained.h"
#include "api/handling/params.h"
#include "api/regions/elsewhere.h"
#include "api/route_list.h"
#include "api/status.h"
#include "api/unrouted.h"
#include "base/fault_injection.h"
#include "wire/value_json.h"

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

/// Browsers on another server's page read all below these, also what is said of paths without a
/// row.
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

/// The request with the namespace of its body as a parameter, where only the body has one: access
/// is checked by what the handler then acts in.
std::optional<Request> with_body_namespace(const Request& request, const Route& route) {
    if (!route.namespace_in_body || !request.param("namespace").value_or("").empty()) {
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

std::string_view first_segment(std::string_view text) {
    return text.substr(0, text.find('/'));
}

/// "job" of "/v1/job/web": never a parameter, so a path needs to be compared with few rows.
std::string_view noun_of(std::string_view path) {
    path.remove_prefix(path.starts_with("/v1/") ? 3 : 0);
    return first_segment(path.substr(path.empty() ? 0 : 1));
}

/// A row, and what other rows have reserved of the ends of its paths.
struct Candidate {
    const Route* route;
    std::vector<std::string_view> reserved_ends;
};
/// Rows in their order.
using RowsByNoun = std::map<std::string_view, std::vector<Candidate>>;

RowsByNoun rows_by_noun() {
    RowsByNoun rows;
    for (const Route& route : routes()) {
        Candidate row{&route, {}};
        for (const Route& other : routes()) {
            if (other.reserves_end && route.pattern.ends_with("*}") &&
                other.pattern.starts_with(route.pattern)) {
                row.reserved_ends.push_back(other.pattern.substr(route.pattern.size()));
            }
        }
        rows[noun_of(route.pattern)].push_back(std::move(row));
    }
    return rows;
}

/// Whether a row that takes ids with slashes in them must leave a path to others.
bool is_reserved(const Candidate& row, std::string_view path) {
    if (row.reserved_ends.empty()) {
        return false;
    }
    const Route& route = *row.route;
    path.remove_prefix(route.pattern.find('{'));
    // The one end with a parameter in it, which Nomad keeps from reads only.
    const bool tag = (route.methods & kGet) != 0 && path.ends_with("/tag") &&
                     path.find("/versions/") != std::string_view::npos &&
                     noun_of(route.pattern) == "job";
    return tag || std::ranges::any_of(row.reserved_ends, [&](std::string_view end) {
               return path.ends_with(end);
           });
}

}  // namespace

Methods method_bit(std::string_view method) {
    if (method == "GET" || method == "HEAD") {
        return kGet;
    }
    if (method == "PUT" || method == "POST") {
        return kPut;
    }
    return method == "DELETE" ? kDelete : 0;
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

#define NL_DECLARE_ROWS(rows) std::span<const Route> rows();
NL_ROUTE_FILES(NL_DECLARE_ROWS)
#undef NL_DECLARE_ROWS

std::span<const Route> routes() {
    static const std::vector<Route> kAll = [] {
        std::vector<Route> all;
#define NL_CALL_ROWS(rows) rows(),
        for (const std::span<const Route> rows : {NL_ROUTE_FILES(NL_CALL_ROWS)}) {
            all.insert(all.end(), rows.begin(), rows.end());
        }
#undef NL_CALL_ROWS
        return all;
    }();
    return kAll;
}

Found find_route(std::string_view method, std::string_view path) {
    static const RowsByNoun kRows = rows_by_noun();
    const Methods bit = method_bit(method);
    Found found;
    const auto rows = kRows.find(noun_of(path));
    if (rows == kRows.end()) {
        return path.starts_with(consul::kPathPrefix) ? consul::find_row(method, path) : found;
    }
    for (const Candidate& row : rows->second) {
        const Route* route = row.route;
        PathValues values;
        if (!match_pattern(route->pattern, path, values)) {
            continue;
        }
        if ((route->any_method || (route->methods & bit) != 0) && !is_reserved(row, path)) {
            found.route = route;
            found.values = std::move(values);
            found.wrong_method = false;
            return found;
        }
        found.wrong_method = true;
    }
    return found;
}

namespace {

/// As find_route, but "/v1/job/shop%2Flogs" reads the job "shop/logs" if there is one. Nomad does
/// not reserve the ends of our own routes, so a job's ID may have one.
Found find_route_or_job(const Request& request, const Context& context) {
    constexpr std::string_view kJob = "/v1/job/";
    Found found = find_route(request.method, request.path);
    const bool may_name_job = request.method == "GET" && found.route != nullptr &&
                              !found.route->reserves_end && request.path.starts_with(kJob) &&
                              request.raw_path.starts_with(kJob) &&
                              request.raw_path.find('/', kJob.size()) == std::string::npos;
    if (may_name_job && context.state &&
        context.state.job(namespace_of(request), request.path.substr(kJob.size())) != nullptr) {
        found = find_route("GET", "/v1/job/ID");
        found.values = {{request.path.substr(kJob.size())}};
    }
    return found;
}

Outcome dispatch(const Request& request, const Context& context) {
    fault_point("request", request.path);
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
    if (lacks_slash(request.path)) {
        return with_slash(request);
    }
    const Found found = find_route_or_job(request, context);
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
        return finished(error_response(500, unknown_region()), how);
    }
    if (route.where != Where::Local && !context.state) {
        return finished(no_leader_response(), how);
    }
    const std::optional<Request> whole = with_body_namespace(request, route);
    Outcome answer = handle_admitted(whole ? *whole : request, route, found.values, context);
    if (auto* refused = std::get_if<Response>(&answer);
        refused != nullptr && refused->status == 403 && route.index_when_denied) {
        refused->headers.push_back({"X-Nomad-Index", "0"});
    }
    return finished(std::move(answer), how);
}

}  // namespace

Outcome handle(const Request& request, const Context& context) {
    return handle_contained([&] { return dispatch(request, context); });
}

}  // namespace nl::api
