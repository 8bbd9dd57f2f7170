#include "api/handling/sentinel_admission.h"

#include "api/handling/access.h"
#include "jobspec/validate/validate.h"
#include "policy/admission.h"
#include "policy/policy.h"
#include "state/queries/sentinel.h"
#include "wire/json.h"

#include <algorithm>
#include <functional>

namespace nl::api {
namespace {

Result<std::vector<std::string>> admit_by(
    std::string_view scope,
    const std::string& ns,
    bool overrides,
    const Context& context,
    const std::function<Value::Map()>& globals
) {
    const policy::CapabilitySet needed = policy::bit(policy::Capability::SentinelOverride);
    if (overrides && !may(context, ns, needed)) {
        return std::unexpected(missing_capability(needed, ns));
    }
    std::vector<const model::SentinelPolicy*> policies;
    for (const model::SentinelPolicy& one : state::sentinel_policies(context.state)) {
        if (one.scope == scope) {
            policies.push_back(&one);
        }
    }
    if (policies.empty()) {
        return std::vector<std::string>();
    }
    policy::Admission found = policy::evaluate_admission(
        policies,
        scope,
        globals(),
        context.wall,
        overrides ? policy::Override::Soft : policy::Override::None
    );
    if (std::string text = found.rejection(); !text.empty()) {
        return std::unexpected(Error{ErrorCode::Internal, std::move(text)});
    }
    return std::move(found.warnings);
}

const model::ACLToken* token_in(const Context& context) {
    const auto& token = caller_of(context).token;
    return token ? &*token : nullptr;
}

template <class T>
Value selected_object(const T& object) {
    return wire::to_value(object, {.selector_names = true});
}

/// Returns the policy globals that host and CSI volumes share.
template <class Volume>
Value::Map volume_globals(const Volume& volume, const Volume* existing, const Context& context) {
    return {
        {"volume", selected_object(volume)},
        {"existing_volume", existing == nullptr ? Value() : selected_object(*existing)},
        {"volume_exists", existing != nullptr},
        {"namespace", policy::selectable(context.state.namespace_(volume.namespace_))},
        {"nomad_acl_token", policy::selectable(token_in(context))},
    };
}

/// Removes plugin secrets and mount flags.
model::CSIVolume without_secrets(model::CSIVolume volume) {
    volume.secrets.clear();
    if (volume.mount_options) {
        volume.mount_options->mount_flags.clear();
    }
    return volume;
}

}  // namespace

Result<std::vector<std::string>> admit_job(
    const model::Job& job, const model::Job* existing, bool overrides, const Context& context
) {
    return admit_by(policy::kSubmitJob, job.namespace_, overrides, context, [&] {
        return policy::job_globals(
            job, existing, context.state.namespace_(job.namespace_), token_in(context)
        );
    });
}

Result<std::vector<std::string>> admit_host_volume(
    const model::HostVolume& volume,
    const model::HostVolume* existing,
    bool overrides,
    const Context& context
) {
    return admit_by(policy::kSubmitHostVolume, volume.namespace_, overrides, context, [&] {
        Value::Map out = volume_globals(volume, existing, context);
        const auto id = Uuid::parse(volume.node_id);
        if (const model::Node* node = id ? context.state.node(*id) : nullptr) {
            model::Node shown = *node;
            shown.secret_id = Uuid();
            out.insert_or_assign("node", selected_object(shown));
        }
        if (const model::NodePool* pool = context.state.node_pool(volume.node_pool)) {
            out.insert_or_assign("node_pool", selected_object(*pool));
        }
        return out;
    });
}

Result<std::vector<std::string>> admit_csi_volume(
    const model::CSIVolume& volume,
    const model::CSIVolume* existing,
    bool overrides,
    const Context& context
) {
    return admit_by(policy::kSubmitCsiVolume, volume.namespace_, overrides, context, [&] {
        const model::CSIVolume before =
            existing == nullptr ? model::CSIVolume() : without_secrets(*existing);
        return volume_globals(
            without_secrets(volume), existing == nullptr ? nullptr : &before, context
        );
    });
}

bool may_sentinel(const Context& context, const Caller& caller, std::string_view capability) {
    if (caller.acl->is_management()) {
        return true;
    }
    std::vector<std::string> names;
    if (caller.token) {
        names = caller.token->policies;
        for (const auto& link : caller.token->roles) {
            if (const auto* role = context.state.acl_role(link.id)) {
                for (const auto& one : role->policies) {
                    names.push_back(one.name);
                }
            }
        }
    } else if (caller.anonymous) {
        names.emplace_back(kAnonymousPolicy);
    }
    bool allowed = false;
    for (const std::string& name : names) {
        const auto* stored = context.state.acl_policy(name);
        const auto rules = stored == nullptr ? Result<policy::Policy>(policy::Policy())
                                             : policy::parse_policy(stored->rules);
        if (!rules || !rules->sentinel) {
            continue;
        }
        const auto& held = rules->sentinel->capabilities;
        if (std::ranges::find(held, "deny") != held.end()) {
            return false;
        }
        allowed |= std::ranges::find(held, capability) != held.end();
    }
    return allowed;
}

std::string with_warnings(std::string text, const std::vector<std::string>& more) {
    if (more.empty()) {
        return text;
    }
    if (text.empty()) {
        return jobspec::warnings_text(more);
    }
    for (const std::string& one : more) {
        text += "\n\n* " + one;
    }
    return text;
}

}  // namespace nl::api
