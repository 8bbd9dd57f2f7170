#pragma once
// Builds the job of `job submit -here`.

#include "cli/submit/here_options.h"

namespace nl::cli {

struct HereRequest {
    Value job{};
    /// The other members of the request that registers it.
    Value::Map request{};
};

/// Chooses the job's ID, nodes and default limits. The job records this process's UID, umask and
/// resource limits. Nothing is printed to standard output.
Result<HereRequest> prepare_here_job(const Context& context, Api& api, const HereOptions& options);
/// Returns the servers' reply.
Result<Value> register_here_job(Api& api, HereRequest request);

bool runs_as_submitter(Doc job);

}  // namespace nl::cli
