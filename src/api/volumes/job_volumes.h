#pragma once
// Volumes that a job requests with `create = true`. Registering the job creates those that are
// missing, on a node where their group can run. If a node has a Docker volume of the same name, the
// new host volume takes it over in place. One that stands for an anonymous volume takes over that
// of the job's or its Compose project's container.

#include "api/volumes/volume_users.h"
#include "model/job/job.h"

#include <functional>
#include <string>
#include <vector>

namespace nl::api {

/// Rejects a `create` that cannot take effect.
Result<void> check_created_volumes(const model::Job& job);

/// Whether the request needs no host_volume policy: it can reach only a volume that a job of the
/// namespace has created, or that this job has already.
bool is_volume_of_job(
    const model::Job& job, const model::VolumeRequest& request, const Context& context
);

bool has_missing_volumes(const model::Job& job, const Context& context);

/// Handles the registration again. `warning` is empty unless no node can run the volume's group;
/// the job is then to be registered without the volume, like any job that has to wait for a node.
using AfterVolumeCreation = std::function<Outcome(const Context&, const std::string& warning)>;

/// Creates one of the missing volumes.
Outcome create_missing_volume(
    const model::Job& job, const Context& context, const AfterVolumeCreation& next
);

/// Removes the requests for missing volumes, for a dry run.
void assume_missing_volumes(model::Job& job, const Context& context);

/// Returns warnings about volumes with an unexpected data source. `old` may be null.
std::vector<std::string> created_volume_warnings(
    const model::Job& job, const model::Job* old, const Context& context
);

}  // namespace nl::api
