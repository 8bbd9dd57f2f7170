#include "api/handling/access_rule.h"

#include "api/handling/params.h"
#include "api/handling/sentinel_admission.h"
#include "base/check.h"
#include "model/allocation/instance_data.h"
#include "policy/visibility.h"
#include "state/queries/sticky_disks.h"
#include "state/queries/trusted_nodes.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <utility>
#include <vector>

namespace nl::api {
namespace {

using policy::Acl;
using policy::CapabilitySet;
using policy::Level;

enum class Scope : unsigned char {
    Anyone,
    Seen,
    Any,
    Token,
    Management,
    Namespace,
    DefaultNamespace,
    AnyInNamespace,
    SomeNamespace,
    NamedNamespace,
    OwnNamespace,
    Owner,
    OwnNode,
    Alloc,
    Eval,
    Deployment,
    Scaling,
    Node,
    Agent,
    Operator,
    OperatorCapability,
    Quota,
    Sentinel,
    Plugin,
    Pool,
    SomePool,
    Variable,
    SomeVariable,
    WrittenVariable,
};
struct Term {
    Scope scope{};
    CapabilitySet capabilities = 0;
    Level level{};
    /// The capability name in a `sentinel` block.
    std::string_view name{};
};
using Conjunction = std::vector<Term>;
using Rule = std::vector<Conjunction>;

Level level_of(std::string_view word) {
    if (word == "list") {
        return Level::List;
    }
    NL_ASSERT(word == "read" || word == "write");
    return word == "read" ? Level::Read : Level::Write;
}

template <class Parse>
CapabilitySet capability_of(std::string_view word, Parse parse) {
    const auto capability = parse(word);
    // Rules are compiled in. An invalid rule is a bug that would allow nothing or everything.
    NL_ASSERT(capability.has_value());
    return policy::bit(*capability);
}

Term parse_term(std::string_view text) {
    static const std::map<std::string_view, Scope> kPlain{
        {"anon", Scope::Anyone},
        {"seen", Scope::Seen},
        {"any", Scope::Any},
        {"token", Scope::Token},
        {"management", Scope::Management},
        {"ns:any", Scope::AnyInNamespace},
        {"name:any", Scope::NamedNamespace},
        {"own-ns", Scope::OwnNamespace},
        {"owner", Scope::Owner},
        {"own-node", Scope::OwnNode},
    };
    static const std::map<std::string_view, Scope> kInNamespace{
        {"ns", Scope::Namespace},
        {"default-ns", Scope::DefaultNamespace},
        {"some-ns", Scope::SomeNamespace},
        {"alloc", Scope::Alloc},
        {"eval", Scope::Eval},
        {"deployment", Scope::Deployment},
        {"scaling", Scope::Scaling},
    };
    static const std::map<std::string_view, Scope> kLevels{
        {"node", Scope::Node},
        {"agent", Scope::Agent},
        {"quota", Scope::Quota},
        {"plugin", Scope::Plugin},
    };
    if (const auto plain = kPlain.find(text); plain != kPlain.end()) {
        return {plain->second};
    }
    const std::size_t colon = text.find(':');
    NL_ASSERT(colon != std::string_view::npos);
    const std::string_view scope = text.substr(0, colon);
    const std::string_view word = text.substr(colon + 1);
    if (const auto found = kInNamespace.find(scope); found != kInNamespace.end()) {
        return {found->second, capability_of(word, policy::parse_capability)};
    }
    if (const auto found = kLevels.find(scope); found != kLevels.end()) {
        return {found->second, 0, level_of(word)};
    }
    if (scope == "operator") {
        if (word == "read" || word == "write") {
            return {Scope::Operator, 0, level_of(word)};
        }
        return {Scope::OperatorCapability, capability_of(word, policy::parse_operator_capability)};
    }
    if (scope == "sentinel") {
        return {Scope::Sentinel, 0, {}, word};
    }
    if (scope == "pool" || scope == "some-pool") {
        return {
            scope == "pool" ? Scope::Pool : Scope::SomePool,
            capability_of(word, policy::parse_pool_capability)
        };
    }
    NL_ASSERT(scope == "var" || scope == "some-var" || scope == "written-var");
    return {
        scope == "var"        ? Scope::Variable
        : scope == "some-var" ? Scope::SomeVariable
                              : Scope::WrittenVariable,
        capability_of(word, policy::parse_variable_capability)
    };
}

template <class Each>
void split(std::string_view text, char at, const Each& each) {
    while (true) {
        const std::size_t end = text.find(at);
        each(text.substr(0, end));
        if (end == std::string_view::npos) {
            return;
        }
        text.remove_prefix(end + 1);
    }
}

Rule parse_rule(std::string_view text) {
    Rule rule;
    split(text, '|', [&](std::string_view alternative) {
        Conjunction terms;
        split(alternative, '&', [&](std::string_view term) { terms.push_back(parse_term(term)); });
        rule.push_back(std::move(terms));
    });
    return rule;
}

// ---- checking

template <class E>
E lowest(CapabilitySet set) {
    for (unsigned i = 0; i < 64; ++i) {
        if ((set >> i & 1) != 0) {
            return static_cast<E>(i);
        }
    }
    NL_UNREACHABLE();
}

class Check {
public:
    Check(
        const Request& request, const PathValues& path, const Context& context, const Caller& caller
    )
        : request_(request), path_(path), context_(context), caller_(caller) {}

