#include "server/updates/rollback.h"

#include "release/kept_volumes.h"
#include "state/commands/job.h"

#include <fmt/format.h>

#include <utility>

namespace nl::server {

Rollback plan_rollback(
    const state::Snapshot& snapshot,
    const model::Deployment& deployment,
    std::string description,
    bool wanted
) {
    Rollback out{.description = std::move(description)};
    if (!wanted) {
        return out;
    }
    std::shared_ptr<const model::Job> stable;
    for (const state::JobVersionRow& row :
         snapshot.job_versions(deployment.namespace_, deployment.job_id)) {
        if (row.job->stable) {
            stable = row.job;
        }
    }
    if (stable == nullptr) {
        out.description += " - no stable job version to auto revert to";
        return out;
    }
    const auto current = snapshot.job(deployment.namespace_, deployment.job_id);
    auto job = std::make_shared<model::Job>(*stable);
    if (current != nullptr) {
        release::keep_added_volumes(*job, *current);
    }
    if (current == nullptr || !state::commands::spec_changed(*current, *job)) {
        out.description += fmt::format(
            " - not rolling back to stable job version {} as current job has same specification",
            stable->version
        );
        return out;
    }
    if (current->version > deployment.job_version) {
        out.description += fmt::format(
            " - not rolling back to stable job version {} as the job has a newer version {}",
            stable->version,
            current->version
        );
        return out;
    }
    out.description += fmt::format(" - rolling back to job version {}", stable->version);
    out.check_index = current->job_modify_index;
    job->version_tag.reset();
    job->stable = false;
    out.job = std::move(job);
    return out;
}

}  // namespace nl::server
