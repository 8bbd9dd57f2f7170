#pragma once
// Nomad's command line, its Terraform provider and other users of its Go library drop the fields
// that Nomad does not have. Resubmitting a job with them must not remove those settings.

#include "api/context.h"
#include "api/request.h"
#include "model/job/job.h"
#include "model/job/job_records.h"

#include <optional>
#include <string>
#include <vector>

namespace nl::api {

bool is_from_nomad_library(const Request& request);

/// Copies into `submitted`, a job as JSON, what such a client has dropped from `stored`: every
/// added field if it has read the job from the API, and otherwise `publish` and `allow`. Returns
/// warnings that say what was kept, and what could not be.
std::vector<std::string> keep_dropped_fields(Value& submitted, const model::Job& stored);

/// To start a job with scaling policies, Nomad's command line parses the job's source, which fails
/// for additions to the language. Returns a source that it can read, if that is the job's state.
std::optional<model::JobSubmission> source_for_nomad_start(
    const state::Snapshot& snapshot,
    const std::string& ns,
    const std::string& id,
    std::uint64_t version
);

}  // namespace nl::api
