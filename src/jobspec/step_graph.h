#pragma once
// The groups of a workflow and what they wait for, as numbers: what validation checks, the leader
// follows (server/runs/step_walk.h) and `job graph` draws.

#include "base/error.h"
#include "model/job/job.h"
#include "model/runs/run.h"

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace nl::jobspec {

/// Edges of one workflow at most; "*" counts as one for each step it stands for.
inline constexpr std::size_t kStepEdgesMax = 100'000;
/// What a group waits for to mean all steps that do not.
inline constexpr std::string_view kAllSteps = "*";

enum class Until : unsigned char { Passed, Succeeded, Failed, Completed, Started, Healthy };

class StepGraph {
public:
    struct Edge {
        std::uint32_t step{0};
        Until until{};
    };
    struct Step {
        std::string name;
        std::vector<Edge> after;
        /// It waits for "*".
        std::optional<Until> after_all;
        /// Other jobs and services (model/runs/outside_work.h).
        std::vector<model::Dependency> outside;
        /// Who names it.
        std::vector<std::uint32_t> next;
        /// Until it is stopped, instead of running to an end of its own.
        bool serves{false};
        /// It waits for "*", itself or through others.
        bool cleans_up{false};
    };

    /// Names that the job does not have are passed over: validation refuses them.
    explicit StepGraph(const model::Job& job);

    const std::vector<Step>& steps() const { return steps_; }
    const Step& operator[](std::uint32_t step) const { return steps_[step]; }
    std::optional<std::uint32_t> find(std::string_view name) const;
    /// Of a service job: what serves goes on when the run is over.
    bool outlives_run() const { return outlives_run_; }
    /// The steps and all that follow them, in order of their numbers.
    std::vector<std::uint32_t> with_followers(std::span<const std::uint32_t> steps) const;

private:
    std::vector<Step> steps_;
    std::vector<std::uint32_t> by_name_;
    bool outlives_run_{false};
};

struct NamedStep {
    std::string_view name;
    std::span<const model::Dependency> after;
    bool serves{false};
    /// Of a task: when its life-cycle lets it begin, 0 for the earliest.
    int stage{0};
};
struct StepMistake {
    /// Place in the list.
    std::size_t step{0};
    std::string text;
};
/// What `after` means: steps name each other, other jobs and services, or "*"; tasks name each
/// other and services.
enum class Among : unsigned char { Steps, Tasks };
/// Unknown names and conditions, and parts that wait for each other.
std::vector<StepMistake> find_mistakes(
    std::span<const NamedStep> steps, Among among = Among::Steps
);
/// The same for a job, or for launches after those of others: these name jobs, and jobs services
/// too. "" for none.
std::string mistake_outside(const model::Dependency& dependency, bool allow_services);

/// The tasks of a group for find_mistakes().
template <class Group>
std::vector<NamedStep> named_tasks(const Group& group, bool runs_to_end) {
    std::vector<NamedStep> out;
    for (const auto& task : group.tasks) {
        const std::string_view hook = task.lifecycle ? std::string_view(task.lifecycle->hook) : "";
        const int stage = hook.empty() ? 1 : hook == "prestart" ? 0 : hook == "poststart" ? 2 : 3;
        const bool serves = hook.empty() ? !runs_to_end : task.lifecycle->sidecar;
        out.push_back({task.name, task.after, serves, stage});
    }
    return out;
}

std::string_view to_string(Until until);

/// "${from.STEP.NAME}", which an `each` may be.
struct StepValue {
    std::string step;
    std::string name;
};
std::optional<StepValue> step_value(std::string_view text);

/// How many of `count` copies may fail: "3", "5%", "" for none. Errors: InvalidArgument.
Result<std::int64_t> allowed_failures(std::string_view text, std::int64_t count);

/// The steps of a job line by line with what they wait for, each after all that it waits for; or
/// in the language of Graphviz.
std::string graph_text(const model::Job& job);
std::string graph_dot(const model::Job& job);

}  // namespace nl::jobspec
