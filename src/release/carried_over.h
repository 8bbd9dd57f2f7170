#pragma once
// Decides what the next version takes over although its job file does not have it: the counts of
// `job scale`, and the images of -from. The planner's other facts are about the resulting job.

#include "base/error.h"
#include "model/job/job.h"
#include "release/project.h"

#include <set>
#include <string>
#include <vector>

namespace nl::release {

struct CarryFacts {
    /// Null for a new job.
    const model::Job* registered{};
    /// The version whose images -from takes, or null.
    const model::Job* promoted{};
    bool is_compose{};
    /// The groups whose counts `job scale` or the autoscaler has set, and no job file has taken
    /// over. It is empty if the user wrote the job file.
    std::set<std::string> scaled_groups{};
    /// The groups that have a count in the next job file, and in that of the running version.
    std::set<std::string> counted_groups{};
    std::set<std::string> formerly_counted_groups{};
    /// The tasks whose images `deploy` builds or packs. They have the promoted ones already.
    std::set<std::string> built_tasks{};
};

struct CarriedOver {
    Map<std::int64_t> counts{};
    /// The groups whose job file now spells out the scaled count.
    std::set<std::string> taken_over_counts{};
    /// The tasks that get their images from the promoted version, and from the registered one.
    std::set<std::string> promoted_images{};
    std::set<std::string> kept_images{};
    /// The next value of Environment::promoted_over.
    StringMap promoted_over{};
    std::vector<std::string> notes{};
};

/// Errors: -from would promote nothing.
Result<CarriedOver> carry_over(
    const model::Job& job, const Project& project, const CarryFacts& facts
);

/// Returns the name without its tag and digest, in Docker Hub's short form.
std::string repository_of(std::string_view image);

}  // namespace nl::release
