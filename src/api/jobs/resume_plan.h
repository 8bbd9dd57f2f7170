#pragma once
// Predicts which results of a batch job outlast a new registration.

#include "api/context.h"
#include "base/value.h"
#include "model/job/job.h"

namespace nl::api {

/// Describes registering `job` over `old` with `Resume`: the steps that run (`Steps`) and those
/// that keep their results (`KeptSteps`), the `Items` of the last run, its `SucceededItems`, and
/// how many of those do not run again (`KeptItems`). Returns null unless a new run would start
/// afresh without `Resume`, or an ended array would continue with it.
Value plan_resume(const model::Job& job, const model::Job* old, const Context& context);

}  // namespace nl::api
