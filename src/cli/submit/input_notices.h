#pragma once
// A job's inputs are read when it is submitted. These checks find out if the jobs of its -after or
// -after-any make them incomplete, or have made its results stale.

#include "cli/context.h"
#include "cli/submit/submitted_files.h"
#include "cli/submit/submitted_job.h"

namespace nl::cli {

/// Returns the jobs that the flags name, or else those that a `resumed` job waits for.
Result<std::vector<std::string>> predecessor_ids(
    const Context& context, Api& api, const SubmittedJob* resumed
);

/// Fails if `source` is a pattern whose files a predecessor may still write, unless a flag says
/// that they are complete. Warns if only the upload may be.
Result<void> check_inputs_are_complete(
    Context& context, const InputSource& source, const SubmittedJob* resumed = nullptr
);

/// Returns a predecessor that runs, or has run since `ended`, in nanoseconds since the epoch.
/// Returns
/// "" if there is none.
Result<std::string> newer_predecessor(
    const Context& context, Api& api, const SubmittedJob& resumed, std::int64_t ended
);

}  // namespace nl::cli
