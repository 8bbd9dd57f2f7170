#pragma once
// Builds the job of `job submit -here`.

#include "cli/submit/here_placement.h"
#include "cli/submit/submitted_files.h"

namespace nl::cli {

/// The job records this process's UID, umask and resource limits, but not its environment.
Value here_job(
    const Context& context,
    const std::string& id,
    const SubmittedFiles& files,
    const HerePlacement& placement
);

bool runs_as_submitter(Doc job);

}  // namespace nl::cli
