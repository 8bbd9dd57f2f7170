#pragma once
// A job's inputs are fixed when it is submitted. These functions say when that may surprise its
// user.

#include "cli/submit/submitted_job.h"

namespace nl::cli {

/// Warns if -each or -upload reads files that a job of -after or -after-any may still write.
void warn_of_early_inputs(Context& context);

/// Stores the patterns of -each in a new job, if its servers accept that.
void record_input_patterns(const Context& context, Api& api, Value& job);

/// Warns of files that match the patterns of a job that is resumed, but are not among its inputs.
void mention_new_matches(const Context& context, const SubmittedJob& submitted);

}  // namespace nl::cli
