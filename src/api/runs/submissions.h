#pragma once
// The handlers that list submissions, change their time limits, and plan, cancel or requeue
// single items.

#include "api/routes.h"

namespace nl::api {

Outcome list_submissions(const Request& request, const PathValues& path, const Context& context);

Outcome plan_job_items(const Request& request, const PathValues& path, const Context& context);
Outcome read_job_inputs(const Request& request, const PathValues& path, const Context& context);
Outcome cancel_job_items(const Request& request, const PathValues& path, const Context& context);
Outcome requeue_job_items(const Request& request, const PathValues& path, const Context& context);

Outcome set_submission_time_limit(
    const Request& request, const PathValues& path, const Context& context
);

}  // namespace nl::api
