#pragma once
// When periodic jobs are launched, and what was launched, as answers tell it. Internal to api.

#include "api/context.h"
#include "base/time.h"
#include "model/job/job.h"

#include <memory>
#include <string>
#include <vector>

namespace nl::api {

/// When a periodic job is launched next; no time if it is none, or is switched off, or has no
/// launch left.
WallTime next_launch(const model::Job& job, const Context& context);

/// What a periodic or parameterized job has launched, newest first; nothing for any other job.
std::vector<std::shared_ptr<const model::Job>> launches_of(
    const state::Snapshot& state, const std::string& ns, const std::string& id
);
/// The job that did the work which is asked for under that name: the newest launch, if there is
/// one, else the job itself.
std::string job_at_work(const state::Snapshot& state, const std::string& ns, const std::string& id);

/// Whether the schedule of a periodic job has a launch at exactly that second.
bool is_scheduled_launch(const model::Job& job, std::int64_t unix_seconds, const Context& context);

}  // namespace nl::api
