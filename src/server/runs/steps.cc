#include "server/runs/steps.h"

#include "model/allocation/task_event_words.h"
#include "model/runs/steps.h"
#include "model/runs/submission.h"
#include "sched/place/items_per_core.h"
#include "sched/reconcile/failure_limit.h"
#include "sched/reconcile/item_reruns.h"
#include "server/evals/parent_gates.h"
#include "server/nodes/node_evals.h"
#include "state/queries/attempts.h"
#include "state/queries/item_controls.h"
#include "state/queries/items.h"
#include "state/queries/run_values.h"

#include <fmt/format.h>

#include <algorithm>

namespace nl::server {

using model::AllocClientStatus;
using model::AllocDesiredStatus;
using model::RunState;
using model::StepState;

namespace {

constexpr std::string_view kTrigger = "run-step";
/// Delay before a lost command is proposed again.
constexpr Duration kLostPause = milliseconds(500);
/// Maximum total size of a run's output values, in bytes.
constexpr std::size_t kRunValuesMax = 1 << 20;

/// Returns true if a task has exited and is waiting to be restarted.
bool is_between_tries(const state::AllocView& alloc) {
    return std::ranges::any_of(alloc.task_states(), [](const auto& task) {
        return task.second.state == "pending" && task.second.restarts > 0;
    });
}

}  // namespace

Steps::Run::Run(const model::Run& row, std::shared_ptr<const model::Job> of)
    : id(row.id),
      job(std::move(of)),
      graph(std::make_shared<const jobspec::StepGraph>(*job)),
      walk(graph, job->on_failure == "stop"),
      steps(graph->steps().size()),
      has_external_steps(std::ranges::any_of(
          graph->steps(), [](const jobspec::StepGraph::Step& step) { return !step.outside.empty(); }
      )) {}

// ---- tracking the state

void Steps::rebuild(const state::Snapshot& snapshot) {
    for (const model::Run& run : snapshot.runs()) {
        if (run.state == RunState::Running) {
            track_run(run, snapshot);
        }
    }
}

void Steps::track_run(const model::Run& row, const state::Snapshot& snapshot) {
    const auto known = runs_.find(row.id);
    const bool in_flight = known != runs_.end() && known->second.in_flight;
    forget(row.id);
    auto job = snapshot.job_version(row.namespace_, row.job_id, row.job_version);
    if (job == nullptr || job->create_index != row.job_create_index) {
        // The job was purged, or this version was pruned.
        auto gone = std::make_shared<model::Job>();
        gone->namespace_ = row.namespace_;
        gone->id = row.job_id;
        gone->type = "batch";
        gone->version = row.job_version;
        gone->create_index = row.job_create_index;
        for (const model::RunStep& step : snapshot.run_steps(row.id)) {
            gone->task_groups.emplace_back().name = step.name;
        }
        job = std::move(gone);
    }
    Run& run = runs_.emplace(row.id, Run(row, job)).first->second;
    by_job_[{row.namespace_, row.job_id}].insert(row.id);
    due_.insert(row.id);
    run.in_flight = in_flight;
    run.fresh = true;
    run.is_before_start = true;
    for (std::uint32_t i = 0; i < run.steps.size(); ++i) {
        const model::RunStep* step = snapshot.run_step(row.id, (*run.graph)[i].name);
        if (step == nullptr) {
            continue;
        }
        run.fresh = run.fresh && step->state == StepState::Waiting && step->since == Index{};
        run.is_before_start = run.is_before_start && step->state == StepState::Waiting;
        run.steps[i].seen = step->modify_index;
        run.steps[i].since = step->since;
        run.steps[i].keeps_results = step->keeps_results;
        run.steps[i].count = step->count;
        run.steps[i].exit_code = step->exit_code;
        run.steps[i].taken_from = step->taken_from;
        run.steps[i].items = step->items;
        run.steps[i].reused = step->reused;
        count_cancelled(run, *step);
        count_reused(run, i);
        run.walk.set(i, step->state, false);
        if (is_running(step->state)) {
            run.dirty_steps.insert(i);
            run.wants_placing = run.wants_placing || run.job->task_groups[i].max_parallel > 0;
        }
    }
    follow_job(run, snapshot);
    if (row.cancelled > 0) {
        run.walk.cancel(row.cancelled, "the run was cancelled");
    }
    for (const state::AllocView alloc : snapshot.allocs_of_job(row.namespace_, row.job_id)) {
        note_alloc(run, alloc.id(), snapshot);
    }
}

void Steps::count_cancelled(Run& run, const model::RunStep& row) {
    if (row.cancelled.empty()) {
        return;
    }
    Step& step = run.steps.at(row.number);
    step.copies.resize(row.cancelled.back() + std::size_t{1});
    for (const std::uint32_t index : row.cancelled) {
        step.copies.at(index
        ) = {.alloc = {}, .made = {}, .outcome = Outcome::Cancelled, .is_cancelled = true};
        count_copy(step, step.copies[index], 1);
    }
    // With nothing left to run, the run does not wait for its release or its predecessors.
    if (row.state == StepState::Waiting && step.cancelled >= step.count) {
        run.walk.cancel(2, "all items were cancelled");
    }
}

void Steps::forget(const Uuid& id) {
    const auto run = runs_.find(id);
    if (run == runs_.end()) {
        return;
    }
    const auto of_job = by_job_.find({run->second.job->namespace_, run->second.job->id});
    of_job->second.erase(id);
    if (of_job->second.empty()) {
        by_job_.erase(of_job);
    }
    due_.erase(id);
    forget_outside(id);
    runs_.erase(run);
}

std::vector<Uuid> Steps::runs_of(std::string_view ns, std::string_view job) const {
    if (by_job_.empty()) {
        return {};
    }
    const auto known = by_job_.find({std::string(ns), std::string(job)});
    return known == by_job_.end() ? std::vector<Uuid>()
                                  : std::vector<Uuid>(known->second.begin(), known->second.end());
}

/// Updates the run from the job's current version and its other runs.
void Steps::follow_job(Run& run, const state::Snapshot& snapshot) {
    due_.insert(run.id);
    const auto newest = snapshot.job(run.job->namespace_, run.job->id);
    const model::Run* row = snapshot.run(run.id);
    if (newest == nullptr || newest->stop || newest->create_index != run.job->create_index) {
        run.job_gone = newest == nullptr || newest->create_index != run.job->create_index;
        run.walk.cancel(2, "the job was stopped");
        return;
    }
    if (newest->version != run.job->version && !run.superseded) {
        run.superseded = true;
        run.walk.supersede(fmt::format("version {} of the job was registered", newest->version));
        std::vector<Uuid> live;
        for (std::uint32_t i = 0; i < run.steps.size(); ++i) {
            run.dirty_steps.insert(i);
            for (Copy& copy : run.steps[i].copies) {
                if (copy.outcome == Outcome::Retry) {
                    count_copy(run.steps[i], copy, -1);
                    copy.outcome = Outcome::Failed;
                    count_copy(run.steps[i], copy, 1);
                } else if (copy.outcome == Outcome::Live) {
                    live.push_back(copy.alloc);
                }
            }
        }
        for (const Uuid& id : live) {
            note_alloc(run, id, snapshot);
        }
    }
    bool earlier = false;
    for (const model::Run& other : snapshot.runs_of_job(run.job->namespace_, run.job->id)) {
        earlier = earlier || (other.state == RunState::Running &&
                              other.job_create_index == run.job->create_index &&
                              other.job_version < run.job->version);
    }
    // A parameterized job limits its concurrent runs (server/evals/parent_gates.h).
    run.held = earlier || (row != nullptr && row->paused) || waits_for_turn(snapshot, *newest);
    run.needs_external_check = true;
}

void Steps::applied(const state::Effects& effects, const state::Snapshot& snapshot) {
    // A registration changes an active run only to amend the counts of its steps.
    using state::CommandType;
    const bool by_operator = effects.command == CommandType::RunControl ||
                             effects.command == CommandType::JobRegister ||
                             effects.command == CommandType::JobBatchRegister ||
                             effects.command == CommandType::JobScale;
    for (const state::Change& change : effects.changes) {
        if (change.table == state::TableId::Services) {
            outside_changed(change.namespace_, "");
        } else if (change.table == state::TableId::Nodes) {
            node_changed(change.id, snapshot);
        } else if (change.table == state::TableId::Jobs || change.table == state::TableId::Runs ||
                   change.table == state::TableId::Allocs) {
            outside_changed(change.namespace_, change.job_id);
        }
        if (change.table == state::TableId::Runs) {
            const model::Run* row = snapshot.run(change.id);
            const auto known = runs_.find(change.id);
            if (row == nullptr || row->state != RunState::Running) {
                forget(change.id);
            } else if (known == runs_.end() || (by_operator && !known->second.in_flight)) {
                track_run(*row, snapshot);
            } else if (by_operator) {
                known->second.outdated = true;
            }
        }
        if (change.table == state::TableId::Runs || change.table == state::TableId::Jobs) {
            for (const Uuid& id : runs_of(change.namespace_, change.job_id)) {
                follow_job(runs_.at(id), snapshot);
            }
        } else if (change.table == state::TableId::Allocs) {
            for (const Uuid& id : runs_of(change.namespace_, change.job_id)) {
                note_alloc(runs_.at(id), change.id, snapshot);
            }
        } else if (change.table == state::TableId::Evals) {
            // A retry passes its parent's gate when its evaluation is no longer blocked.
            for (const Uuid& id : runs_of(change.namespace_, change.job_id)) {
                if (Run& run = runs_.at(id); run.held) {
                    follow_job(run, snapshot);
                }
            }
        } else if (change.table == state::TableId::Deployments) {
            for (const Uuid& id : runs_of(change.namespace_, change.job_id)) {
                Run& run = runs_.at(id);
                for (std::uint32_t i = 0; run.graph->outlives_run() && i < run.steps.size(); ++i) {
                    if ((*run.graph)[i].serves) {
                        run.dirty_steps.insert(i);
                    }
                }
                due_.insert(id);
            }
        }
    }
}

void Steps::node_changed(const Uuid& node, const state::Snapshot& snapshot) {
    const model::Node* row = snapshot.node(node);
    if (row == nullptr || row->status != model::NodeStatus::Ready) {
        return;
    }
    for (auto& [id, run] : runs_) {
        if (!sched::runs_one_item_per_core(snapshot, *run.job) || !is_running(run.walk.state(0))) {
            continue;
        }
        if (const Step& step = run.steps.at(0);
            step.live + step.done + step.failed + step.cancelled < step.count) {
            run.wants_placing = true;
            due_.insert(id);
        }
    }
}

void Steps::count_copy(Step& step, const Copy& copy, std::int64_t by) {
    step.live += copy.outcome == Outcome::Live ? by : 0;
    step.done += copy.outcome == Outcome::Done ? by : 0;
    step.failed += copy.outcome == Outcome::Failed ? by : 0;
    step.cancelled += copy.outcome == Outcome::Cancelled ? by : 0;
    step.retrying += copy.outcome == Outcome::Retry ? by : 0;
    step.healthy += copy.healthy ? by : 0;
}

Steps::Outcome Steps::outcome_of(
    const Run& run, const state::AllocView& alloc, const state::Snapshot& snapshot
) const {
    if (!alloc.client_terminal()) {
        return run.superseded && is_between_tries(alloc) ? Outcome::Failed : Outcome::Live;
    }
    const bool is_done = state::has_done_its_work(alloc) && !state::is_complete_by_timeout(alloc);
    if (is_done) {
        return Outcome::Done;
    }
    // The step of a service waits for it even if an operator has stopped it for good.
    const bool is_stopped_service =
        alloc.server_terminal() && !model::runs_to_completion(*run.job, alloc.group());
    const bool runs_again = is_stopped_service || sched::item_runs_again(snapshot, alloc);
    return runs_again && !run.superseded ? Outcome::Retry : Outcome::Failed;
}

void Steps::note_sequence(
    Run& run, std::uint32_t number, const state::AllocView& alloc, const state::Snapshot& snapshot
) {
    Step& step = run.steps[number];
    if (alloc.create_index() < step.since && !step.keeps_results) {
        return;
    }
    const std::uint32_t last = alloc.name_index();
    step.copies.resize(std::max(step.copies.size(), last + std::size_t{1}));
    for (std::uint32_t index = last - alloc.passed_items(); index < last; ++index) {
        if (Copy& copy = step.copies[index]; copy.made <= alloc.create_index()) {
            count_copy(step, copy, -1);
            copy = {.alloc = alloc.id(), .made = alloc.create_index(), .outcome = Outcome::Done};
            count_copy(step, copy, 1);
        }
    }
    step.copies[last].is_cancelled =
        state::is_item_cancelled(snapshot.run_step(run.id, alloc.task_group()), last);
    run.dirty_steps.insert(number);
    // The items that it has not run are free again.
    run.wants_placing = run.wants_placing || is_running(run.walk.state(number));
}

void Steps::note_alloc(Run& run, const Uuid& id, const state::Snapshot& snapshot) {
    const auto alloc = snapshot.alloc(id);
    const bool is_ours = alloc && alloc->job().version == run.job->version &&
                         alloc->job().create_index == run.job->create_index;
    if (!is_ours) {
        // It was garbage-collected or taken over by a newer version.
        if (run.alive.erase(id) + run.alive_before_all.erase(id) > 0) {
            due_.insert(run.id);
        }
        return;
    }
    const auto number = run.graph->find(alloc->task_group());
    if (!number) {
        return;
    }
    const jobspec::StepGraph::Step& of = (*run.graph)[*number];
    Step& step = run.steps[*number];
    due_.insert(run.id);
    if (alloc->client_terminal()) {
        run.alive.erase(id);
        run.alive_before_all.erase(id);
    } else if (!of.serves || !run.graph->outlives_run()) {
        run.alive.insert(id);
        if (!of.cleans_up) {
            run.alive_before_all.insert(id);
        }
    }
    if (model::is_sequence_alloc(id) && alloc->open_sequence() == nullptr) {
        note_sequence(run, *number, *alloc, snapshot);
    }
    const bool has_result = step.keeps_results &&
                            alloc->client_status() == AllocClientStatus::Complete &&
                            alloc->desired_status() == AllocDesiredStatus::Run;
    if (alloc->create_index() < step.since && !has_result) {
        return;
    }
    if (step.copies.size() <= alloc->name_index()) {
        step.copies.resize(alloc->name_index() + std::size_t{1});
    }
    Copy& copy = step.copies[alloc->name_index()];
    if (copy.alloc != id && alloc->create_index() < copy.made) {
        return;
    }
    count_copy(step, copy, -1);
    copy.alloc = id;
    copy.made = alloc->create_index();
    copy.outcome = copy.is_cancelled && alloc->client_terminal()
                       ? Outcome::Cancelled
                       : outcome_of(run, *alloc, snapshot);
    run.value_bytes -= copy.value_bytes;
    step.value_bytes -= copy.value_bytes;
    copy.value_bytes = 0;
    if (copy.outcome == Outcome::Done) {
        copy.value_bytes = state::size_of_copy(snapshot, run.id, of.name, alloc->name_index());
    }
    run.value_bytes += copy.value_bytes;
    step.value_bytes += copy.value_bytes;
    // Health is determined by the deployment, or by the node for a step that others wait for.
    const bool is_judged = !alloc->deployment_id().is_nil() || !alloc->group().type.empty();
    copy.healthy = of.serves && alloc->client_status() == AllocClientStatus::Running &&
                   alloc->healthy().value_or(!is_judged);
    count_copy(step, copy, 1);
    if (copy.outcome == Outcome::Failed || copy.outcome == Outcome::Done) {
        const Map<model::TaskState> tasks = alloc->task_states();
        const auto code = model::exit_code(tasks);
        if (copy.outcome == Outcome::Failed) {
            step.exit_code = code;
            step.why = model::failure_reason(tasks);
            if (step.why.empty()) {
                step.why = code && *code != 0 ? fmt::format("exit code {}", *code)
                                              : std::string(alloc->client_description());
            }
            if (step.count > 1) {
                step.why = fmt::format("{}[{}]: {}", of.name, alloc->name_index(), step.why);
            }
        } else if (step.failed == 0) {
            step.exit_code = code;
        }
    }
    run.dirty_steps.insert(*number);
    // An item that started before its array was given new limits has the old ones, and no retry
    // policy may announce the attempt that it gets under the new ones.
    const bool is_limited =
        alloc->group().max_parallel > 0 || run.job->task_groups[*number].max_parallel > 0;
    const bool is_forced = alloc->details().desired_transition.force_reschedule.value_or(false) &&
                           model::submission_of(*run.job).is_submitted;
    const bool makes_room = (is_limited && copy.outcome != Outcome::Live) ||
                            (is_forced && copy.outcome == Outcome::Retry);
    // Once the step has finished, the scheduler stops an allocation that would otherwise restart.
    const bool should_deregister = (copy.outcome == Outcome::Failed && !alloc->client_terminal()) ||
                                   (copy.is_cancelled && !alloc->terminal());
    run.wants_placing = run.wants_placing ||
                        ((makes_room || should_deregister) && is_running(run.walk.state(*number)));
}

// ---- transitions

void Steps::set(Run& run, std::uint32_t step, StepState state, bool healthy, std::string why) {
    if (run.walk.state(step) != state) {
        run.changed[step] = std::move(why);
    }
    run.walk.set(step, state, healthy);
}

void Steps::evaluate_step(Run& run, std::uint32_t number, const state::Snapshot& snapshot) {
    if (!is_running(run.walk.state(number))) {
        return;
    }
    const Step& step = run.steps[number];
    const bool serves = (*run.graph)[number].serves;
    if (serves && run.graph->outlives_run()) {
        evaluate_deployed_step(run, number, snapshot);
        return;
    }
    const std::int64_t ended = step.done + step.failed + step.cancelled;
    // Fail the step that exceeds the limit. Cleanup steps still run.
    if (step.value_bytes > 0 && run.value_bytes > kRunValuesMax) {
        set(run,
            number,
            StepState::Failed,
            false,
            fmt::format(
                "the run's output values total {} bytes, which exceeds the limit of {}",
                run.value_bytes,
                kRunValuesMax
            ));
        return;
    }
    const auto allowed =
        jobspec::allowed_failures(run.job->task_groups[number].max_failed, step.count);
    const bool failed = step.failed > allowed.value_or(0);
    // With on_failure = "stop", the remaining items could not save the run.
    const bool is_lost =
        failed && run.job->on_failure == "stop" && !run.job->task_groups[number].max_failed.empty();
    if (serves && step.failed > 0) {
        set(run, number, StepState::Failed, false, step.why);
    } else if (ended >= step.count && step.cancelled > 0 && !failed) {
        set(run,
            number,
            StepState::Stopped,
            false,
            fmt::format("{} of {} items were cancelled", step.cancelled, step.count));
    } else if (!serves && (ended >= step.count || is_lost)) {
        set(run,
            number,
            failed ? StepState::Failed : StepState::Succeeded,
            false,
            failed ? step.why : std::string());
    } else if (step.failed > 0 && step.live == 0 &&
               sched::has_reached_failure_limit(snapshot, *run.job)) {
        set(run, number, StepState::Failed, false, step.why);
    } else if (run.superseded && step.live == 0) {
        // The scheduler places only the newest version, so the missing copies will never start.
        set(run, number, StepState::Stopped, false, run.walk.why_superseded());
    } else {
        set(run,
            number,
            step.retrying > 0 ? StepState::Retrying : StepState::Running,
            serves && step.healthy >= step.count,
            step.retrying > 0 ? "failed and is being retried" : "");
    }
}

std::optional<state::commands::RunSteps> Steps::advance_run(
    Run& run, const state::Snapshot& snapshot, WallTime wall, Rng& rng
) {
    const model::Run* row = snapshot.run(run.id);
    if (row == nullptr) {
        return std::nullopt;
    }
    if (run.needs_external_check) {
        check_external_dependencies(run, snapshot);
    }
    if (!run.held && !run.waits_outside && !run.superseded && !run.job_gone) {
        run.is_before_start = false;
        if (run.fresh) {
            take_results(run, snapshot, wall);
        }
    }
    run.walk.set_busy(!run.alive_before_all.empty() && !run.job_gone);
    bool places = std::exchange(run.wants_placing, false);
    // A step may finish immediately (no copies, or reused results) and release further steps.
    do {
        for (const std::uint32_t step : std::exchange(run.dirty_steps, {})) {
            evaluate_step(run, step, snapshot);
        }
        const std::size_t room = run.changed.size() < state::commands::kStepChangesMax
                                     ? state::commands::kStepChangesMax - run.changed.size()
                                     : 0;
        for (StepTransition& move : run.walk.take_moves(room)) {
            run.changed[move.step] = std::move(move.why);
            places = places || move.state != StepState::Skipped || run.graph->outlives_run();
            if (move.state == StepState::Running) {
                begin(run, move.step, snapshot, wall);
                if (is_running(run.walk.state(move.step))) {
                    run.walk.began(move.step);
                }
                run.dirty_steps.insert(move.step);
            }
        }
    } while (!run.dirty_steps.empty());

    const bool over = run.walk.over() && (run.alive.empty() || run.job_gone);
    if (run.changed.empty() && !over && !places) {
        return std::nullopt;
    }
    state::commands::RunSteps command;
    command.run = run.id;
    command.seen = row->modify_index;
    for (auto& [number, why] : run.changed) {
        const Step& step = run.steps[number];
        command.steps.push_back(
            {.step = (*run.graph)[number].name,
             .state = run.walk.state(number),
             .why = why,
             .exit_code = step.exit_code,
             .count = step.count,
             .done = step.done,
             .failed = step.failed,
             .items = step.items,
             .taken_from = step.taken_from,
             .seen = step.seen}
        );
        if (const auto* stored = snapshot.run_step(run.id, (*run.graph)[number].name);
            stored != nullptr && stored->reused.empty()) {
            command.steps.back().reused = step.reused;
        }
    }
    if (over) {
        command.state = run.walk.outcome();
        command.why = run.why_hopeless;
        for (std::uint32_t i = 0; i < run.steps.size() && command.why.empty(); ++i) {
            if (run.walk.state(i) == StepState::Failed) {
                command.why = fmt::format("{} failed", (*run.graph)[i].name);
            }
        }
    }
    const auto newest = snapshot.job(run.job->namespace_, run.job->id);
    if (over && newest != nullptr && newest->stop && newest->ttl &&
        WallTime{newest->submit_time} + *newest->ttl <= wall) {
        // The job expired, and was not stopped by a user.
        command.state = RunState::Failed;
        command.why = fmt::format("it took longer than its ttl of {}", to_string(*newest->ttl));
    }
    if (places && newest != nullptr) {
        command.evals.push_back(job_evaluation(*newest, kTrigger, wall, rng));
    }
    return command;
}

Instant Steps::next_deadline() const {
    Instant next = Instant::max();
    for (const Uuid& id : due_) {
        if (const Run& run = runs_.at(id); !run.in_flight) {
            next = std::min(next, run.not_before);
        }
    }
    return next;
}

std::vector<StepsCommand> Steps::tick(
    const state::Snapshot& snapshot, Instant now, WallTime wall, Rng& rng
) {
    std::vector<StepsCommand> commands;
    for (auto at = due_.begin(); at != due_.end();) {
        Run& run = runs_.at(*at);
        if (run.in_flight || run.not_before > now) {
            ++at;
            continue;
        }
        at = due_.erase(at);
        auto command = advance_run(run, snapshot, wall, rng);
        if (!command) {
            continue;
        }
        // Propose this first, because no later leader revisits a finished run.
        if (auto fails = fail_deployment(run, snapshot, wall, rng)) {
            commands.emplace_back(std::move(*fails));
        }
        run.in_flight = true;
        commands.emplace_back(std::move(*command));
    }
    return commands;
}

void Steps::finished(
    const Uuid& id, bool was_applied, const state::Snapshot& snapshot, Instant now
) {
    const auto known = runs_.find(id);
    if (known == runs_.end()) {
        return;
    }
    Run& run = known->second;
    run.in_flight = false;
    due_.insert(id);
    const model::Run* row = snapshot.run(id);
    // A plan is skipped, along with its step changes, if the run has changed meanwhile.
    const bool took_effect =
        was_applied && std::ranges::all_of(run.changed, [&](const auto& change) {
            const auto* step = snapshot.run_step(id, (*run.graph)[change.first].name);
            return step != nullptr && step->state == run.walk.state(change.first);
        });
    if (!took_effect || run.outdated) {
        // Rebuild from the state, because the in-memory changes may not have been applied.
        if (row != nullptr) {
            track_run(*row, snapshot);
            runs_.at(id).not_before = was_applied ? Instant{} : now + kLostPause;
        }
        return;
    }
    for (const auto& [number, why] : std::exchange(run.changed, {})) {
        if (const auto* step = snapshot.run_step(id, (*run.graph)[number].name)) {
            run.steps[number].seen = step->modify_index;
        }
    }
}

}  // namespace nl::server
