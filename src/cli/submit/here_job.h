#pragma once
// Builds the job of `job submit -here`.

#include "cli/submit/here_options.h"
#include "model/answers/job_answers.h"

namespace nl::cli {

struct HereRequest {
    Value job{};
    /// The other members of the request that registers it.
    Value::Map request{};
    /// As in HerePlacement. The warning is printed already, unless the options are quiet.
    std::string proof{};
    std::string warning{};
    bool outlasts_session{};
};

/// Chooses the job's ID, nodes and default limits. The job records this process's UID, umask and
/// resource limits. Nothing is printed to standard output.
Result<HereRequest> prepare_here_job(const Context& context, Api& api, const HereOptions& options);
Result<model::JobRegisterResponse> register_here_job(Api& api, HereRequest request);

}  // namespace nl::cli
