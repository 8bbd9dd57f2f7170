#pragma once
// Who may see what: the one answer to "may this identity see this object". Whatever shows objects
// asks here: lists, search, the event stream, templates, metrics and the page. What may be done to
// an object is another question, which a route's rule asks (api/access/access.h).

#include "policy/acl.h"
#include "policy/capability.h"

#include <string_view>

namespace nl::policy {

enum class ObjectKind : unsigned char {
    /// That there is a job of this name, with what lists tell of it.
    ListedJob,
    Job,
    Allocation,
    Evaluation,
    Deployment,
    /// A workload sees those of its own namespace without a policy.
    Service,
    ScalingPolicy,
    HostVolume,
    ListedCsiVolume,
    CsiVolume,
    CsiPlugin,
    /// The path and times of a variable.
    Variable,
    VariableItems,
    /// A variable as a key of Consul's: a workload reads it unless a policy denies its path.
    ConsulKey,
    Node,
    NodePool,
    Namespace,
    /// What operators configure.
    Operator,
    /// Tokens, policies, roles, auth methods, binding rules, and whatever has no kind of its own.
    Managed,
};

struct Object {
    ObjectKind kind{ObjectKind::Managed};
    /// Empty for objects of none.
    std::string_view namespace_{};
    /// A variable's path, the name of a node pool or namespace; others need none.
    std::string_view name{};
};

/// `workload`: whom the identity speaks for, null for a token's holder.
bool may_see(const Acl& acl, const Workload* workload, const Object& object);

/// Whether there may be objects of the kind in the namespace ("*": in some) that it sees: who may
/// see none is refused instead of shown an empty list.
bool may_see_some(const Acl& acl, const Workload* workload, ObjectKind kind, std::string_view ns);

}  // namespace nl::policy
