#include "api/handling/access.h"

#include "api/handling/access_rule.h"
#include "api/handling/member_browser.h"
#include "api/handling/params.h"
#include "api/handling/stored_settings.h"
#include "api/handling/writing.h"
#include "api/member_peer.h"
#include "api/status.h"
#include "api/task_api.h"
#include "base/check.h"
#include "base/letters.h"
#include "crypto/hash.h"
#include "model/runs/submitter.h"
#include "policy/identity.h"
#include "state/queries/trusted_nodes.h"

#include <algorithm>
#include <map>
#include <utility>

namespace nl::api {
namespace {

using policy::Acl;
using policy::CapabilitySet;

// ---- callers

/// `needs`: what is missing, "" where that is not told. Clients look for Nomad's text, which stands
/// first.
Error permission_denied(std::string_view needs = "") {
    return {
        ErrorCode::PermissionDenied,
        needs.empty() ? std::string(kPermissionDenied)
                      : fmt::format("{}. This request requires {}", kPermissionDenied, needs)
    };
}

std::shared_ptr<const Caller> everyone() {
    static const std::shared_ptr<const Caller> kEveryone = [] {
        auto caller = std::make_shared<Caller>();
        caller->acl = Acl::management();
        caller->everyone = true;
        return caller;
    }();
    return kEveryone;
}

std::shared_ptr<const Acl> compiled(
    std::vector<const model::ACLPolicy*> policies, const Context& context
) {
    std::ranges::sort(policies, {}, [](const auto* policy) { return policy->name; });
    const auto [first, last] = std::ranges::unique(policies);
    policies.erase(first, last);
    std::string key;
    for (const auto* policy : policies) {
        key += fmt::format("{}\n{}\n", policy->name, policy->modify_index);
    }
    if (context.acl_cache) {
        if (auto found = context.acl_cache->find(key)) {
            return found;
        }
    }
    std::vector<policy::Policy> parsed;
    for (const auto* policy : policies) {
        // What is stored was checked; a rule that this version does not know allows nothing.
        if (auto rules = policy::parse_policy(policy->rules)) {
            parsed.push_back(std::move(*rules));
        }
    }
    std::vector<const policy::Policy*> pointers;
    for (const auto& rules : parsed) {
        pointers.push_back(&rules);
    }
    auto acl = Acl::compile(pointers);
    if (context.acl_cache) {
        context.acl_cache->put(std::move(key), acl);
    }
    return acl;
}

void add_policy(
    std::vector<const model::ACLPolicy*>& out, const state::Snapshot& state, std::string_view name
) {
    if (const auto* policy = state.acl_policy(name)) {
        out.push_back(policy);
    }
}

std::shared_ptr<const Acl> workload_acl(const policy::Workload& workload, const Context& context) {
    std::vector<const model::ACLPolicy*> policies;
    for (const model::ACLPolicy& policy : context.state.acl_policies()) {
        if (is_bound_to(policy, workload)) {
            policies.push_back(&policy);
        }
    }
    return compiled(std::move(policies), context);
}

Result<std::shared_ptr<const Caller>> workload_caller(
    std::string_view token, const Context& context
) {
    const auto find = [&](std::string_view id) -> std::optional<policy::PublicKeys> {
        const auto* row = context.state.root_key(id);
        if (row == nullptr) {
            return {};
        }
        auto keys = decode<policy::PublicKeys>(row->public_key.bytes);
        return keys ? std::optional(std::move(*keys)) : std::nullopt;
    };
    const auto claims = policy::verify_identity(token, find, context.wall);
    if (!claims) {
        return std::unexpected(permission_denied());
    }
    const auto alloc_id = Uuid::parse(claims->alloc_id);
    const auto alloc = alloc_id ? context.state.alloc(*alloc_id) : std::nullopt;
    // An identity ends with its allocation.
    if (!alloc || alloc->client_terminal() || alloc->namespace_() != claims->namespace_) {
        return std::unexpected(permission_denied());
    }
    auto caller = std::make_shared<Caller>();
    caller->workload =
        policy::Workload{claims->namespace_, claims->job_id, claims->group, claims->task};
    caller->alloc = *alloc_id;
    if (!claims->expires_at.is_zero()) {
        caller->expires = claims->expires_at;
    }
    caller->acl = workload_acl(*caller->workload, context);
    return caller;
}

Result<std::shared_ptr<const Caller>> token_caller(
    const model::ACLToken& token, const Context& context
) {
    if (token.expiration_time && *token.expiration_time <= context.wall) {
        return std::unexpected(permission_denied());
    }
    auto caller = std::make_shared<Caller>();
    caller->token = token;
    caller->expires = token.expiration_time;
    if (token.type == "management") {
        caller->acl = Acl::management();
        return caller;
    }
    std::vector<const model::ACLPolicy*> policies;
    for (const std::string& name : token.policies) {
        add_policy(policies, context.state, name);
    }
    for (const auto& link : token.roles) {
        if (const auto* role = context.state.acl_role(link.id)) {
            for (const auto& policy : role->policies) {
                add_policy(policies, context.state, policy.name);
            }
        }
    }
    caller->acl = compiled(std::move(policies), context);
    return caller;
}

std::shared_ptr<const Caller> anonymous_caller(const Context& context) {
    auto caller = std::make_shared<Caller>();
    caller->anonymous = true;
    std::vector<const model::ACLPolicy*> policies;
    if (context.state) {
        add_policy(policies, context.state, kAnonymousPolicy);
    }
    caller->acl = compiled(std::move(policies), context);
    return caller;
}

Result<std::shared_ptr<const Caller>> member_in_browser(
    const Caller& member, std::string_view header, const Context& context
) {
    const auto grant = parse_browser_header(header);
    if (!grant || !member.member || grant->expires <= context.wall ||
        grant->trust_index != state::trusted_since(context.state, member.member->node).value) {
        return std::unexpected(permission_denied());
    }
    auto caller = std::make_shared<Caller>(member);
    caller->acl = member.acl->for_browser();
    caller->is_browser = true;
    caller->expires = grant->expires;
    return caller;
}

Result<std::shared_ptr<const Caller>> authenticate_request(const Request& request, const Context& context) {
    NL_TRY(auto caller, authenticate(token_of(request), context));
    if (caller->member && request.peer != fmt::format("{}{}", kMemberPeerPrefix, caller->member->uid)) {
        return std::unexpected(permission_denied());
    }
    const auto browser = request.header(kMemberBrowserHeader);
    if (caller->member && browser) {
        return member_in_browser(*caller, *browser, context);
    }
    return caller;
}

bool gives_two_tokens(const Request& request) {
    std::optional<std::string_view> seen;
    for (const auto& field : request.headers) {
        if (field.name == "x-nomad-token" && !field.value.empty()) {
            if (seen && *seen != field.value) {
                return true;
            }
            seen = field.value;
        }
    }
    return false;
}

// ---- what goes on after the first answer

/// Enough of a request to admit it again.
struct Guard {
    Request request;
    const Route* route = nullptr;
    PathValues path;

