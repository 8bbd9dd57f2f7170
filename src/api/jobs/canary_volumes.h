#pragma once
// Refuses a job file whose canaries would write a claimed volume next to their predecessors.

#include "model/job/job.h"
#include "state/snapshot.h"

#include <string>
#include <vector>

namespace nl::api {

/// Returns an error for each such group, unless a stored version has that group already. The
/// scheduler runs those without canaries. `has_file` is false for a job that a client has read from
/// the servers and changed, so that only its volumes and its `update` block have to be stored.
std::vector<std::string> canary_volume_errors(
    const state::Snapshot& snapshot, const model::Job& job, bool has_file
);

}  // namespace nl::api
