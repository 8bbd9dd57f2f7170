#pragma once
// Admission: what the operators' Sentinel policies say of a job or volume that somebody submits.
// Every door asks judge() with the same objects, and so does `sentinel test` without a server.
// Source: Nomad's Sentinel policy reference.

#include "base/error.h"
#include "base/time.h"
#include "base/value.h"
#include "model/acl.h"
#include "model/job/job.h"
#include "model/namespace.h"
#include "model/sentinel_policy.h"

#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace nl::policy {

inline constexpr std::string_view kSubmitJob = "submit-job";
inline constexpr std::string_view kSubmitHostVolume = "submit-host-volume";
inline constexpr std::string_view kSubmitCsiVolume = "submit-csi-volume";

inline constexpr std::string_view kAdvisory = "advisory";
inline constexpr std::string_view kSoftMandatory = "soft-mandatory";
inline constexpr std::string_view kHardMandatory = "hard-mandatory";

/// What policies of the scope can look at without an import; empty for an unknown scope.
std::span<const std::string_view> admission_globals(std::string_view scope);

/// Whether the policy could judge anything: scope, level and text. Errors: InvalidArgument.
Result<void> check_sentinel_policy(const model::SentinelPolicy& policy);

/// The objects of the scope submit-job. `existing`, `ns` and `token` may be null.
Value::Map job_globals(
    const model::Job& job,
    const model::Job* existing,
    const model::Namespace* ns,
    const model::ACLToken* token
);
/// An object as policies see it, null for none.
Value selectable(const model::Namespace* ns);
/// Without its secret.
Value selectable(const model::ACLToken* token);

/// The objects of a scope from JSON as the API writes them: {"job": {...}, "existing_job": {...},
/// "nomad_acl_token": {...}}. What is not there is null. Errors: InvalidArgument for an unknown
/// name or a wrong type.
Result<Value::Map> recorded_globals(std::string_view scope, const Value::Map& recorded);

/// What mandatory policies do to a request that they do not let pass.
enum class Override : unsigned char {
    /// Both kinds refuse it.
    None,
    /// Soft ones warn: somebody who may said so, or they were asked when the job was registered.
    Soft,
};

struct Admission {
    /// One for each policy that refuses: its name, the rules and the values that decided.
    std::vector<std::string> refusals;
    std::vector<std::string> warnings;

    /// "1 error(s) occurred:\n\n* ...", or "" if nothing refuses.
    std::string refusal() const;
};

/// Runs each policy of the scope.
Admission judge(
    std::span<const model::SentinelPolicy* const> policies,
    std::string_view scope,
    const Value::Map& globals,
    WallTime now,
    Override override_
);

}  // namespace nl::policy
