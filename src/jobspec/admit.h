#pragma once
// What servers add to a job they take in: names spelled out, identities every task has, and the
// constraints that follow from what the job uses, so that it is placed only where that works. Pure
// and idempotent; works on the stored form.

#include "jobspec/canonicalize.h"
#include "model/job/job.h"

#include <string_view>

namespace nl::jobspec {

/// Whom a task's default identity is for: the servers themselves.
inline constexpr std::string_view kDefaultAudience = "nomadproject.io";

/// The sidecar tasks and ports of a group in a Consul mesh. In place.
void admit_connect(model::TaskGroup& group);

/// In place; called by to_job, before validation.
void admit(model::Job& job, const AdmitOptions& options);

}  // namespace nl::jobspec
