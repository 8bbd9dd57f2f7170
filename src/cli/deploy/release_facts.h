#pragma once
// Gathers the facts for release/plan.h. Nothing here changes the cluster.

#include "cli/context.h"
#include "cli/deploy/compose_project.h"
#include "release/plan.h"

#include <string>

namespace nl::cli {

struct ReleaseCandidate {
    const ComposeProject& project;
    /// The job of the file, with its images and the marks of changed values.
    Doc job;
    /// Null for a new job.
    Doc registered;
    /// If true, the user has chosen the job's canaries and volumes.
    bool is_edited{};
    std::string directory{};
};

Result<release::Facts> gather_release_facts(
    Api& api, const ReleaseCandidate& candidate, WallTime now
);
/// Returns only what has changed, for a job that is not a Compose project's services.
Result<release::Facts> gather_changes(Api& api, Doc job, Doc registered);
/// Asks the scheduler whether the job fits with these adjustments.
Result<release::RoomFacts> gather_room_facts(
    Api& api, const ReleaseCandidate& candidate, const release::Adjustments& adjustments
);

/// Asks the scheduler whether all groups that reserve a device fit, once their old instances have
/// stopped.
Result<bool> devices_fit(Api& api, const Value& job);

/// For a volume that a job has created. Returns nothing if its node does not answer.
Result<std::optional<bool>> volume_has_files(
    Api& api, const std::string& job, const std::string& volume
);

/// Returns the name of the node of each group's newest allocation.
Result<StringMap> nodes_of_groups(Api& api, const std::string& job);

}  // namespace nl::cli
