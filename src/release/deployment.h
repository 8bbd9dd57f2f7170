#pragma once
// Plans a deployment. `deploy` gathers the facts, prints this plan or takes its steps, and decides
// nothing about the cluster by itself.

#include "base/error.h"
#include "model/job/job.h"
#include "release/data_rules.h"
#include "release/losses.h"
#include "release/plan.h"
#include "release/project.h"

#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace nl::release {

/// What is known before anything is written or built.
struct Request {
    /// Empty for production and for a preview.
    std::string environment{};
    bool is_preview{};
    /// For an environment: production's job as it is registered, and as its file describes it.
    std::vector<model::Job> production{};
    /// True if `deploy` has generated the job file, even if the user has edited it since.
    bool is_generated{};
    bool has_transient_sqlite{};
    /// The values of -discard and -start-first in this command.
    std::vector<std::string> discarded_paths{};
    bool asks_to_start_first{};
};

/// Returns the paths of -discard, in this command and in earlier ones.
std::vector<std::string> discarded_paths(const Project& project, const Request& request);

/// Returns the refusals that need no other facts, so that `deploy` can fail before a long build.
/// plan_deployment() repeats them.
Result<void> check_request(const model::Job& job, const Project& project, const Request& request);

struct DeploymentFacts {
    Request request{};
    std::string namespace_{};
    /// Null for a new job.
    const model::Job* registered{};
    /// Its details apply only to the services of a Compose project. Of another job, it says which
    /// tasks have changed.
    Facts release{};
    bool has_compose_services{};
    /// Asks the scheduler about a Compose project's next version. It changes nothing.
    std::function<Result<RoomFacts>(const Adjustments&)> room{};
    LossFacts losses{};
    std::vector<PostgresData> postgres{};
    std::vector<WrittenImageVolume> written_image_volumes{};
    std::set<std::string> database_volumes{};
    /// The names of the values that are new or have changed.
    std::vector<std::string> changed_values{};
    /// See Environment.
    StringMap promoted_over{};
    std::vector<std::string> own_images{};
    /// For a dry run: the tasks whose images it has not built, and for each directory that it has
    /// not copied, the task that mounts its volume.
    std::set<std::string> unbuilt_tasks{};
    StringMap uncopied_directories{};
};

struct Step {
    enum class Kind : unsigned char {
        Build,
        Copy,
        StoreValues,
        StartDatabase,
        RunReleaseCommand,
        Start,
        Restart,
        Stop,
        LeaveBehind
    };
    Kind kind{};
    /// The name of a task, directory, database, group or volume.
    std::string subject{};
    std::string sentence{};
};

struct DeploymentPlan {
    enum class Outcome : unsigned char {
        Unchanged,
        UnchangedUnlessBuilt,
        Creates,
        Updates,
        UpdatesWithDowntime
    };
    Outcome outcome{};
    /// The outcome in words, with its effect on the site.
    std::string summary{};
    std::vector<Step> steps{};
    Adjustments adjustments{};
    /// The environment's record once the version is registered.
    Environment record{};
    std::vector<std::string> notes{};
    std::vector<std::string> warnings{};
    /// Says why updates of a service stop it first; empty if none does for the sake of a resource.
    std::string downtime_note{};
};

/// `job` has its images, and what carry_over() has decided. Errors: Conflict if the deployment
/// would do harm. The message names the way forward.
Result<DeploymentPlan> plan_deployment(
    const model::Job& job, const Project& project, const DeploymentFacts& facts
);

}  // namespace nl::release
