#include "server/updates/restarts.h"

#include "base/error_reason.h"
#include "server/nodes/node_evals.h"
#include "state/commands/eval.h"
#include "state/features.h"

#include <algorithm>
#include <ranges>
#include <set>
#include <string_view>

namespace nl::server {
namespace {

/// Older servers treat a restart as an ordinary evaluation, but not before this delay has passed.
constexpr Duration kRestartMax = hours(7 * 24);
/// Changes within this window are handled together.
constexpr Duration kRestartsCheckedAfter = milliseconds(50);
constexpr std::size_t kEndedRestartsKept = 256;

/// Only its source tells. A version that scaling has made may have none.
bool is_compose_project(const state::Snapshot& snapshot, const model::Job& job) {
    constexpr std::uint64_t kVersionsSearched = 6;
    for (std::uint64_t age = 0; age <= std::min(job.version, kVersionsSearched); ++age) {
        if (const auto* found =
                snapshot.job_submission(job.namespace_, job.id, job.version - age)) {
            return std::ranges::any_of(std::views::split(found->source, '\n'), [](auto range) {
                const std::string_view line(range);
                return line.starts_with("# Generated from ") &&
                       (line.contains(".yaml") || line.contains(".yml") ||
                        line.contains(R"("compose":true)"));
            });
        }
    }
    return false;
}

}  // namespace

std::string describe_restart(const model::RestartRecord& record) {
    return record.paused ? "The restart is paused"
           : record.options.method == model::RestartMethod::InPlace
               ? "The job's allocations are being restarted"
               : "The job's allocations are being replaced";
}

std::int64_t restart_total(const model::Evaluation& restart) {
    std::int64_t out = 0;
    if (restart.plan_annotations) {
        for (const auto& [group, updates] : restart.plan_annotations->desired_tg_updates) {
            out += updates.migrate;
        }
    }
    return out;
}

model::Evaluation restart_evaluation(
    const state::Snapshot& snapshot,
    const model::Job& job,
    const Uuid& id,
    WallTime wall,
    model::RestartOptions options
) {
    options.concurrent_groups = options.batch_size == 0 && options.batch_wait == Duration{} &&
                                !options.pause_after_batch && is_compose_project(snapshot, job);
    model::Evaluation eval;
    eval.id = id;
    eval.namespace_ = job.namespace_;
    eval.job_id = job.id;
    eval.type = job.type;
    eval.priority = job.priority;
    eval.triggered_by = state::kJobRestart;
    eval.status = model::EvalStatus::Pending;
    eval.job_modify_index = job.modify_index;
    eval.create_time = wall.unix_ns;
    eval.modify_time = wall.unix_ns;
    eval.wait_until = wall + kRestartMax;
    eval.restart.ensure().options = options;
    eval.status_description = describe_restart(*eval.restart);
    auto& updates = eval.plan_annotations.ensure().desired_tg_updates;
    for (const state::AllocView& alloc : InstanceHistories(snapshot, job).current()) {
        if (options.groups.empty() || std::ranges::contains(options.groups, alloc.task_group())) {
            model::DesiredUpdates& group = updates[alloc.task_group()];
            group.migrate += !job.stop && needs_step(eval, job, alloc) ? 1 : 0;
        }
    }
    return stored_restart(snapshot, eval).value_or(eval);
}

std::optional<model::Evaluation> stored_restart(
    const state::Snapshot& snapshot, model::Evaluation restart
) {
    const bool is_in_memory =
        restart.create_index != Index{} && snapshot.eval(restart.id) == nullptr;
    if (state::has_restart_records(snapshot) && !is_in_memory) {
        return restart;
    }
    if (!is_rolling_restart(restart)) {
        return std::nullopt;
    }
    restart.restart.reset();
    return restart;
}

void resume_restart(model::RestartRecord& record) {
    record.paused = false;
    for (model::RestartStep& step : record.steps) {
        record.approved_batch = step.batch;
        if (step.stage == model::RestartStage::Failed && step.was_serving) {
            step.stage = model::RestartStage::Ignored;
        }
    }
}

void Restarts::changed(model::Evaluation eval, const state::Snapshot& snapshot, Instant now) {
    if (std::ranges::contains(ended_, eval.id, &model::Evaluation::id)) {
        return;
    }
    const auto known = runs_.find(eval.id);
    const bool is_stored = eval.restart && snapshot.eval(eval.id) != nullptr;
    if (eval.create_index == Index{}) {
        eval.create_index = snapshot.index().next();
    }
    if (!eval.restart && known != runs_.end()) {
        eval.restart = known->second.eval.restart;
    } else if (!eval.restart) {
        const auto job = snapshot.job(eval.namespace_, eval.job_id);
        eval.restart.ensure().options.concurrent_groups = job && is_compose_project(snapshot, *job);
    }
    due_ = now;
    if (eval.status == model::EvalStatus::Pending) {
        Run& run = runs_[eval.id];
        if (run.eval.restart && run.eval.restart->paused) {
            // The time between the batches counts from the user's answer.
            run.memory.idle_since.reset();
        }
        run.eval = std::move(eval);
        return;
    }
    runs_.erase(eval.id);
    if (!is_stored) {
        ended_.push_back(std::move(eval));
    }
    if (ended_.size() > kEndedRestartsKept) {
        ended_.pop_front();
    }
}

void Restarts::nudge(Instant now) {
    if (!runs_.empty()) {
        due_ = std::min(due_, now + kRestartsCheckedAfter);
    }
}

void Restarts::call_finished(const CallFinished& finished, Instant now) {
    const auto call = calls_.extract(finished.call);
    const auto run = call.empty() ? runs_.end() : runs_.find(call.mapped().first);
    if (run == runs_.end()) {
        return;
    }
    RestartWatch& watch = run->second.memory.watches.at(call.mapped().second);
    // The node goes on with a restart when its connection breaks.
    const bool is_lost = watch.was_connected && !finished.result &&
                         finished.result.error().reason == ErrorReason::NodeNotConnected;
    watch.is_calling = false;
    watch.knows_requests = !is_lost;
    watch.active_at = now;
    watch.result = is_lost ? Result<void>() : finished.result;
    nudge(now);
}

std::vector<std::shared_ptr<const model::Evaluation>> Restarts::in_memory(
    const state::Snapshot& snapshot, const Disruptions::JobKey& job
) const {
    std::vector<std::shared_ptr<const model::Evaluation>> out;
    const auto add = [&](const model::Evaluation& eval) {
        const model::Evaluation* stored = snapshot.eval(eval.id);
        if (eval.namespace_ == job.first && eval.job_id == job.second &&
            (stored == nullptr || !stored->restart)) {
            out.push_back(std::make_shared<const model::Evaluation>(eval));
        }
    };
    std::ranges::for_each(ended_, add);
    for (const auto& [id, run] : runs_) {
        add(run.eval);
    }
    return out;
}

std::vector<state::Command> Restarts::tick(
    const state::Snapshot& snapshot, Disruptions& disruptions, Instant now, WallTime wall, Rng& rng
) {
    std::vector<state::Command> commands;
    if (runs_.empty() || now < due_) {
        return commands;
    }
    due_ = now + interval_;
    if (now < reach_.waits_until()) {
        // A new leader cannot tell yet which nodes are unreachable.
        return commands;
    }
    // Sort by age, so that the first of two concurrent rolling restarts wins.
    std::set<std::pair<Index, Uuid>> order;
    std::set<Uuid> stopping;
    const auto note_stopping = [&](const model::RestartRecord& record) {
        for (const model::RestartStep& step : record.steps) {
            if (step.stage == model::RestartStage::Stopping &&
                record.options.method == model::RestartMethod::InPlace) {
                stopping.insert(step.alloc_id);
            }
        }
    };
    for (const auto& [id, run] : runs_) {
        order.emplace(run.eval.create_index, id);
        note_stopping(*run.eval.restart);
    }
    std::set<Disruptions::JobKey> rolling;
    for (const auto& [age, id] : order) {
        Run& run = runs_.at(id);
        const Disruptions::JobKey key{run.eval.namespace_, run.eval.job_id};
        const bool is_second = is_rolling_restart(run.eval) && !rolling.insert(key).second;
        const auto job = snapshot.job(key.first, key.second);
        const bool is_stopped = job == nullptr || job->stop || job->create_index > age;
        if (run.eval.modify_index != Index{} && snapshot.eval(id) == nullptr) {
            runs_.erase(id);
            continue;
        }
        if (!disruptions.is_settled(key)) {
            continue;
        }
        model::Evaluation next = run.eval;
        RestartRound::Output out;
        if (is_second || is_stopped) {
            next.status = model::EvalStatus::Canceled;
            next.status_description =
                is_second ? "The job is already being restarted" : "The job was stopped";
        } else {
            const RestartRound::Input in{snapshot, *job, reach_.missing(), stopping, now, wall};
            out = RestartRound(in, next, run.memory).run();
            note_stopping(*next.restart);
        }
        due_ = std::min(due_, out.due);
        for (CallOpen& call : out.calls) {
            call.call = next_call_++;
            calls_[call.call] = {id, call.request.alloc_id};
            unsent_calls_.push_back(std::move(call));
        }
        std::vector<model::Evaluation>& evals = out.transitions.evals;
        if (next != run.eval) {
            const auto stored = stored_restart(snapshot, next);
            if (stored && (stored->restart || next.status != model::EvalStatus::Pending)) {
                evals.push_back(*stored);
                // A complete evaluation cancels the job's blocked one, which has to be renewed.
                out.needs_evaluation |= next.status == model::EvalStatus::Complete;
            } else if (next.status == model::EvalStatus::Pending) {
                run.eval = std::move(next);
                due_ = now;
            } else {
                changed(std::move(next), snapshot, now);
            }
        }
        if (out.needs_evaluation) {
            evals.push_back(job_evaluation(*job, "alloc-stop", wall, rng));
        }
        if (!out.ends.items.empty()) {
            commands.push_back(state::make_command(out.ends, wall, rng.next()));
        }
        if (!evals.empty()) {
            disruptions.begin(key);
            commands.push_back(
                out.transitions.items.empty()
                    ? state::make_command(state::commands::EvalUpsert{evals}, wall, rng.next())
                    : state::make_command(out.transitions, wall, rng.next())
            );
        }
    }
    return commands;
}

}  // namespace nl::server
