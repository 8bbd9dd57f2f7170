#pragma once
// Carries out workflows: tells from allocations and deployments what has become of each step of the
// runs that go on, and writes down what follows (server/runs/step_walk.h) together with the
// evaluation that places the next ones. What the state says of a run stands: the scheduler places
// nothing for a step that does not run (sched/reconcile/step_gate.h). Acts only by commands, one a
// run at a time; what happens meanwhile goes with the next. Owned by server::Leader; rebuilt from a
// snapshot.

#include "base/rng.h"
#include "base/time.h"
#include "base/uuid.h"
#include "jobspec/step_graph.h"
#include "model/job/job.h"
#include "server/runs/step_walk.h"
#include "state/commands/deployment.h"
#include "state/commands/run.h"
#include "state/effects.h"
#include "state/snapshot.h"

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

namespace nl::server {

/// Changes of a run, whose end Steps::finished is to hear of, or the end of a deployment.
using StepsCommand = std::variant<state::commands::RunSteps, state::commands::DeploymentStatusSet>;

class Steps {
public:
    /// `keep_versions` as in state::commands::JobRegister, for deployments that go back.
    explicit Steps(std::uint32_t keep_versions) : keep_versions_(keep_versions) {}

    void rebuild(const state::Snapshot& snapshot);
    /// A command was applied; `snapshot` is at least as new.
    void applied(const state::Effects& effects, const state::Snapshot& snapshot);
    /// A command of this duty for the run was applied, or was lost.
    void finished(const Uuid& run, bool was_applied, const state::Snapshot& snapshot, Instant now);

    std::vector<StepsCommand> tick(
        const state::Snapshot& snapshot, Instant now, WallTime wall, Rng& rng
    );
    Instant next_deadline() const;
    /// Runs that go on.
    std::size_t size() const { return runs_.size(); }

private:
    using JobKey = std::pair<std::string, std::string>;

    enum class Outcome : unsigned char { None, Live, Retry, Done, Failed };
    /// The newest allocation of a name.
    struct Copy {
        Uuid alloc;
        Index made;
        Outcome outcome{};
        bool healthy{false};
        /// Of the values that it gave.
        std::size_t value_bytes{0};
    };
    struct Step {
        /// The row as the last command saw it.
        Index seen;
        Index since;
        bool keeps_results{false};
        std::int64_t count{0};
        std::vector<Copy> copies;
        std::int64_t live{0};
        std::int64_t done{0};
        std::int64_t failed{0};
        std::int64_t retrying{0};
        std::int64_t healthy{0};
        std::size_t value_bytes{0};
        std::optional<std::int64_t> exit_code;
        std::string why;
        Uuid taken_from;
        /// What the copies work on, if an earlier step said so.
        Value items;
    };
    struct Run {
        Run(const model::Run& row, std::shared_ptr<const model::Job> of);

        Uuid id;
        std::shared_ptr<const model::Job> job;
        std::shared_ptr<const jobspec::StepGraph> graph;
        StepWalk walk;
        std::vector<Step> steps;
        /// Steps whose allocations or deployment changed since the last look.
        std::set<std::uint32_t> unjudged;
        /// Alive, of steps that end: the first set without those that clean up.
        std::set<Uuid> alive_before_all;
        std::set<Uuid> alive;
        /// Steps that changed since the last command, with the reason.
        std::map<std::uint32_t, std::string> changed;
        /// A step that runs a few copies at a time has room for another.
        bool wants_placing{false};
        bool in_flight{false};
        /// After a command that was lost.
        Instant not_before;
        /// People changed it while a command was on its way.
        bool outdated{false};
        /// A newer version is there: nothing is tried again.
        bool superseded{false};
        bool job_gone{false};
        /// An earlier run goes on, or it is paused.
        bool held{false};
        /// Nothing has begun yet.
        bool fresh{false};
        /// What it waits for outside the job may have changed; and whether the job as a whole
        /// waits.
        bool asks_outside{false};
        bool waits_outside{false};
        /// Whether a step, and not only the job, names other jobs or services.
        bool steps_ask{false};
        /// Of all values that its steps gave.
        std::size_t value_bytes{0};
    };

    /// Whether what the run, or a step that has not begun, waits for outside the job holds.
    void ask_outside(Run& run, const state::Snapshot& snapshot);
    /// Runs that wait for that job, or for services of that namespace (`job` empty), ask again.
    void outside_changed(const std::string& ns, std::string_view job);
    void forget_outside(const Uuid& run);
    void take_in(const model::Run& row, const state::Snapshot& snapshot);
    void forget(const Uuid& run);
    std::vector<Uuid> runs_of(std::string_view ns, std::string_view job) const;
    void follow_job(Run& run, const state::Snapshot& snapshot);
    void note_alloc(Run& run, const Uuid& id, const state::Snapshot& snapshot);
    void count_copy(Step& step, const Copy& copy, std::int64_t by);
    Outcome outcome_of(const Run& run, const state::AllocView& alloc) const;
    /// Whether the step runs at all, and on what.
    void begin(Run& run, std::uint32_t step, const state::Snapshot& snapshot, WallTime wall);
    /// Both end the step if they answer false.
    bool meets_condition(Run& run, std::uint32_t step, const ValueMap& values);
    bool find_items(Run& run, std::uint32_t step, const ValueMap& values);
    /// What the steps before gave, as the step sees it.
    ValueMap values_for(const Run& run, std::uint32_t step, const state::Snapshot& snapshot) const;
    model::RunStep row_of(const Run& run, std::uint32_t step, const state::Snapshot& snapshot)
        const;
    void take_result(Run& run, std::uint32_t step, const model::RunStep& result);
    void judge(Run& run, std::uint32_t step, const state::Snapshot& snapshot);
    void judge_deployed(Run& run, std::uint32_t step, const state::Snapshot& snapshot);
    void set(Run& run, std::uint32_t step, model::StepState state, bool healthy, std::string why);
    void take_results(Run& run, const state::Snapshot& snapshot);
    std::optional<state::commands::RunSteps> step_on(
        Run& run, const state::Snapshot& snapshot, WallTime wall, Rng& rng
    );
    std::optional<state::commands::DeploymentStatusSet> fail_deployment(
        const Run& run, const state::Snapshot& snapshot, WallTime wall, Rng& rng
    ) const;

    std::uint32_t keep_versions_;
    std::map<Uuid, Run> runs_;
    std::map<JobKey, std::set<Uuid>> by_job_;
    /// Runs with a step that waits for another job, or (an empty name) for services.
    std::map<JobKey, std::set<Uuid>> outside_;
    std::set<Uuid> due_;
};

}  // namespace nl::server
