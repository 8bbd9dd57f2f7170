// Routes of admission policies. Nomad has them in its Enterprise edition; the paths, objects and
// access rules are those of its documentation and client.
#include "api/access/acl.h"
#include "api/access/checked_write.h"
#include "api/handling/body.h"
#include "api/handling/named.h"
#include "api/handling/reading.h"
#include "api/handling/writing.h"
#include "api/route_list.h"
#include "policy/admission.h"
#include "state/commands/sentinel.h"
#include "state/features.h"
#include "state/queries/sentinel.h"
#include "wire/json.h"

namespace nl::api {
namespace {

/// Limits the cost of a job submission, which may evaluate every policy.
constexpr std::size_t kSentinelPoliciesMax = 500;

model::SentinelPolicyListStub stub_of(const model::SentinelPolicy& p) {
    return {
        p.name, p.description, p.scope, p.enforcement_level, p.hash, p.create_index, p.modify_index
    };
}

Result<Look> list_sentinel(const Context& c, const Query& query) {
    std::vector<const model::SentinelPolicy*> rows;
    for (const auto& row : state::sentinel_policies(c.state, query.options.prefix)) {
        rows.push_back(&row);
    }
    return of_table(
        list_named(
            rows, query.options, [](const auto& row) { return row.name; }, stub_of
        ),
        c,
        state::TableId::Namespaces
    );
}

Result<Look> get_sentinel(const Context& c, const Query& query) {
    return named_look(
        c,
        state::TableId::Namespaces,
        "Sentinel policy not found",
        state::sentinel_policy(c.state, query.id)
    );
}

Outcome put_sentinel(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(const auto& body, body_object(request));
    NL_TRY(auto row, wire::from_value<model::SentinelPolicy>(body));
    if (row.name.empty()) {
        row.name = path[0];
    }
    if (row.name != path[0]) {
        return text_response(400, "Sentinel policy name does not match request path");
    }
    if (!is_name(row.name)) {
        return text_response(
            400,
            fmt::format("invalid name \"{}\". Must match regex ^[a-zA-Z0-9-]{{1,128}}$", row.name)
        );
    }
    if (row.description.size() > kDescriptionCharsMax) {
        return text_response(400, fmt::format("description longer than {}", kDescriptionCharsMax));
    }
    if (row.enforcement_level.empty()) {
        row.enforcement_level = policy::kAdvisory;
    }
    NL_TRY_VOID(policy::check_sentinel_policy(row));
    std::size_t count = 0;
    for ([[maybe_unused]] const auto& one : state::sentinel_policies(context.state)) {
        ++count;
    }
    if (count >= kSentinelPoliciesMax &&
        state::sentinel_policy(context.state, row.name) == nullptr) {
        return text_response(
            500,
            fmt::format(
                "the limit of {} Sentinel policies has been reached; delete a policy first", count
            )
        );
    }
    row.hash =
        content_hash({row.name, row.description, row.scope, row.enforcement_level, row.policy});
    const model::SentinelPolicy* old = state::sentinel_policy(context.state, row.name);
    return propose_checked(
        "admission policy",
        state::commands::SentinelPolicyUpsert{{std::move(row)}},
        old,
        request,
        context,
        answer_index,
        state::has_checked_quota_writes(context.state)
    );
}

Outcome remove_sentinel(const Request&, const PathValues& path, const Context& context) {
    if (state::sentinel_policy(context.state, path[0]) == nullptr) {
        return text_response(404, "Sentinel policy not found");
    }
    state::commands::SentinelPolicyDelete command{{path[0]}};
    return propose(command, context, answer_index);
}

constexpr Route kSentinelRoutes[] = {
    {{kGet, "/v1/sentinel/policies", Where::Server, "sentinel:sentinel-read", ""},
     "List admission policies.",
     reads<list_sentinel>,
     {.answer = "[]SentinelPolicyListStub"}},
    {{kGet, "/v1/sentinel/policy/{name}", Where::Server, "sentinel:sentinel-read", ""},
     "Read an admission policy.",
     reads<get_sentinel>,
     {.answer = "SentinelPolicy"}},
    {{kPut, "/v1/sentinel/policy/{name}", Where::Leader, "sentinel:sentinel-submit", "cas"},
     "Write an admission policy.",
     put_sentinel,
     {.body = "SentinelPolicy", .global = Global::Always}},
    {{kDelete, "/v1/sentinel/policy/{name}", Where::Leader, "sentinel:sentinel-delete", ""},
     "Delete an admission policy.",
     remove_sentinel,
     {.global = Global::Always}},
};

}  // namespace

std::span<const Route> sentinel_routes() {
    return kSentinelRoutes;
}

}  // namespace nl::api
