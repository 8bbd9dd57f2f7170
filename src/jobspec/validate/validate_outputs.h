#pragma once
// What a job says of kept outputs (model/runs/output.h): patterns that can be meant, and artifacts
// that an earlier step keeps.

#include "jobspec/validate/findings.h"
#include "model/job/job.h"

namespace nl::jobspec {

void check_outputs(const model::Job& job, Mistakes& out);

}  // namespace nl::jobspec