    /// Sets the context's caller.
    bool still_admitted(const Context& context) const {
        const auto admission = admit(request, *route, path, context);
        if (!admission || admission->hidden) {
            return false;
        }
        context.caller = admission->caller;
        return true;
    }
};
using SharedGuard = std::shared_ptr<const Guard>;

class GuardedStream final : public StreamMachine {
public:
    GuardedStream(SharedGuard guard, std::unique_ptr<StreamMachine> inner)
        : guard_(std::move(guard)), inner_(std::move(inner)) {}

    StreamStep on(const StreamInput& input, const Context& context) override {
        if (!guard_->still_admitted(context)) {
            StreamStep end;
            if (std::holds_alternative<Opened>(input)) {
                end.instead = denied();
            }
            // After a regular end, the reader would take the stream for complete.
            end.cut = !end.instead;
            end.end = true;
            return end;
        }
        StreamStep step;
        if (std::holds_alternative<Tick>(input) && context.now < wake_) {
            // Only the guard wanted to look.
        } else {
            step = inner_->on(input, context);
            wake_ = step.wake;
        }
        step.wake = std::min(wake_, context.now + kRecheck);
        return step;
    }

private:
    SharedGuard guard_;
    std::unique_ptr<StreamMachine> inner_;
    Instant wake_ = Instant::max();
};

class GuardedSession final : public SessionMachine {
public:
    GuardedSession(SharedGuard guard, std::unique_ptr<SessionMachine> inner)
        : guard_(std::move(guard)), inner_(std::move(inner)) {}