    AccessDecision rule(const Rule& rule) const {
        AccessDecision best = AccessDecision::No;
        for (const Conjunction& terms : rule) {
            AccessDecision all = AccessDecision::Yes;
            for (const Term& one : terms) {
                const AccessDecision verdict = term(one);
                if (verdict == AccessDecision::No) {
                    all = verdict;
                    break;
                }
                all = verdict == AccessDecision::Hidden ? verdict : all;
            }
            if (all == AccessDecision::Yes) {
                return all;
            }
            best = all == AccessDecision::Hidden ? all : best;
        }
        return best;
    }

    /// Describes the permissions that the caller lacks, or returns "" if there is nothing to
    /// report.
    std::string needs(const Rule& rule) const {
        std::vector<Need> ways;
        for (const Conjunction& terms : rule) {
            Need all;
            for (const Term& one : terms) {
                // Omit permissions that the caller already has.
                if (term(one) == AccessDecision::Yes) {
                    continue;
                }
                Need more = need(one);
                all = all.what.empty() ? std::move(more) : Need{text(all) + " and " + text(more)};
            }
            if (all.what.empty()) {
                continue;
            }
            // Merge "a in X" and "b in X" into "a or b in X".
            if (!ways.empty() && !all.where.empty() && ways.back().where == all.where) {
                ways.back().what += " or " + all.what;
            } else {
                ways.push_back(std::move(all));
            }
        }
        std::string out;
        for (const Need& way : ways) {
            out += (out.empty() ? "" : " or ") + text(way);
        }
        return out;
    }

private:
    /// A capability and its scope. If `where` is empty, `what` is a complete phrase.
    struct Need {
        std::string what;
        std::string where{};
    };
    static std::string text(const Need& need) {
        return need.where.empty() ? need.what
                                  : fmt::format("the capability {} in {}", need.what, need.where);
    }
    static Need in_namespace(CapabilitySet capabilities, std::string_view ns) {
        return {capability_names(capabilities), describe_namespace(ns)};
    }
    /// Reveals the object's namespace only to callers who can see the object.
    Need in_object(
        std::string_view noun, CapabilitySet capabilities, const std::optional<std::string>& found
    ) const {
        return is_seen(found) ? in_namespace(capabilities, *found)
                              : Need{
                                    capability_names(capabilities),
                                    fmt::format("the namespace of the {}", noun)
                                };
    }
    static Need policy_of(std::string_view block, Level level) {
        constexpr std::array<std::string_view, 4> kLevels{"", "list", "read", "write"};
        return {fmt::format(
            "a policy with {} {{ policy = \"{}\" }}",
            block,
            kLevels[static_cast<std::size_t>(level)]
        )};
    }
    Need need(const Term& term) const {
        switch (term.scope) {
            case Scope::Anyone:
            case Scope::Seen:
            case Scope::OwnNamespace:
            case Scope::Owner:
            case Scope::OwnNode:
                return {};
            case Scope::Any:
                return {"a token"};
            case Scope::Token:
                return {"an ACL token"};
            case Scope::Management:
                return {"a management token"};
            case Scope::Namespace:
                return in_namespace(term.capabilities, ns());
            case Scope::DefaultNamespace:
                return in_namespace(term.capabilities, "default");
            case Scope::AnyInNamespace:
                return {"some capability in " + describe_namespace(ns())};
            case Scope::SomeNamespace:
                return in_namespace(term.capabilities, "*");
            case Scope::NamedNamespace:
                return {"some capability in " + describe_namespace(first())};
            case Scope::Alloc:
                return in_object("allocation", term.capabilities, alloc_namespace());
            case Scope::Eval:
                return in_object("evaluation", term.capabilities, eval_namespace());
            case Scope::Deployment:
                return in_object("deployment", term.capabilities, deployment_namespace());
            case Scope::Scaling:
                return in_object("scaling policy", term.capabilities, scaling_namespace());
            case Scope::Node:
                return policy_of("node", term.level);
            case Scope::Agent:
                return policy_of("agent", term.level);
            case Scope::Operator:
                return policy_of("operator", term.level);
            case Scope::OperatorCapability:
                return {fmt::format(
                    "the operator capability {}",
                    policy::to_string(lowest<policy::OperatorCapability>(term.capabilities))
                )};
            case Scope::Quota:
                return policy_of("quota", term.level);
            case Scope::Sentinel:
                return {
                    fmt::format("a policy with sentinel {{ capabilities = [\"{}\"] }}", term.name)
                };
            case Scope::Plugin:
                return policy_of("plugin", term.level);
            case Scope::Pool:
            case Scope::SomePool:
                return {
                    std::string(policy::to_string(lowest<policy::PoolCapability>(term.capabilities))
                    ),
                    term.scope == Scope::Pool ? fmt::format("node pool \"{}\"", first())
                                              : "some node pool"
                };
            case Scope::Variable:
            case Scope::SomeVariable:
            case Scope::WrittenVariable:
                return {
                    std::string(
                        policy::to_string(lowest<policy::VariableCapability>(term.capabilities))
                    ),
                    term.scope == Scope::Variable
                        ? fmt::format(
                              "the variable path \"{}\" of {}", first(), describe_namespace(ns())
                          )
                    : term.scope == Scope::SomeVariable
                        ? "some variable path of " + describe_namespace(ns())
                        : "the variable's path"
                };
        }
        NL_UNREACHABLE();
    }

