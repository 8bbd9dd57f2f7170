#include "api/access/audited.h"

#include "api/handling/body.h"
#include "api/routes.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

namespace nl::api {
namespace {

/// Larger bodies are not parsed to find the object's name.
constexpr std::size_t kBodyMax = 1 << 20;

/// Returns the object type of the first path parameter, based on the access rule or the preceding
/// segment.
std::string_view kind_of(const Route& route) {
    constexpr std::array<std::pair<std::string_view, std::string_view>, 4> kByRule{{
        {"alloc:", "allocation"},
        {"eval:", "evaluation"},
        {"deployment:", "deployment"},
        {"scaling:", "scaling-policy"},
    }};
    for (const auto& [rule, kind] : kByRule) {
        if (route.rule.starts_with(rule)) {
            return kind;
        }
    }
    std::string_view before = route.pattern.substr(0, route.pattern.find('{'));
    before.remove_suffix(before.ends_with('/') ? 1 : 0);
    return before.substr(before.rfind('/') + 1);
}

/// Returns the singular form of the last path segment, such as "job" for "jobs".
std::string one_of(std::string_view path) {
    std::string word(path.substr(path.rfind('/') + 1));
    if (word.ends_with("ies")) {
        word.replace(word.size() - 3, 3, "y");
    } else if (word.ends_with('s')) {
        word.pop_back();
    }
    return word;
}

/// Returns the object in the request body, which may be wrapped as in {"Job": {...}}.
AuditedObject object_in(const Request& request) {
    const auto body = optional_body(request);
    if (!body || body->as_map() == nullptr) {
        return {};
    }
    const Value* object = &*body;
    std::string kind = one_of(request.path);
    if (const Value* job = member(*body, "Job"); job != nullptr && job->as_map() != nullptr) {
        object = job;
        kind = "job";
    }
    std::string name = text_member(*object, "ID");
    if (name.empty()) {
        name = text_member(*object, "Name");
    }
    if (name.empty()) {
        return {};
    }
    return {.name = kind + "/" + name, .namespace_ = text_member(*object, "Namespace")};
}

}  // namespace

audit::Auth auth_of(const Caller& caller) {
    audit::Auth out;
    if (caller.token) {
        const model::ACLToken& token = *caller.token;
        out.accessor_id = token.accessor_id;
        out.name = token.name;
        out.type = token.type;
        out.policies = token.policies;
        for (const auto& role : token.roles) {
            out.roles.push_back(role.name.empty() ? role.id : role.name);
        }
        out.global = token.global;
        out.create_time = token.create_time;
    } else if (caller.workload) {
        const policy::Workload& task = *caller.workload;
        out.type = "workload";
        out.workload =
            fmt::format("{}/{}/{}/{}", task.namespace_, task.job_id, task.group, task.task);
        out.alloc_id = caller.alloc.str();
    } else if (caller.member) {
        out.type = "member";
        out.name = caller.member->name;
        out.node_id = caller.member->node.str();
    } else if (!caller.node.is_nil()) {
        out.type = "node";
        out.node_id = caller.node.str();
    } else {
        // Nomad uses these names for callers without a token, and for all callers if ACLs are
        // disabled.
        out.accessor_id = "anonymous";
        out.name = "Anonymous Token";
        out.type = "client";
        if (!caller.everyone) {
            out.policies = {std::string(kAnonymousPolicy)};
        }
    }
    return out;
}

audit::Auth auth_of(std::string_view secret, const Context& context) {
    const auto caller = authenticate(secret, context);
    return caller ? auth_of(**caller) : audit::Auth{.name = std::string(kUnknownCaller)};
}

AuditedObject object_of(const Request& request) {
    const Found found = find_route(request.method, request.path);
    if (found.route == nullptr) {
        return {};
    }
    if (!found.values.values.empty()) {
        return {.name = fmt::format("{}/{}", kind_of(*found.route), found.values[0])};
    }
    const bool writes = request.method == "PUT" || request.method == "POST";
    return writes && !request.body.empty() && request.body.size() <= kBodyMax ? object_in(request)
                                                                              : AuditedObject{};
}

}  // namespace nl::api