    SessionStep on(const SessionInput& input, const Context& context) override {
        if (!guard_->still_admitted(context) && !std::holds_alternative<ClientClosed>(input)) {
            constexpr std::uint16_t kPolicyViolation = 1008;
            SessionStep end;
            end.close =
                SessionClose{.code = kPolicyViolation, .reason = std::string(kPermissionDenied)};
            return end;
        }
        SessionStep step;
        if (std::holds_alternative<Tick>(input) && context.now < wake_) {
            // Only the guard wanted to look.
        } else {
            step = inner_->on(input, context);
            wake_ = step.wake;
        }
        step.wake = std::min(wake_, context.now + kRecheck);
        return step;
    }

private:
    SharedGuard guard_;
    std::unique_ptr<SessionMachine> inner_;
    Instant wake_ = Instant::max();
};

Outcome guarded(Outcome outcome, const SharedGuard& guard, std::shared_ptr<const Caller> caller) {
    if (auto* parked = std::get_if<Parked>(&outcome)) {
        parked->resume = [resume = std::move(parked->resume), guard, caller = std::move(caller)](
                             const Context& context, WaitEnd end
                         ) -> Outcome {
            // What was proposed under the caller's rights is done, whatever has become of them (a
            // token may have deleted itself); what is looked at anew is asked for anew.
            if (std::holds_alternative<Woken>(end)) {
                if (!guard->still_admitted(context)) {
                    return denied();
                }
            } else {
                context.caller = caller;
            }
            return guarded(resume(context, std::move(end)), guard, context.caller);
        };
    } else if (auto* stream = std::get_if<Stream>(&outcome)) {
        stream->machine = std::make_unique<GuardedStream>(guard, std::move(stream->machine));
    } else if (auto* session = std::get_if<Session>(&outcome)) {
        session->machine = std::make_unique<GuardedSession>(guard, std::move(session->machine));
    }
    return outcome;
}

// ---- an object that the caller must not know of

/// Answers speak of `stand_in`; the client asked for `real`.
struct Renaming {
    std::string stand_in;
    std::string real;

    void in(std::string& text) const {
        for (std::size_t at = text.find(stand_in); at != std::string::npos;
             at = text.find(stand_in, at + real.size())) {
            text.replace(at, stand_in.size(), real);
        }
    }
};

class RenamedStream final : public StreamMachine {
public:
    RenamedStream(Renaming names, std::unique_ptr<StreamMachine> inner)
        : names_(std::move(names)), inner_(std::move(inner)) {}

    StreamStep on(const StreamInput& input, const Context& context) override {
        StreamStep step = inner_->on(input, context);
        if (step.instead) {
            names_.in(step.instead->own_body());
        }
        return step;
    }

private:
    Renaming names_;
    std::unique_ptr<StreamMachine> inner_;
};

class RenamedSession final : public SessionMachine {
public:
    RenamedSession(Renaming names, std::unique_ptr<SessionMachine> inner)
        : names_(std::move(names)), inner_(std::move(inner)) {}