    static AccessDecision yes(bool allowed) {
        return allowed ? AccessDecision::Yes : AccessDecision::No;
    }
    const Acl& acl() const { return *caller_.acl; }
    std::string_view first() const {
        return path_.values.empty() ? std::string_view() : std::string_view(path_.values.front());
    }
    std::string_view ns() const {
        const auto given = request_.param("namespace");
        return given && !given->empty() ? *given : "default";
    }

    /// Checks access to the object in the path. `found` is its namespace, if the object exists.
    AccessDecision object(const std::optional<std::string>& found, CapabilitySet any_of) const {
        if (found && acl().allows(*found, any_of)) {
            return AccessDecision::Yes;
        }
        // A caller with access to other namespaces cannot distinguish a hidden object from a
        // missing one.
        return !acl().allows("*", any_of) || is_seen(found) ? AccessDecision::No
               : found                                      ? AccessDecision::Hidden
                                                            : AccessDecision::Yes;
    }
    /// Allocations, evaluations, deployments and scaling policies are visible to callers who can
    /// read the job.
    bool is_seen(const std::optional<std::string>& found) const {
        return found && policy::may_see(acl(), nullptr, {policy::ObjectKind::Job, *found});
    }

    std::optional<std::string> alloc_namespace() const {
        const Uuid id = Uuid::parse(first()).value_or(Uuid{});
        const auto place = model::sequence_place(id);
        const auto alloc = context_.state.alloc(place ? place->alloc : id);
        return alloc ? std::optional(std::string(alloc->namespace_())) : std::nullopt;
    }
    std::optional<std::string> eval_namespace() const {
        const auto id = Uuid::parse(first());
        const auto* eval = id ? context_.state.eval(*id) : nullptr;
        return eval != nullptr ? std::optional(eval->namespace_) : std::nullopt;
    }
    std::optional<std::string> deployment_namespace() const {
        const auto id = Uuid::parse(first());
        const auto* deployment = id ? context_.state.deployment(*id) : nullptr;
        return deployment != nullptr ? std::optional(deployment->namespace_) : std::nullopt;
    }
    std::optional<std::string> scaling_namespace() const {
        const auto* policy = context_.state.scaling_policy(first());
        return policy != nullptr ? std::optional(policy->namespace_) : std::nullopt;
    }

    /// A node may read its allocations, and migrate files from the allocations that they replace.
    bool is_own_alloc(CapabilitySet any_of) const {
        if (caller_.node.is_nil()) {
            return false;
        }
        const auto id = Uuid::parse(first());
        if (id && request_.path.ends_with("/snapshot")) {
            for (const state::AllocView one : context_.state.allocs_of_node(caller_.node)) {
                if (one.details().previous_allocation == *id) {
                    return true;
                }
                const auto* disk = !one.terminal() && model::migrates_disk(one.group())
                                       ? state::disk_to_continue(context_.state, one)
                                       : nullptr;
                if (disk != nullptr && disk->owner == *id) {
                    return true;
                }
            }
            return false;
        }
        if (!policy::has(any_of, policy::Capability::ReadJob)) {
            return false;
        }
        const auto alloc = id ? context_.state.alloc(*id) : std::nullopt;
        return alloc && alloc->node_id() == caller_.node &&
               !state::is_hidden_from_its_node(context_.state, *alloc);
    }

