#include "policy/admission.h"

#include "model/csi.h"
#include "model/host_volume.h"
#include "model/node.h"
#include "model/node_pool.h"
#include "sentinel/policy.h"
#include "wire/json.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>

namespace nl::policy {
namespace {

constexpr std::string_view kJobGlobals[] = {
    "job", "existing_job", "job_exists", "namespace", "nomad_acl_token"
};
constexpr std::string_view kHostVolumeGlobals[] = {
    "volume",
    "existing_volume",
    "volume_exists",
    "node",
    "node_pool",
    "namespace",
    "nomad_acl_token"
};
constexpr std::string_view kCsiVolumeGlobals[] = {
    "volume", "existing_volume", "volume_exists", "namespace", "nomad_acl_token"
};
constexpr std::array<std::string_view, 3> kScopes{kSubmitJob, kSubmitHostVolume, kSubmitCsiVolume};
constexpr std::array<std::string_view, 3> kLevels{kAdvisory, kSoftMandatory, kHardMandatory};

template <class T>
Value selected(const T& object) {
    return wire::to_value(object, {.selector_names = true});
}

/// Formats a failure: "name : Result: false", the trace, and the policy's printed output.
std::string format_policy_failure(
    const model::SentinelPolicy& policy,
    const sentinel::PolicyResult& verdict,
    std::string_view allowed
) {
    std::string out = fmt::format("{} : Result: false{}", policy.name, allowed);
    if (!policy.description.empty()) {
        out += "\n\nDescription: " + policy.description;
    }
    out += "\n\n" + verdict.reasons;
    if (!verdict.printed.empty()) {
        out += fmt::format("\n\nPrinted:\n  {}", fmt::join(verdict.printed, "\n  "));
    }
    return out;
}

}  // namespace

std::span<const std::string_view> admission_globals(std::string_view scope) {
    if (scope == kSubmitJob) {
        return kJobGlobals;
    }
    if (scope == kSubmitHostVolume) {
        return kHostVolumeGlobals;
    }
    return scope == kSubmitCsiVolume ? std::span<const std::string_view>(kCsiVolumeGlobals)
                                     : std::span<const std::string_view>();
}

Result<void> check_sentinel_policy(const model::SentinelPolicy& policy) {
    if (std::ranges::find(kScopes, policy.scope) == kScopes.end()) {
        return fail(
            ErrorCode::InvalidArgument,
            "invalid scope \"{}\"; it must be one of {}",
            policy.scope,
            fmt::join(kScopes, ", ")
        );
    }
    if (std::ranges::find(kLevels, policy.enforcement_level) == kLevels.end()) {
        return fail(
            ErrorCode::InvalidArgument,
            "invalid enforcement level \"{}\"; it must be one of {}",
            policy.enforcement_level,
            fmt::join(kLevels, ", ")
        );
    }
    NL_TRY(
        const auto compiled,
        sentinel::Policy::compile(policy.name, policy.policy, admission_globals(policy.scope))
    );
    return {};
}

Value selectable(const model::Namespace* ns) {
    return ns == nullptr ? Value() : selected(*ns);
}

Value selectable(const model::ACLToken* token) {
    if (token == nullptr) {
        return {};
    }
    model::ACLToken shown = *token;
    shown.secret_id.clear();
    return selected(shown);
}

Value::Map job_globals(
    const model::Job& job,
    const model::Job* existing,
    const model::Namespace* ns,
    const model::ACLToken* token
) {
    return {
        {"job", selected(job)},
        {"existing_job", existing == nullptr ? Value() : selected(*existing)},
        {"job_exists", existing != nullptr},
        {"namespace", selectable(ns)},
        {"nomad_acl_token", selectable(token)},
    };
}

namespace {

template <class T>
Result<Value> read_as(const Value& json) {
    NL_TRY(const T object, wire::from_value<T>(json));
    return selected(object);
}

Result<Value> recorded_object(std::string_view scope, std::string_view name, const Value& json) {
    if (json.is_null()) {
        return Value();
    }
    if (name == "job" || name == "existing_job") {
        return read_as<model::Job>(json);
    }
    if (name == "namespace") {
        return read_as<model::Namespace>(json);
    }
    if (name == "nomad_acl_token") {
        NL_TRY(const model::ACLToken token, wire::from_value<model::ACLToken>(json));
        return selectable(&token);
    }
    if (name == "node") {
        return read_as<model::Node>(json);
    }
    if (name == "node_pool") {
        return read_as<model::NodePool>(json);
    }
    return scope == kSubmitCsiVolume ? read_as<model::CSIVolume>(json)
                                     : read_as<model::HostVolume>(json);
}

}  // namespace

Result<Value::Map> recorded_globals(std::string_view scope, const Value::Map& recorded) {
    Value::Map out;
    const std::span<const std::string_view> names = admission_globals(scope);
    for (const auto& [name, json] : recorded) {
        if (std::ranges::find(names, name) == names.end() || name.ends_with("_exists")) {
            return fail(
                ErrorCode::InvalidArgument,
                "the scope {} has no object \"{}\"; it has {}",
                scope,
                name,
                fmt::join(names, ", ")
            );
        }
        auto object = recorded_object(scope, name, json);
        if (!object) {
            return fail(ErrorCode::InvalidArgument, "{}: {}", name, object.error().message);
        }
        out.insert_or_assign(name, std::move(*object));
    }
    for (const std::string_view name : names) {
        out.try_emplace(std::string(name));
    }
    const bool jobs = scope == kSubmitJob;
    out.insert_or_assign(
        jobs ? "job_exists" : "volume_exists",
        !out.at(jobs ? "existing_job" : "existing_volume").is_null()
    );
    return out;
}

std::string Admission::rejection() const {
    return rejections.empty() ? ""
                              : fmt::format(
                                    "{} error(s) occurred:\n\n* {}",
                                    rejections.size(),
                                    fmt::join(rejections, "\n\n* ")
                                );
}

Admission evaluate_admission(
    std::span<const model::SentinelPolicy* const> policies,
    std::string_view scope,
    const Value::Map& globals,
    WallTime now,
    Override override_
) {
    static const Value::Map kNoParams;
    Admission out;
    for (const model::SentinelPolicy* policy : policies) {
        if (policy->scope != scope) {
            continue;
        }
        sentinel::PolicyResult verdict;
        const auto compiled =
            sentinel::Policy::compile(policy->name, policy->policy, admission_globals(scope));
        if (compiled) {
            verdict = compiled->run({globals, kNoParams, now});
        } else {
            // The policy compiled when it was stored, possibly with a newer version.
            verdict.reasons = compiled.error().message;
        }
        if (verdict.passed) {
            continue;
        }
        if (policy->enforcement_level == kAdvisory) {
            out.warnings.push_back(
                format_policy_failure(*policy, verdict, " (allowed failure based on level)")
            );
        } else if (policy->enforcement_level == kSoftMandatory && override_ == Override::Soft) {
            out.warnings.push_back(format_policy_failure(*policy, verdict, " (overridden)"));
        } else {
            out.rejections.push_back(format_policy_failure(*policy, verdict, ""));
        }
    }
    return out;
}

}  // namespace nl::policy