    SessionStep on(const SessionInput& input, const Context& context) override {
        SessionStep step = inner_->on(input, context);
        if (step.close) {
            names_.in(step.close->reason);
        }
        return step;
    }

private:
    Renaming names_;
    std::unique_ptr<SessionMachine> inner_;
};

Outcome renamed(Outcome outcome, const Renaming& names) {
    if (auto* response = std::get_if<Response>(&outcome)) {
        names.in(response->own_body());
    } else if (auto* parked = std::get_if<Parked>(&outcome)) {
        parked->resume = [resume = std::move(parked->resume), names](
                             const Context& context, WaitEnd end
                         ) { return renamed(resume(context, std::move(end)), names); };
    } else if (auto* stream = std::get_if<Stream>(&outcome)) {
        stream->machine = std::make_unique<RenamedStream>(names, std::move(stream->machine));
    } else if (auto* session = std::get_if<Session>(&outcome)) {
        session->machine = std::make_unique<RenamedSession>(names, std::move(session->machine));
    }
    return outcome;
}

/// Whether a request over a task's socket says who it is.
bool is_somebody(const Request& request, const Context& context) {
    const std::string_view secret = token_of(request);
    if (secret.empty()) {
        return false;
    }
    if (!context.state) {
        // An agent without a server: one has vouched.
        return true;
    }
    if (policy::looks_like_identity(secret)) {
        return workload_caller(secret, context).has_value();
    }
    const model::ACLToken* token = context.state.acl_token_by_secret(secret);
    return token != nullptr && crypto::equal_secrets(token->secret_id, secret) &&
           token_caller(*token, context).has_value();
}

}  // namespace

bool is_bound_to(const model::ACLPolicy& policy, const policy::Workload& workload) {
    if (!policy.job_acl || policy.job_acl->namespace_.empty()) {
        return false;
    }
    const model::JobACL& bound = *policy.job_acl;
    return bound.namespace_ == workload.namespace_ &&
           (bound.job_id.empty() || bound.job_id == workload.job_id) &&
           (bound.group.empty() || bound.group == workload.group) &&
           (bound.task.empty() || bound.task == workload.task);
}

std::string_view token_of(const Request& request) {
    if (const auto token = request.header("x-nomad-token"); token && !token->empty()) {
        return *token;
    }
    // "Bearer TOKEN", the first word in any case.
    constexpr std::string_view kBearer = "bearer ";
    std::string_view header = request.header("authorization").value_or("");
    const auto same = [](char given, char wanted) { return lower_case(given) == wanted; };
    if (!std::ranges::equal(header.substr(0, kBearer.size()), kBearer, same)) {
        return {};
    }
    header.remove_prefix(kBearer.size());
    while (header.starts_with(' ')) {
        header.remove_prefix(1);
    }
    return header.substr(0, header.find(' '));
}

Result<std::shared_ptr<const Caller>> authenticate(
    std::string_view secret, const Context& context
) {
    if (!context.agent->acl_enabled) {
        return everyone();
    }
    if (secret.empty()) {
        return anonymous_caller(context);
    }
    if (!context.state) {
        return std::unexpected(permission_denied());
    }
    if (secret.starts_with(kMemberProofPrefix)) {
        auto caller = std::make_shared<Caller>();
        NL_TRY(caller->member, verify_member_proof(secret, context.state));
        caller->acl = anonymous_caller(context)->acl->with_own_namespace(
            model::member_namespace(caller->member->name)
        );
        return caller;
    }
    if (policy::looks_like_identity(secret)) {
        return workload_caller(secret, context);
    }
    const model::ACLToken* token = context.state.acl_token_by_secret(secret);
    if (token != nullptr && crypto::equal_secrets(token->secret_id, secret)) {
        return token_caller(*token, context);
    }
    const auto id = Uuid::parse(secret);
    const model::Node* node = id && !id->is_nil() ? context.state.node_by_secret(*id) : nullptr;
    if (node != nullptr) {
        auto caller = std::make_shared<Caller>();
        caller->node = node->id;
        caller->acl = compiled(node_policies(context), context);
        return caller;
    }
    return std::unexpected(permission_denied());
}

Uuid alloc_of_identity(const Request& request, const Context& context) {
    const auto caller = workload_caller(token_of(request), context);
    return caller ? (*caller)->alloc : Uuid{};
}

Result<Admission> admit(
    const Request& request, const Route& route, const PathValues& path, const Context& context
) {
    if (request.header(kTaskApiHeader) && !is_somebody(request, context)) {
        return std::unexpected(
            token_of(request).empty() ? Error{ErrorCode::Unauthenticated, "Unauthorized"}
                                      : Error{ErrorCode::PermissionDenied, "Forbidden"}
        );
    }
    const bool is_vouched = context.vouched && route.where == Where::Local;
    if (!is_vouched && !context.agent->acl_enabled && context.state &&
        request.header(kTaskApiHeader) == kTaskApiIdentityOnly) {
        NL_TRY(auto task, workload_caller(token_of(request), context));
        if (route.rule != "anon" && check_rule(route.rule, request, path, context, *task) != AccessDecision::Yes) {
            return fail(
                ErrorCode::PermissionDenied,
                "{}. A task may do only what its identity allows. {}",
                kPermissionDenied,
                kAccessControlChoice
            );
        }
        return Admission{std::move(task)};
    }
    if (!context.agent->acl_enabled || is_vouched) {
        return Admission{everyone()};
    }
    if (route.rule == "anon") {
        // A token that is not valid does not close what is open to everyone.
        auto caller = authenticate_request(request, context);
        return Admission{caller ? *caller : anonymous_caller(context)};
    }
    if (gives_two_tokens(request)) {
        return std::unexpected(permission_denied());
    }
    NL_TRY(auto caller, authenticate_request(request, context));
    const AccessDecision verdict = caller->acl->is_management() && route.rule != "token"
                                ? AccessDecision::Yes
                                : check_rule(route.rule, request, path, context, *caller);
    if (verdict == AccessDecision::No) {
        return std::unexpected(
            permission_denied(describe_missing_permission(route.rule, request, path, context, *caller))
        );
    }
    return Admission{std::move(caller), verdict == AccessDecision::Hidden};
}

Result<void> authorize(const Request& request, const Route& route, const Context& context) {
    PathValues path;
    match_pattern(route.pattern, request.path, path);
    NL_TRY(const Admission admission, admit(request, route, path, context));
    if (admission.hidden) {
        return fail(ErrorCode::NotFound, "Unknown allocation \"{}\"", path.values.front());
    }
    context.caller = admission.caller;
    return {};
}

Outcome handle_admitted(
    const Request& request, const Route& route, const PathValues& path, const Context& context
) {
    NL_TRY(const auto& admission, admit(request, route, path, context));
    context.caller = admission.caller;
    if (!context.agent->acl_enabled && admission.caller->everyone) {
        return route.handler(request, path, context);
    }
    if (admission.hidden) {
        // The handler is asked for an id that nobody has, so that the answer is in every respect
        // that for an object which does not exist.
        constexpr std::uint64_t kStandIn = 0x5eed;
        const std::string stand_in = new_id(context, kStandIn).str();
        PathValues other = path;
        other.values.front() = stand_in;
        Request asked = request;
        // Some bodies name the object once more, and are refused if it is another.
        for (std::string* text : {&asked.path, &asked.raw_path, &asked.body}) {
            if (const std::size_t at = text->find(path.values.front()); at != std::string::npos) {
                text->replace(at, path.values.front().size(), stand_in);
            }
        }
        return renamed(route.handler(asked, other, context), {stand_in, path.values.front()});
    }
    Outcome outcome = route.handler(request, path, context);
    if (std::holds_alternative<Response>(outcome)) {
        return outcome;
    }
    // Bodies are not looked at again.
    auto guard = std::make_shared<Guard>();
    guard->request.method = request.method;
    guard->request.path = request.path;
    guard->request.query = request.query;
    guard->request.headers = request.headers;
    guard->request.peer = request.peer;
    guard->route = &route;
    guard->path = path;
    return guarded(std::move(outcome), guard, admission.caller);
}

const Caller& caller_of(const Context& context) {
    if (!context.caller) {
        context.caller = context.agent->acl_enabled ? anonymous_caller(context) : everyone();
    }
    return *context.caller;
}

bool may(const Context& context, std::string_view ns, CapabilitySet any_of) {
    return caller_of(context).acl->allows(ns, any_of);
}

bool may_variable(
    const Context& context,
    std::string_view ns,
    std::string_view path,
    policy::VariableCapability capability
) {
    const Caller& caller = caller_of(context);
    return caller.acl->allows_variable(
        ns, path, capability, caller.workload ? &*caller.workload : nullptr
    );
}

bool may_see(const Context& context, const policy::Object& object) {
    const Caller& caller = caller_of(context);
    return policy::may_see(*caller.acl, caller.workload ? &*caller.workload : nullptr, object);
}

bool may_see_some(const Context& context, policy::ObjectKind kind, std::string_view ns) {
    const Caller& caller = caller_of(context);
    return policy::may_see_some(
        *caller.acl, caller.workload ? &*caller.workload : nullptr, kind, ns
    );
}

bool task_may_see(
    const Context& context, const policy::Workload& task, const policy::Object& object
) {
    return !context.agent->acl_enabled ||
           policy::may_see(*workload_acl(task, context), &task, object);
}

bool may_pool(const Context& context, std::string_view pool, policy::PoolCapability capability) {
    return caller_of(context).acl->allows_pool(pool, capability);
}

bool may_manage(const Context& context) {
    return caller_of(context).acl->is_management();
}

Response denied() {
    return error_response(permission_denied());
}

Error missing_capability(CapabilitySet any_of, std::string_view ns) {
    return permission_denied(
        fmt::format("the capability {} in {}", capability_names(any_of), describe_namespace(ns))
    );
}

Response denied(CapabilitySet any_of, std::string_view ns) {
    return error_response(missing_capability(any_of, ns));
}

}  // namespace nl::api
