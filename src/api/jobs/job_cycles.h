#pragma once
// Finds jobs that come after themselves. Cycles among the steps of one job are found by jobspec.

#include "model/job/job.h"
#include "state/snapshot.h"

#include <string>

namespace nl::api {

/// Returns why the job would be launched without end or would wait for itself, or "" if neither.
std::string dependency_cycle(const model::Job& job, const state::Snapshot& snapshot);

}  // namespace nl::api
