#include "server/regions/access_replication.h"

#include "state/commands/quota.h"
#include "state/commands/records.h"
#include "state/commands/sentinel.h"
#include "state/queries/quotas.h"
#include "state/queries/sentinel.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <set>
#include <string_view>
#include <type_traits>
#include <utility>

namespace nl::server {
namespace {

namespace commands = state::commands;

template <class Row>
using List = std::optional<std::vector<Row>>;

/// How rows of a kind are named, written and deleted.
template <class Row, class PutCommand, class DeleteCommand>
struct Kind {
    using Put = PutCommand;
    using Delete = DeleteCommand;
    std::string_view one;
    std::string_view many;
    std::string Row::* name;
};
constexpr Kind<model::QuotaSpec, commands::QuotaUpsert, commands::QuotaDelete> kQuotas{
    "quota", "quotas", &model::QuotaSpec::name
};
constexpr Kind<model::NodePool, commands::NodePoolUpsert, commands::NodePoolDelete> kNodePools{
    "node pool", "node pools", &model::NodePool::name
};
constexpr Kind<model::Namespace, commands::NamespaceUpsert, commands::NamespaceDelete> kNamespaces{
    "namespace", "namespaces", &model::Namespace::name
};
constexpr Kind<
    model::SentinelPolicy,
    commands::SentinelPolicyUpsert,
    commands::SentinelPolicyDelete>
    kSentinelPolicies{"Sentinel policy", "Sentinel policies", &model::SentinelPolicy::name};
constexpr Kind<model::ACLPolicy, commands::AclPolicyUpsert, commands::AclPolicyDelete> kPolicies{
    "policy", "policies", &model::ACLPolicy::name
};
constexpr Kind<model::ACLRole, commands::AclRoleUpsert, commands::AclRoleDelete> kRoles{
    "role", "roles", &model::ACLRole::id
};
constexpr Kind<model::ACLToken, commands::AclTokenUpsert, commands::AclTokenDelete> kTokens{
    "token", "tokens", &model::ACLToken::accessor_id
};
constexpr Kind<model::ACLAuthMethod, commands::AclAuthMethodUpsert, commands::AclAuthMethodDelete>
    kAuthMethods{"auth method", "auth methods", &model::ACLAuthMethod::name};
constexpr Kind<
    model::ACLBindingRule,
    commands::AclBindingRuleUpsert,
    commands::AclBindingRuleDelete>
    kBindingRules{"binding rule", "binding rules", &model::ACLBindingRule::id};

bool has_expired(const model::ACLToken& token, WallTime now) {
    return token.expiration_time && *token.expiration_time <= now;
}

class ReplicationSteps {
public:
    ReplicationSteps(WallTime now, const ReplicationLimits& limits) : now_(now), limits_(limits) {}

    /// Writes the rows of `theirs` that are not the same in `ours`.
    template <class Row, class Put, class Delete>
    void write(const Kind<Row, Put, Delete>& kind, const List<Row>& theirs, const List<Row>& ours) {
        if (!theirs || !ours) {
            return;
        }
        const auto held = by_name(kind, ours);
        std::vector<const Row*> rows;
        std::size_t bytes = 0;
        const auto send = [&] {
            if (!rows.empty()) {
                Put command;
                for (const Row* row : rows) {
                    command.rows.push_back(*row);
                }
                add(command, kind, rows.size(), rows.front()->*kind.name).written = rows.size();
            }
            rows.clear();
            bytes = 0;
        };
        for (const Row& row : *theirs) {
            if constexpr (std::is_same_v<Row, model::ACLToken>) {
                if (has_expired(row, now_)) {
                    continue;
                }
            }
            const auto found = held.find(row.*kind.name);
            if (found != held.end() && *found->second == row) {
                continue;
            }
            const std::size_t size = encode(row).size();
            if (rows.size() >= limits_.rows_max || bytes + size > limits_.bytes_max) {
                send();
            }
            rows.push_back(&row);
            bytes += size;
        }
        send();
    }

    /// Deletes the rows of `ours` that are not in `theirs`, and those in `also`, at most `at_once`
    /// in a command.
    template <class Row, class Put, class Delete>
    void remove(
        const Kind<Row, Put, Delete>& kind,
        const List<Row>& theirs,
        const List<Row>& ours,
        std::size_t at_once,
        const std::vector<std::string>& also = {}
    ) {
        if (!theirs || !ours) {
            return;
        }
        const auto wanted = by_name(kind, theirs);
        std::vector<std::string> names = also;
        for (const Row& row : *ours) {
            if (!wanted.contains(row.*kind.name)) {
                names.push_back(row.*kind.name);
            }
        }
        for (std::size_t i = 0; i < names.size(); i += at_once) {
            Delete command;
            command.names.assign(
                names.begin() + static_cast<std::ptrdiff_t>(i),
                names.begin() + static_cast<std::ptrdiff_t>(std::min(i + at_once, names.size()))
            );
            const std::size_t count = command.names.size();
            add(command, kind, count, names[i]).deleted = count;
        }
    }
    /// Deletes rows whose deletion cannot be rejected, in full batches.
    template <class Row, class Put, class Delete>
    void remove(
        const Kind<Row, Put, Delete>& kind, const List<Row>& theirs, const List<Row>& ours
    ) {
        remove(kind, theirs, ours, limits_.rows_max);
    }