    AccessDecision term(const Term& term) const {
        switch (term.scope) {
            case Scope::Anyone:
            case Scope::Seen:
                return AccessDecision::Yes;
            case Scope::Any:
                return yes(!caller_.anonymous || !acl().is_empty());
            case Scope::Token:
                return yes(caller_.token.has_value() || caller_.everyone);
            case Scope::Management:
                return yes(acl().is_management());
            case Scope::Namespace:
                return yes(acl().allows(ns(), term.capabilities));
            case Scope::DefaultNamespace:
                return yes(acl().allows("default", term.capabilities));
            case Scope::AnyInNamespace:
                return yes(acl().allows_namespace(ns()));
            case Scope::SomeNamespace:
                return yes(acl().allows("*", term.capabilities));
            case Scope::NamedNamespace:
                return yes(acl().allows_namespace(first()));
            case Scope::OwnNamespace:
                return yes(caller_.workload && caller_.workload->namespace_ == ns());
            case Scope::Owner:
                return yes(acl().own_namespace() == ns());
            case Scope::OwnNode:
                return yes(!caller_.node.is_nil() && Uuid::parse(first()) == caller_.node);
            case Scope::Alloc:
                return is_own_alloc(term.capabilities)
                           ? AccessDecision::Yes
                           : object(alloc_namespace(), term.capabilities);
            case Scope::Eval:
                return object(eval_namespace(), term.capabilities);
            case Scope::Deployment:
                return object(deployment_namespace(), term.capabilities);
            case Scope::Scaling:
                return object(scaling_namespace(), term.capabilities);
            case Scope::Node:
                return yes(acl().allows_node(term.level));
            case Scope::Agent:
                return yes(acl().allows_agent(term.level));
            case Scope::Operator:
                return yes(acl().allows_operator(term.level));
            case Scope::OperatorCapability:
                return yes(
                    acl().allows_operator(lowest<policy::OperatorCapability>(term.capabilities))
                );
            case Scope::Quota:
                return yes(acl().allows_quota(term.level));
            case Scope::Sentinel:
                return yes(may_sentinel(context_, caller_, term.name));
            case Scope::Plugin:
                return yes(acl().allows_plugin(term.level));
            case Scope::Pool:
                return yes(
                    acl().allows_pool(first(), lowest<policy::PoolCapability>(term.capabilities))
                );
            case Scope::SomePool:
                return yes(acl().allows_some_pool(lowest<policy::PoolCapability>(term.capabilities))
                );
            case Scope::Variable:
                return yes(acl().allows_variable(
                    ns(),
                    first(),
                    lowest<policy::VariableCapability>(term.capabilities),
                    caller_.workload ? &*caller_.workload : nullptr
                ));
            case Scope::SomeVariable:
                return yes(
                    caller_.workload.has_value() ||
                    acl().allows_some_variable(
                        ns(), lowest<policy::VariableCapability>(term.capabilities)
                    )
                );
            case Scope::WrittenVariable:
                return yes(acl().allows_some_variable(
                    "*", lowest<policy::VariableCapability>(term.capabilities)
                ));
        }
        NL_UNREACHABLE();
    }

    const Request& request_;
    const PathValues& path_;
    const Context& context_;
    const Caller& caller_;
};

/// The rules of registered routes are parsed once. Other rules, which tests use, are parsed on each
/// call.
template <class Use>
auto with_rule(std::string_view text, const Use& use) {
    static const std::map<std::string_view, Rule> kRules = [] {
        std::map<std::string_view, Rule> all;
        for (const Route& route : routes()) {
            all.try_emplace(route.rule, parse_rule(route.rule));
        }
        return all;
    }();
    const auto found = kRules.find(text);
    return found == kRules.end() ? use(parse_rule(text)) : use(found->second);
}

}  // namespace

AccessDecision check_rule(
    std::string_view rule,
    const Request& request,
    const PathValues& path,
    const Context& context,
    const Caller& caller
) {
    return with_rule(rule, [&](const Rule& read) {
        return Check(request, path, context, caller).rule(read);
    });
}

std::string describe_missing_permission(
    std::string_view rule,
    const Request& request,
    const PathValues& path,
    const Context& context,
    const Caller& caller
) {
    return with_rule(rule, [&](const Rule& read) {
        return Check(request, path, context, caller).needs(read);
    });
}

std::string capability_names(CapabilitySet any_of) {
    std::string out;
    for (unsigned i = 0; i < policy::kCapabilityCount; ++i) {
        const auto capability = static_cast<policy::Capability>(i);
        if (policy::has(any_of, capability)) {
            out += (out.empty() ? "" : " or ") + std::string(policy::to_string(capability));
        }
    }
    return out;
}

std::string describe_namespace(std::string_view ns) {
    return ns == "*" ? "some namespace" : fmt::format("namespace \"{}\"", ns);
}

}  // namespace nl::api
