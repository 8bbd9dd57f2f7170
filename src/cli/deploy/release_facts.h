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
};

Result<release::Facts> gather_release_facts(
    Api& api, const ReleaseCandidate& candidate, WallTime now
);
/// Asks the scheduler whether the job fits with these adjustments.
Result<release::RoomFacts> gather_room_facts(
    Api& api, const ReleaseCandidate& candidate, const release::Adjustments& adjustments
);

/// Returns the name of the node of each group's newest allocation.
Result<StringMap> nodes_of_groups(Api& api, const std::string& job);

}  // namespace nl::cli
