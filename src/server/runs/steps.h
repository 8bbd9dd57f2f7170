#pragma once
// Executes workflows. Derives the state of each step of an active run from its allocations and
// deployment, and proposes the resulting transitions (server/runs/step_state_machine.h) with an
// evaluation that places the next steps. The stored run is authoritative: the scheduler places only
// running steps (sched/reconcile/step_gate.h). At most one command per run is in flight; later
// changes go into the next. Owned by server::Leader; rebuilt from a snapshot.

#include "base/rng.h"
#include "base/time.h"
#include "base/uuid.h"
#include "jobspec/step_graph.h"
#include "model/job/job.h"
#include "server/runs/step_state_machine.h"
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

/// Either changes to a run, whose result must be passed to Steps::finished, or a deployment
/// failure.
using StepsCommand = std::variant<state::commands::RunSteps, state::commands::DeploymentStatusSet>;

class Steps {
public:
    /// `keep_versions` is as in state::commands::JobRegister, and applies to rollbacks.
    explicit Steps(std::uint32_t keep_versions) : keep_versions_(keep_versions) {}

    void rebuild(const state::Snapshot& snapshot);
    /// Call after a command is applied. `snapshot` must include it.
    void applied(const state::Effects& effects, const state::Snapshot& snapshot);
    /// Call when this object's command for the run was applied or lost.
    void finished(const Uuid& run, bool was_applied, const state::Snapshot& snapshot, Instant now);

    std::vector<StepsCommand> tick(
        const state::Snapshot& snapshot, Instant now, WallTime wall, Rng& rng
    );
    Instant next_deadline() const;
    /// Returns the number of active runs.
    std::size_t size() const { return runs_.size(); }

private:
    using JobKey = std::pair<std::string, std::string>;

    enum class Outcome : unsigned char { None, Live, Retry, Done, Failed, Cancelled };
    /// The newest allocation with a given name index.
    struct Copy {
        Uuid alloc;
        Index made;
        Outcome outcome{};
        bool healthy{false};
        bool is_cancelled{false};
        /// The size of its output values.
        std::size_t value_bytes{0};
    };
    struct Step {
        /// The modify index of the row on which the last command was based.
        Index seen;
        Index since;
        bool keeps_results{false};
        std::int64_t count{0};
        std::vector<Copy> copies;
        std::int64_t live{0};
        std::int64_t done{0};
        std::int64_t failed{0};
        std::int64_t cancelled{0};
        std::int64_t retrying{0};
        std::int64_t healthy{0};
        std::size_t value_bytes{0};
        std::optional<std::int64_t> exit_code;
        std::string why;
        Uuid taken_from;
        /// The fan-out items, if an earlier step produced them.
        Value items;
        /// The copies that succeeded before the run was resumed.
        std::vector<model::ReusedItem> reused;
    };
    struct Run {
        Run(const model::Run& row, std::shared_ptr<const model::Job> of);

        Uuid id;
        std::shared_ptr<const model::Job> job;
        std::shared_ptr<const jobspec::StepGraph> graph;
        StepStateMachine walk;
        std::vector<Step> steps;
        /// Steps whose allocations or deployment changed since the last check.
        std::set<std::uint32_t> dirty_steps;
        /// Live allocations of steps that run to completion. The first set excludes cleanup steps.
        std::set<Uuid> alive_before_all;
        std::set<Uuid> alive;
        /// Steps that changed since the last command, with the reason.
        std::map<std::uint32_t, std::string> changed;
        /// True if a step with max_parallel can start another copy.
        bool wants_placing{false};
        bool in_flight{false};
        /// The earliest retry after a lost command.
        Instant not_before;
        /// True if an operator changed the run while a command was in flight.
        bool outdated{false};
        /// True if a newer version exists, which disables retries.
        bool superseded{false};
        bool job_gone{false};
        /// True if the run is paused or an earlier run is still active.
        bool held{false};
        /// True if no step has started.
        bool fresh{false};
        /// True until the job's own dependencies let the run start, or start again as a whole.
        bool is_before_start{false};
        /// Whether external dependencies must be rechecked, and whether the entire job is waiting
        /// for one.
        bool needs_external_check{false};
        bool waits_outside{false};
        /// Why the run can never start, if a predecessor has ended the wrong way.
        std::string why_hopeless;
        /// True if any individual step depends on other jobs or services.
        bool has_external_steps{false};
        /// The total size of the steps' output values.
        std::size_t value_bytes{0};
    };