    std::vector<ReplicationStep> take() { return std::move(steps_); }

private:
    template <class Row, class Put, class Delete>
    static std::map<std::string_view, const Row*> by_name(
        const Kind<Row, Put, Delete>& kind, const List<Row>& rows
    ) {
        std::map<std::string_view, const Row*> out;
        if (rows) {
            for (const Row& row : *rows) {
                out.emplace(row.*kind.name, &row);
            }
        }
        return out;
    }

    template <class Command, class AnyKind>
    ReplicationStep& add(
        const Command& command, const AnyKind& kind, std::size_t count, const std::string& name
    ) {
        steps_.push_back(
            {.command = state::make_command(command, now_),
             .what = count == 1 ? fmt::format("{} \"{}\"", kind.one, name)
                                : fmt::format("{} {}", count, kind.many)}
        );
        return steps_.back();
    }

    WallTime now_;
    ReplicationLimits limits_;
    std::vector<ReplicationStep> steps_;
};

/// Returns the local roles whose names belong to different remote roles. Duplicate names are
/// rejected.
std::vector<std::string> renamed_roles(const GlobalObjects& theirs, const GlobalObjects& ours) {
    std::vector<std::string> out;
    if (!theirs.roles || !ours.roles) {
        return out;
    }
    std::map<std::string_view, std::string_view> names;
    std::set<std::string_view> ids;
    for (const model::ACLRole& role : *theirs.roles) {
        names.emplace(role.name, role.id);
        ids.insert(role.id);
    }
    for (const model::ACLRole& role : *ours.roles) {
        const auto other = names.find(role.name);
        if (ids.contains(role.id) && other != names.end() && other->second != role.id) {
            out.push_back(role.id);
        }
    }
    return out;
}

template <class Rows>
auto without_indexes(const Rows& rows) {
    std::vector<std::remove_cvref_t<decltype(*std::begin(rows))>> out;
    for (const auto& row : rows) {
        out.push_back(row);
        out.back().create_index = {};
        out.back().modify_index = {};
    }
    return out;
}

}  // namespace

GlobalObjects global_objects(const state::Snapshot& state, bool with_access) {
    GlobalObjects out;
    out.quotas = without_indexes(state::quotas(state));
    out.node_pools = without_indexes(state.node_pools());
    std::erase_if(*out.node_pools, [](const model::NodePool& pool) {
        return pool.name == "all" || pool.name == "default";
    });
    out.namespaces = without_indexes(state.namespaces());
    out.sentinel_policies = without_indexes(state::sentinel_policies(state));
    if (!with_access) {
        return out;
    }
    out.policies = without_indexes(state.acl_policies());
    out.roles = without_indexes(state.acl_roles());
    out.tokens = without_indexes(state.acl_tokens());
    std::erase_if(*out.tokens, [](const model::ACLToken& token) { return !token.global; });
    out.auth_methods = without_indexes(state.acl_auth_methods());
    out.binding_rules = without_indexes(state.acl_binding_rules());
    return out;
}

void update(GlobalObjects& held, GlobalObjects news) {
    const auto take = [](auto& to, auto& from) {
        if (from) {
            to = std::move(from);
        }
    };
    take(held.quotas, news.quotas);
    take(held.node_pools, news.node_pools);
    take(held.namespaces, news.namespaces);
    take(held.sentinel_policies, news.sentinel_policies);
    take(held.policies, news.policies);
    take(held.roles, news.roles);
    take(held.tokens, news.tokens);
    take(held.auth_methods, news.auth_methods);
    take(held.binding_rules, news.binding_rules);
}

std::vector<ReplicationStep> replication_steps(
    const GlobalObjects& theirs,
    const GlobalObjects& ours,
    WallTime now,
    const ReplicationLimits& limits
) {
    ReplicationSteps steps(now, limits);
    steps.remove(kTokens, theirs.tokens, ours.tokens);
    steps.remove(kBindingRules, theirs.binding_rules, ours.binding_rules);

    steps.write(kQuotas, theirs.quotas, ours.quotas);
    steps.write(kNodePools, theirs.node_pools, ours.node_pools);
    steps.write(kNamespaces, theirs.namespaces, ours.namespaces);
    steps.write(kSentinelPolicies, theirs.sentinel_policies, ours.sentinel_policies);
    steps.write(kPolicies, theirs.policies, ours.policies);
    // A role deleted for a name conflict is written again below, because its name differs.
    steps.remove(kRoles, theirs.roles, ours.roles, limits.rows_max, renamed_roles(theirs, ours));
    steps.write(kRoles, theirs.roles, ours.roles);
    steps.write(kTokens, theirs.tokens, ours.tokens);
    steps.write(kAuthMethods, theirs.auth_methods, ours.auth_methods);
    steps.write(kBindingRules, theirs.binding_rules, ours.binding_rules);

    steps.remove(kAuthMethods, theirs.auth_methods, ours.auth_methods);
    steps.remove(kPolicies, theirs.policies, ours.policies);
    steps.remove(kSentinelPolicies, theirs.sentinel_policies, ours.sentinel_policies);
    steps.remove(kNamespaces, theirs.namespaces, ours.namespaces, 1);
    steps.remove(kNodePools, theirs.node_pools, ours.node_pools, 1);
    steps.remove(kQuotas, theirs.quotas, ours.quotas, 1);
    return steps.take();
}

}  // namespace nl::server
