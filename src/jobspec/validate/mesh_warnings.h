#pragma once
// What a job that is written for Consul's service mesh is told before it runs. Not part of the
// module's interface.

#include "jobspec/validate/findings.h"
#include "model/job/job.h"

namespace nl::jobspec {

/// For each service with a `connect` block: what is not there, and what does the same.
void mesh_warnings(const model::Job& job, Mistakes& out);

}  // namespace nl::jobspec
