// Reports a caller's effective permissions, so that the web interface and scripts do not have to
// evaluate policies. Nomad does not have this route.
#include "api/handling/access.h"
#include "api/handling/reading.h"
#include "api/routes.h"
#include "api/status.h"
#include "model/answers/overview.h"
#include "wire/json.h"

namespace nl::api {
namespace {

using policy::Level;

/// Returns the names of the allowed capabilities, excluding `deny`. `last` is the last enumerator.
template <class Capability, class Allows>
std::vector<std::string> names_of(Capability last, const Allows& allows) {
    std::vector<std::string> out;
    for (unsigned i = 1; i <= static_cast<unsigned>(last); ++i) {
        const auto capability = static_cast<Capability>(i);
        if (allows(capability)) {
            out.emplace_back(policy::to_string(capability));
        }
    }
    return out;
}

template <class Allows>
std::string level_of(const Allows& allows) {
    return allows(Level::Write)  ? "write"
           : allows(Level::Read) ? "read"
           : allows(Level::List) ? "list"
                                 : "";
}

model::NamespaceRights namespace_rights(const Caller& caller, std::string_view ns) {
    const policy::Acl& acl = *caller.acl;
    const policy::Workload* workload = caller.workload ? &*caller.workload : nullptr;
    model::NamespaceRights out;
    out.capabilities = names_of(policy::Capability::HostVolumeDelete, [&](auto capability) {
        return acl.allows(ns, capability);
    });
    const auto variable_names = [](policy::CapabilitySet held) {
        return names_of(policy::VariableCapability::Destroy, [&](auto capability) {
            return policy::has(held, capability);
        });
    };
    if (acl.is_management()) {
        out.variables.push_back({"*", variable_names(~policy::CapabilitySet{0})});
        return out;
    }
    for (const auto& [path, held] : acl.variable_rules(ns, workload)) {
        out.variables.push_back({path, variable_names(held)});
    }
    return out;
}

model::ACLRights rights_of(const Context& c) {
    const Caller& caller = caller_of(c);
    const policy::Acl& acl = *caller.acl;
    model::ACLRights out;
    out.acl_enabled = c.agent->acl_enabled;
    out.management = acl.is_management();
    out.anonymous = caller.anonymous;
    if (caller.token) {
        out.accessor_id = caller.token->accessor_id;
        out.name = caller.token->name;
    }
    if (caller.member) {
        out.name = caller.member->name;
        // The namespace is created with the member's first job.
        out.own_namespace = acl.own_namespace();
        out.namespaces.emplace(out.own_namespace, namespace_rights(caller, out.own_namespace));
    }
    out.expiration_time = caller.expires.value_or(WallTime{}).unix_ns;
    if (out.management) {
        out.namespaces.emplace("*", namespace_rights(caller, "*"));
    } else {
        for (const model::Namespace& ns : c.state.namespaces()) {
            if (acl.allows_namespace(ns.name) ||
                (caller.workload && caller.workload->namespace_ == ns.name)) {
                out.namespaces.emplace(ns.name, namespace_rights(caller, ns.name));
            }
        }
    }
    const auto pool_rights = [&](const std::string& pool) {
        auto names = names_of(policy::PoolCapability::Delete, [&](auto capability) {
            return acl.allows_pool(pool, capability);
        });
        if (!names.empty()) {
            out.node_pools.emplace(pool, std::move(names));
        }
    };
    if (out.management) {
        pool_rights("*");
    } else {
        for (const model::NodePool& pool : c.state.node_pools()) {
            pool_rights(pool.name);
        }
    }
    out.node = level_of([&](Level level) { return acl.allows_node(level); });
    out.agent = level_of([&](Level level) { return acl.allows_agent(level); });
    out.operator_ = level_of([&](Level level) { return acl.allows_operator(level); });
    out.quota = level_of([&](Level level) { return acl.allows_quota(level); });
    out.plugin = level_of([&](Level level) { return acl.allows_plugin(level); });
    out.operator_capabilities =
        names_of(policy::OperatorCapability::KeyringDelete, [&](auto capability) {
            return acl.allows_operator(capability);
        });
    return out;
}

Result<Look> rights(const Context& c, const Query&) {
    constexpr std::array kTables{
        TableId::AclTokens,
        TableId::AclPolicies,
        TableId::AclRoles,
        TableId::Namespaces,
        TableId::NodePools
    };
    Look look;
    look.response = json_response(wire::to_json(rights_of(c)));
    for (const TableId table : kTables) {
        look.index = std::max(look.index, waitable_index(c, table));
        look.keys.push_back(state::watch_table(table));
    }
    return look;
}

constexpr Route kRightsRoutes[] = {
    {{kGet, "/v1/acl/rights", Where::Server, "seen", ""},
     "Read the caller's effective permissions.",
     reads<rights>,
     {.answer = "ACLRights"}},
};

}  // namespace

std::span<const Route> rights_routes() {
    return kRightsRoutes;
}

}  // namespace nl::api
