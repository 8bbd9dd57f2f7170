#include "state/commands/run.h"

#include "state/apply/applying.h"
#include "state/apply/item_controls.h"
#include "state/apply/item_records.h"
#include "state/apply/item_sequences.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace nl::state::commands {
namespace {

using model::Run;
using model::RunState;
using model::RunStep;
using model::StepState;

/// Maximum number of earlier attempts retained per step.
constexpr std::size_t kAttemptsMax = 20;

const Run* find_run(Applying& a, const Uuid& id) {
    return a.tables().runs.find<RunById>({id});
}
const RunStep* find_step(Applying& a, const Uuid& run, const std::string& name) {
    return a.tables().run_steps.find<StepByName>({run, name});
}

void change_step(Applying& a, Run& run, const StepChange& change) {
    const RunStep* known = find_step(a, run.id, change.step);
    if (known == nullptr || known->modify_index != change.seen) {
        return;
    }
    const bool ends = model::is_over(change.state) && !model::is_over(known->state);
    run.steps_over += ends ? 1 : 0;
    RunStep step = changed_step(*known, change, a.time());
    if (known->reused.empty() && step.taken_from.is_nil()) {
        copy_reused_values(a, run, step);
    }
    a.put_run_step(std::move(step));
}

void begin_again(Applying& a, Run& run, const StepAgain& again) {
    const RunStep* known = find_step(a, run.id, again.step);
    if (known == nullptr || !model::is_over(known->state)) {
        return;
    }
    RunStep step = *known;
    if (!step.began.is_zero()) {
        if (step.attempts.size() == kAttemptsMax) {
            step.attempts.erase(step.attempts.begin());
        }
        step.attempts.push_back(
            {.state = step.state,
             .why = std::move(step.why),
             .began = step.began,
             .ended = step.ended,
             .exit_code = step.exit_code,
             .since = step.since}
        );
    }
    step.state = StepState::Waiting;
    step.why.clear();
    step.began = {};
    step.ended = {};
    step.exit_code.reset();
    step.since = a.index();
    step.keeps_results = !again.whole;
    if (again.whole || !step.taken_from.is_nil()) {
        step.reused.clear();
    }
    step.cancelled.clear();
    step.taken_from = {};
    step.items = {};
    step.done = 0;
    step.failed = 0;
    --run.steps_over;
    a.put_run_step(std::move(step));
}

/// A deployment that failed with the run is not resumed. The next attempt creates a new one.
void forget_failed_deployment(Applying& a, const Run& run) {
    const auto owns = [&](const model::Deployment& row) {
        return row.job_id == run.job_id && row.namespace_ == run.namespace_;
    };
    std::vector<Uuid> failed;
    for (const model::Deployment& row : a.tables().deployments.owned<DeploymentByJob>(
             JobOwnedKey::of(run.namespace_, run.job_id, Uuid{}),
             JobOwnedKey::of(run.namespace_, run.job_id, kLastUuid),
             owns
         )) {
        if (row.job_version == run.job_version && row.job_create_index == run.job_create_index &&
            row.status == model::DeploymentStatus::Failed) {
            failed.push_back(row.id);
        }
    }
    for (const Uuid& id : failed) {
        a.remove_deployment(id);
    }
}

}  // namespace

RunStep changed_step(RunStep step, const StepChange& change, WallTime now) {
    if (step.began.is_zero() && model::is_running(change.state)) {
        step.began = now;
    }
    if (model::is_over(change.state) && !model::is_over(step.state)) {
        step.ended = now;
    }
    step.state = change.state;
    step.why = change.why;
    step.exit_code = change.exit_code;
    step.count = change.count;
    step.done = change.done;
    step.failed = change.failed;
    if (!change.items.is_null()) {
        step.items = change.items;
    }
    step.taken_from = change.taken_from;
    if (!change.reused.empty()) {
        step.reused = change.reused;
    }
    return step;
}

bool is_still_valid(Applying& a, const RunSteps& command) {
    const Run* run = find_run(a, command.run);
    if (run == nullptr || run->modify_index != command.seen) {
        return false;
    }
    const JobRow* row = a.tables().jobs.find<JobById>({run->namespace_, run->job_id, {}});
    return row != nullptr && !row->job->stop && row->job->version == run->job_version &&
           row->job->create_index == run->job_create_index;
}

Result<void> apply(Applying& a, const RunSteps& command) {
    const Run* known = find_run(a, command.run);
    if (known == nullptr) {
        return fail(ErrorCode::NotFound, "run {} not found", command.run);
    }
    Run run = *known;
    for (const StepChange& change : command.steps) {
        change_step(a, run, change);
    }
    // Steps that were retried meanwhile keep the run active.
    if (command.state != RunState::Running && run.steps_over == run.steps) {
        run.state = command.state;
        run.why = command.why;
        run.ended = a.time();
    }
    a.put_run(std::move(run));
    for (const model::Evaluation& eval : command.evals) {
        a.put_eval(eval);
    }
    return {};
}

Result<void> apply(Applying& a, const RunControl& command) {
    const Run* known = find_run(a, command.run);
    if (known == nullptr) {
        return fail(ErrorCode::NotFound, "run {} not found", command.run);
    }
    Run run = *known;
    if (!command.again.empty()) {
        const JobRow* row = a.tables().jobs.find<JobById>({run.namespace_, run.job_id, {}});
        if (row == nullptr || row->job->stop || row->job->version != run.job_version ||
            row->job->create_index != run.job_create_index) {
            return fail(
                ErrorCode::FailedPrecondition,
                "job \"{}\" has changed or was stopped since this run started",
                run.job_id
            );
        }
        forget_failed_deployment(a, run);
        for (const StepAgain& again : command.again) {
            begin_again(a, run, again);
        }
        if (run.steps_over < run.steps) {
            run.state = RunState::Running;
            run.why.clear();
            run.ended = {};
            run.cancelled = 0;
        }
    }
    if (run.state == RunState::Running) {
        run.cancelled = std::max(run.cancelled, command.cancel);
        run.paused = command.pause.value_or(run.paused);
        cancel_items(a, run, command.cancelled_items);
        end_sequences(a, run.namespace_, run.job_id);
    }
    a.put_run(std::move(run));
    for (const model::Evaluation& eval : command.evals) {
        a.put_eval(eval);
    }
    return {};
}

Result<void> apply(Applying& a, const RunsReap& command) {
    for (const Uuid& id : command.runs) {
        const Run* run = find_run(a, id);
        if (run != nullptr && run->state != RunState::Running) {
            a.remove_run(id);
        }
    }
    return {};
}

Result<void> apply(Applying& a, const RunOutputsAt& command) {
    const Run* known = find_run(a, command.run);
    if (known == nullptr) {
        return fail(ErrorCode::NotFound, "run {} not found", command.run);
    }
    if (std::ranges::find(known->output_nodes, command.node) == known->output_nodes.end()) {
        Run run = *known;
        run.output_nodes.push_back(command.node);
        a.put_run(std::move(run));
    }
    return {};
}

}  // namespace nl::state::commands
