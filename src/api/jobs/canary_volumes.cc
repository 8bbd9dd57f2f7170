#include "api/jobs/canary_volumes.h"

#include "state/queries/volume_claims.h"

#include <fmt/format.h>

#include <algorithm>

namespace nl::api {

std::vector<std::string> canary_volume_errors(
    const state::Snapshot& snapshot, const model::Job& job, bool has_file
) {
    std::vector<std::string> out;
    for (const model::TaskGroup& group : job.task_groups) {
        const model::VolumeRequest* request =
            group.update && group.update->canary > 0
                ? state::volume_without_canaries(snapshot, job, group)
                : nullptr;
        const auto is_this_group = [&](const model::TaskGroup& stored) {
            return stored.name == group.name && stored.volumes == group.volumes &&
                   stored.update == group.update && (!has_file || stored.tasks == group.tasks);
        };
        const auto has_this_group = [&](const state::JobVersionRow& row) {
            return std::ranges::any_of(row.job->task_groups, is_this_group);
        };
        if (request != nullptr &&
            std::ranges::none_of(snapshot.job_versions(job.namespace_, job.id), has_this_group)) {
            out.push_back(fmt::format(
                "a canary of group \"{}\" would write the volume \"{}\" while the old instance "
                "does. Remove canary and auto_promote, so that the old instance stops first. "
                "If two versions may share the files, as with uploads, set access_mode = "
                "\"single-node-multi-writer\" in the volume block",
                group.name,
                request->source
            ));
        }
    }
    return out;
}

}  // namespace nl::api