    /// Checks the external dependencies of the run and of its waiting steps.
    void check_external_dependencies(Run& run, const state::Snapshot& snapshot);
    /// Marks for rechecking the runs that wait for `job` or, if it is empty, for services in `ns`.
    void outside_changed(const std::string& ns, std::string_view job);
    void forget_outside(const Uuid& run);
    /// Evaluates the arrays whose limit may have risen with a change of this node.
    void node_changed(const Uuid& node, const state::Snapshot& snapshot);
    void track_run(const model::Run& row, const state::Snapshot& snapshot);
    void forget(const Uuid& run);
    std::vector<Uuid> runs_of(std::string_view ns, std::string_view job) const;
    void follow_job(Run& run, const state::Snapshot& snapshot);
    void note_alloc(Run& run, const Uuid& id, const state::Snapshot& snapshot);
    /// Counts the items that have passed in the allocation's sequence.
    void note_sequence(
        Run& run, std::uint32_t step, const state::AllocView& alloc, const state::Snapshot& snapshot
    );
    void count_copy(Step& step, const Copy& copy, std::int64_t by);
    Outcome outcome_of(
        const Run& run, const state::AllocView& alloc, const state::Snapshot& snapshot
    ) const;
    /// Decides whether a ready step runs, and with which items.
    void begin(Run& run, std::uint32_t step, const state::Snapshot& snapshot, WallTime wall);
    /// These evaluate the step's condition and find its fan-out items, respectively. Both finish
    /// the step if they return false.
    bool meets_condition(Run& run, std::uint32_t step, const ValueMap& values);
    bool find_items(Run& run, std::uint32_t step, const ValueMap& values);
    /// Returns the outputs of earlier steps, as seen by this step.
    ValueMap values_for(const Run& run, std::uint32_t step, const state::Snapshot& snapshot) const;
    model::RunStep row_of(const Run& run, std::uint32_t step, const state::Snapshot& snapshot)
        const;
    /// Finds the copies of a step that a resumed run need not run.
    void reuse_items(Run& run, std::uint32_t step, const state::Snapshot& snapshot, WallTime wall);
    void count_cancelled(Run& run, const model::RunStep& row);
    /// Counts the step's reused copies as done.
    void count_reused(Run& run, std::uint32_t step);
    void take_result(Run& run, std::uint32_t step, const model::RunStep& result);
    void evaluate_step(Run& run, std::uint32_t step, const state::Snapshot& snapshot);
    void evaluate_deployed_step(Run& run, std::uint32_t step, const state::Snapshot& snapshot);
    void set(Run& run, std::uint32_t step, model::StepState state, bool healthy, std::string why);
    void take_results(Run& run, const state::Snapshot& snapshot, WallTime wall);
    std::optional<state::commands::RunSteps> advance_run(
        Run& run, const state::Snapshot& snapshot, WallTime wall, Rng& rng
    );
    std::optional<state::commands::DeploymentStatusSet> fail_deployment(
        const Run& run, const state::Snapshot& snapshot, WallTime wall, Rng& rng
    ) const;

    std::uint32_t keep_versions_;
    std::map<Uuid, Run> runs_;
    std::map<JobKey, std::set<Uuid>> by_job_;
    /// Runs that wait for another job or, under an empty job ID, for services.
    std::map<JobKey, std::set<Uuid>> outside_;
    std::set<Uuid> due_;
};

}  // namespace nl::server
