// Routes of ACL policies and roles.
#include "api/access/acl.h"
#include "api/access/audited.h"
#include "api/handling/body.h"
#include "api/handling/cas.h"
#include "api/handling/named.h"
#include "api/handling/reading.h"
#include "api/handling/writing.h"
#include "api/status.h"
#include "base/uuid_prefix.h"
#include "policy/policy.h"
#include "state/commands/records.h"
#include "wire/json.h"

#include <algorithm>

namespace nl::api {
namespace {

Outcome refused(const Context&, const Applied& applied) {
    return coded_response(400, applied.result.error().message);
}

// ---- policies

bool holds_policy(const Context& c, std::string_view name) {
    return may_manage(c) || std::ranges::binary_search(policies_of(c, caller_of(c)), name);
}

model::ACLPolicyListStub policy_stub(const model::ACLPolicy& row) {
    model::ACLPolicyListStub stub;
    stub.name = row.name;
    stub.description = row.description;
    stub.job_acl = row.job_acl;
    stub.hash = row.hash;
    stub.create_index = row.create_index;
    stub.modify_index = row.modify_index;
    return stub;
}

/// All of them for who manages, else those of the caller.
Result<Look> list_held_policies(const Context& c, const ReadOptions& options) {
    std::vector<const model::ACLPolicy*> rows;
    for (const auto& policy : c.state.acl_policies(options.prefix)) {
        if (holds_policy(c, policy.name)) {
            rows.push_back(&policy);
        }
    }
    return of_table(
        list_named(
            rows, options, [](const auto& row) { return row.name; }, policy_stub
        ),
        c,
        TableId::AclPolicies
    );
}

Result<Look> policies(const Context& c, const Query& query) {
    return list_held_policies(c, query.options);
}

Result<Look> policy(const Context& c, const Query& query) {
    // What holds for everybody is shown to everybody.
    if (query.id != kAnonymousPolicy && !holds_policy(c, query.id)) {
        return fail(ErrorCode::PermissionDenied, "{}", kPermissionDenied);
    }
    const auto* row = c.state.acl_policy(query.id);
    if (row == nullptr) {
        return missing(c, TableId::AclPolicies, "ACL policy not found");
    }
    model::ACLPolicy shown = *row;
    if (const auto rules = policy::parse_policy(row->rules)) {
        shown.rules_json = policy::rules_json(*rules);
    }
    return Look{
        json_response(wire::to_json(shown)),
        row->modify_index,
        {state::watch_table(TableId::AclPolicies)},
        {}
    };
}

Outcome put_policy(const Request& request, const PathValues& path, const Context& context) {
    const auto body = body_object(request);
    const auto cas = cas_param(request);
    if (!body || !cas) {
        return error_response(body ? cas.error() : body.error());
    }
    NL_TRY(auto given, wire::from_value<model::ACLPolicy>(*body));
    model::ACLPolicy row = std::move(given);
    row.rules_json = {};
    if (row.name != path[0]) {
        return coded_response(400, "ACL policy name does not match request path");
    }
    std::vector<std::string> problems;
    if (!is_name(row.name)) {
        problems.push_back(fmt::format("invalid name '{}'", row.name));
    }
    if (const auto rules = policy::parse_policy(row.rules); !rules) {
        problems.push_back("failed to parse rules: " + rules.error().message);
    }
    if (row.description.size() > kDescriptionCharsMax) {
        problems.push_back(fmt::format("description longer than {}", kDescriptionCharsMax));
    }
    if (row.job_acl) {
        const model::JobACL& bound = *row.job_acl;
        if (!bound.job_id.empty() && bound.namespace_.empty()) {
            problems.emplace_back("namespace must be set to set job ID");
        }
        if (!bound.group.empty() && bound.job_id.empty()) {
            problems.emplace_back("job ID must be set to set group");
        }
        if (!bound.task.empty() && bound.group.empty()) {
            problems.emplace_back("group must be set to set task");
        }
    }
    if (!problems.empty()) {
        return invalid_response("policy", problems);
    }
    std::vector<std::string> parts{row.name, row.description, row.rules};
    if (row.job_acl) {
        const model::JobACL& bound = *row.job_acl;
        parts.insert(parts.end(), {bound.namespace_, bound.job_id, bound.group, bound.task});
    }
    row.hash = content_hash(parts);
    const auto* existing = context.state.acl_policy(row.name);
    const Index stands = existing != nullptr ? existing->modify_index : Index(0);
    if (*cas && **cas != stands) {
        return changed_since("policy", **cas, stands);
    }
    commands::AclPolicyUpsert command{{std::move(row)}};
    if (*cas) {
        command.expected = {stands};
    }
    return propose(
        command,
        context,
        answer_index,
        [request, path](const Context& now, const Applied& applied) -> Outcome {
            return applied.result.error().code == ErrorCode::Conflict
                       ? put_policy(request, path, now)
                       : refused(now, applied);
        }
    );
}

Outcome remove_policy(const Request&, const PathValues& path, const Context& context) {
    commands::AclPolicyDelete command{{path[0]}};
    return propose(command, context, answer_index);
}

/// Whether the caller may make a request: asked by agents that have no state to find it in. With
/// `who` the answer also says who that is, for their audit logs (audit::Auth, in binary form).
Outcome admission(const Request& request, const PathValues&, const Context& context) {
    Request asked;
    asked.method = text_param(request, "method");
    asked.path = text_param(request, "path");
    asked.headers = request.headers;
    asked.peer = request.peer;
    for (const auto& parameter : request.query) {
        if (parameter.name == "namespace") {
            asked.query.push_back(parameter);
        }
    }
    const Found found = find_route(asked.method, asked.path);
    if (found.route == nullptr) {
        return coded_response(404, "no API route matches this method and path");
    }
    NL_TRY(const auto& admitted, admit(asked, *found.route, found.values, context));
    if (admitted.hidden) {
        return denied();
    }
    Response out = empty_response();
    if (request.param("who")) {
        out.body = encode(auth_of(token_of(request), context));
    }
    return out;
}

// ---- roles

bool holds_role(const Context& c, const std::string& id) {
    const Caller& caller = caller_of(c);
    return may_manage(c) ||
           (caller.token &&
            std::ranges::find(caller.token->roles, id, &model::ACLTokenRoleLink::id) !=
                caller.token->roles.end());
}

Result<Look> roles(const Context& c, const Query& query) {
    std::vector<const model::ACLRole*> rows;
    for (const auto& role : c.state.acl_roles(uuid_text_prefix(query.options.prefix))) {
        if (holds_role(c, role.id)) {
            rows.push_back(&role);
        }
    }
    return of_table(
        list_named(rows, query.options, [](const auto& row) { return row.id; }),
        c,
        TableId::AclRoles
    );
}

Result<Look> role_look(const Context& c, const model::ACLRole* role) {
    if (role == nullptr && may_manage(c)) {
        return missing(c, TableId::AclRoles, "ACL role not found");
    }
    if (role == nullptr || !holds_role(c, role->id)) {
        return fail(ErrorCode::PermissionDenied, "{}", kPermissionDenied);
    }
    return Look{
        json_response(wire::to_json(*role)),
        role->modify_index,
        {state::watch_table(TableId::AclRoles)},
        {}
    };
}

Result<Look> role(const Context& c, const Query& query) {
    return role_look(c, c.state.acl_role(query.id));
}

Result<Look> role_by_name(const Context& c, const Query& query) {
    return role_look(c, c.state.acl_role_by_name(query.id));
}

Outcome put_role(const Request& request, const PathValues& path, const Context& context) {
    const auto body = body_object(request);
    const auto cas = cas_param(request);
    if (!body || !cas) {
        return error_response(body ? cas.error() : body.error());
    }
    NL_TRY(auto given, wire::from_value<model::ACLRole>(*body));
    model::ACLRole row = std::move(given);
    if (!path.values.empty() && row.id != path[0]) {
        return coded_response(400, "ACL role ID does not match request path");
    }
    std::vector<model::ACLRolePolicyLink> links;
    for (const auto& link : row.policies) {
        if (std::ranges::find(links, link) == links.end()) {
            links.push_back(link);
        }
    }
    row.policies = std::move(links);
    std::vector<std::string> problems;
    if (!is_name(row.name)) {
        problems.push_back(fmt::format("invalid name '{}'", row.name));
    }
    if (row.description.size() > kDescriptionCharsMax) {
        problems.push_back(fmt::format("description longer than {}", kDescriptionCharsMax));
    }
    if (row.policies.empty()) {
        problems.emplace_back("at least one policy should be specified");
    }
    if (!problems.empty()) {
        return invalid_response("role", problems);
    }
    if (row.id.empty()) {
        row.id = new_id(context).str();
    } else if (context.state.acl_role(row.id) == nullptr) {
        return coded_response(400, fmt::format("cannot find role {}", row.id));
    }
    const auto* namesake = context.state.acl_role_by_name(row.name);
    if (namesake != nullptr && namesake->id != row.id) {
        return coded_response(400, fmt::format("role with name {} already exists", row.name));
    }
    std::vector<std::string> parts{row.name, row.description};
    for (const auto& link : row.policies) {
        if (context.state.acl_policy(link.name) == nullptr) {
            return coded_response(400, fmt::format("cannot find policy {}", link.name));
        }
        parts.push_back(link.name);
    }
    row.hash = content_hash(parts);
    const std::string id = row.id;
    const auto* existing = context.state.acl_role(id);
    const Index stands = existing != nullptr ? existing->modify_index : Index(0);
    if (*cas && **cas != stands) {
        return changed_since("role", **cas, stands);
    }
    commands::AclRoleUpsert command{{std::move(row)}};
    // A role that is deleted at the same time must not come back.
    command.expected = {stands};
    return propose(
        command,
        context,
        [id](const Context& c, const Applied& applied) -> Outcome {
            const auto* stored = c.state.acl_role(id);
            Response out = json_response(stored != nullptr ? wire::to_json(*stored) : "null");
            out.headers.push_back({"X-Nomad-Index", fmt::format("{}", applied.index)});
            return out;
        },
        [request, path](const Context& now, const Applied& applied) -> Outcome {
            // Each change of the role by somebody else is one more try; they end.
            return applied.result.error().code == ErrorCode::Conflict ? put_role(request, path, now)
                                                                      : refused(now, applied);
        }
    );
}

Outcome remove_role(const Request&, const PathValues& path, const Context& context) {
    if (context.state.acl_role(path[0]) == nullptr) {
        return coded_response(500, "ACL role not found");
    }
    commands::AclRoleDelete command{{path[0]}};
    return propose(command, context, answer_index);
}

constexpr Route kAclPoliciesRoutes[] = {
    {{kGet, "/v1/acl/policies", Where::Server, "seen", ""},
     "List policies.",
     with_acls<reads<policies>>,
     {.answer = "[]ACLPolicyListStub", .timer = "acl.list_policies"}},
    {{kGet, "/v1/acl/policy/self", Where::Server, "any", ""},
     "List the caller's policies.",
     with_acls<reads<policies>>},
    {{kGet, "/v1/acl/policy/{name}", Where::Server, "seen", ""},
     "Read a policy.",
     with_acls<reads<policy>>,
     {.answer = "ACLPolicy", .timer = "acl.get_policy"}},
    {{kPut, "/v1/acl/policy/{name}", Where::Leader, "management", "cas"},
     "Write a policy.",
     with_acls<put_policy>,
     {.timer = "acl.upsert_policies", .global = Global::Always}},
    {{kDelete, "/v1/acl/policy/{name}", Where::Leader, "management", ""},
     "Delete a policy.",
     with_acls<remove_policy>,
     {.timer = "acl.delete_policies", .global = Global::Always}},
    {{kGet, "/v1/acl/admission", Where::Server, "anon", "method path who"},
     "Check whether the caller may make a request.",
     admission},
    {{kGet, "/v1/acl/roles", Where::Server, "seen", ""}, "List roles.", with_acls<reads<roles>>},
    {{kPut, "/v1/acl/role", Where::Leader, "management", "cas"},
     "Create a role.",
     with_acls<put_role>,
     {.global = Global::Always}},
    {{kGet, "/v1/acl/role/name/{name}", Where::Server, "any", ""},
     "Read a role by name.",
     with_acls<reads<role_by_name>>},
    {{kGet, "/v1/acl/role/{id}", Where::Server, "any", ""}, "Read a role.", with_acls<reads<role>>},
    {{kPut, "/v1/acl/role/{id}", Where::Leader, "management", "cas"},
     "Update a role.",
     with_acls<put_role>,
     {.global = Global::Always}},
    {{kDelete, "/v1/acl/role/{id}", Where::Leader, "management", ""},
     "Delete a role.",
     with_acls<remove_role>,
     {.global = Global::Always}},
};

}  // namespace

std::span<const Route> acl_policy_routes() {
    return kAclPoliciesRoutes;
}

}  // namespace nl::api
