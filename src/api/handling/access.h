#pragma once
// Who asks, and what that caller may do. The `rule` of a route's row says what the route needs; it
// is checked here, before the handler runs, for every route alike. What only the handler knows (the
// rows of a list, a namespace named in a body) it asks with `may` and its like.
//
// A rule is alternatives separated by "|", each a conjunction of terms separated by "&":
//     anon                   anyone
//     seen                   anyone, but nobody with a token that is not valid; the handler shows
//                            what the caller may see, which may be nothing
//     any                    whoever a policy allows anything at all, and any valid token
//     token                  an ACL token, not an identity or a node
//     management             a management token
//     ns:CAP                 the capability in the namespace asked for ("*": in some namespace)
//     ns:any                 any right in the namespace asked for
//     some-ns:CAP            the capability in some namespace; the handler checks which
//     name:any               any right in the namespace that is the path's first value
//     own-ns                 a workload identity of the namespace asked for
//     owner                  the member of a team who owns the namespace asked for
//     own-node               the node that is the path's first value, by its own secret
//     alloc:CAP eval:CAP     the capability in the namespace of the allocation, evaluation,
//     deployment:CAP         deployment or scaling policy that the path's first value names. An
//     scaling:CAP            object the caller may not see is answered as one that is not there
//     node:LEVEL agent:LEVEL operator:LEVEL quota:LEVEL plugin:LEVEL
//     operator:CAP sentinel:CAP  for example operator:keyring-read
//     pool:CAP               for the node pool that is the path's first value
//     some-pool:CAP          for some node pool; the handler checks which
//     var:CAP                for the variable that is the path's first value
//     some-var:CAP           for some variable of the namespace asked for
//     written-var:CAP        for some variable; the handler checks which
//     default-ns:CAP         the capability in namespace `default`, whichever one is asked for
// LEVEL is list, read or write. Without ACLs every caller may do everything.
//
// Who is refused is told which of these is missing.

#include "api/context.h"
#include "api/handling/member_proof.h"
#include "api/outcome.h"
#include "api/request.h"
#include "api/routes.h"
#include "base/error.h"
#include "model/acl.h"
#include "policy/acl.h"
#include "policy/visibility.h"

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace nl::api {

struct Caller {
    /// Never null.
    std::shared_ptr<const policy::Acl> acl;
    /// ACLs are off.
    bool everyone = false;
    /// No token was given.
    bool anonymous = false;
    std::optional<model::ACLToken> token;
    /// The bearer of a workload identity, and its allocation.
    std::optional<policy::Workload> workload;
    Uuid alloc;
    /// A node that gave its own secret.
    Uuid node;
    /// A member of a team, whom a trusted node has identified.
    std::optional<TeamMember> member;
    /// The member's request comes from a browser, which has fewer rights (member_browser.h).
    bool is_browser = false;
    /// When the token ends; nothing for never.
    std::optional<WallTime> expires;
};

/// The secret a request carries: X-Nomad-Token, else a bearer token, else "".
std::string_view token_of(const Request& request);

/// Errors: PermissionDenied with Nomad's text for a token that is not valid.
Result<std::shared_ptr<const Caller>> authenticate(std::string_view secret, const Context& context);

/// The allocation whose workload identity the request carries, with ACLs and without; nil if none.
Uuid alloc_of_identity(const Request& request, const Context& context);

/// How a request may go on.
struct Admission {
    std::shared_ptr<const Caller> caller;
    /// The object the path names exists, but the caller may not know of it.
    bool hidden = false;
};
/// Errors: PermissionDenied: Nomad's text, and what the rule needs.
Result<Admission> admit(
    const Request& request, const Route& route, const PathValues& path, const Context& context
);
/// As admit, for a session that asks when its token has come: finds the path's values itself and
/// sets the context's caller. Errors: also NotFound, for a hidden allocation.
Result<void> authorize(const Request& request, const Route& route, const Context& context);

/// Admits the request, lets `route` handle it, and keeps watch over what goes on afterwards: a
/// parked read and every input of a stream or a session are checked again, and a stream ends within
/// kRecheck of its token.
Outcome handle_admitted(
    const Request& request, const Route& route, const PathValues& path, const Context& context
);
inline constexpr Duration kRecheck = seconds(2);

/// The policy of those who give no token.
inline constexpr std::string_view kAnonymousPolicy = "anonymous";
/// Whether a policy is one of a workload's own. Bound to a job, it holds for exactly that job,
/// group and task; bound to no more than a namespace, for all its jobs.
bool is_bound_to(const model::ACLPolicy& policy, const policy::Workload& workload);

// ---- for handlers

/// The caller of this context. Without one (a test that calls a handler itself) whoever ACLs let.
const Caller& caller_of(const Context& context);
/// Any of the capabilities in the namespace.
bool may(const Context& context, std::string_view ns, policy::CapabilitySet any_of);
inline bool may(const Context& context, std::string_view ns, policy::Capability capability) {
    return may(context, ns, policy::bit(capability));
}
bool may_variable(
    const Context& context,
    std::string_view ns,
    std::string_view path,
    policy::VariableCapability capability
);
/// Whether the caller may see an object: what every door that shows objects asks of each.
bool may_see(const Context& context, const policy::Object& object);
/// Whether there may be any of them that the caller sees, in the namespace ("*": in some).
bool may_see_some(const Context& context, policy::ObjectKind kind, std::string_view ns);
/// The same for what a task sees through its node (templates, secrets): by the policies bound to
/// it, whoever asks. Without ACLs every task may see all.
bool task_may_see(
    const Context& context, const policy::Workload& task, const policy::Object& object
);
bool may_pool(const Context& context, std::string_view pool, policy::PoolCapability capability);
bool may_manage(const Context& context);
/// "Permission denied", 403.
Response denied();
/// The same, saying which capabilities are missing where. Any of them would do.
Error missing_capability(policy::CapabilitySet any_of, std::string_view ns);
Response denied(policy::CapabilitySet any_of, std::string_view ns);

}  // namespace nl::api
