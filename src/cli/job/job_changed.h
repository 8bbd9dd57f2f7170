#pragma once
// What `job run`, `job scale` and `job start` say of a change that they do not follow.

#include "cli/context.h"

#include <string>
#include <string_view>

namespace nl::cli {

/// True for jobs that start others instead of running themselves.
bool launches_others(Doc job);

/// "Job scale successful", then when a periodic job starts next, or the evaluation's id.
void show_job_changed(
    Context& context, Api& api, const Value& job, std::string_view done, std::string_view evaluation
);

/// The "Warnings" of an answer about a job, if it has any.
void show_warnings(const Context& context, Doc reply);

}  // namespace nl::cli
