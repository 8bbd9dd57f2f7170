#include "sched/scheduler.h"

#include "base/check.h"
#include "model/runs/steps.h"
#include "sched/assemble.h"
#include "sched/place/items_per_core.h"
#include "sched/place/placer.h"
#include "sched/place/submitter_items.h"
#include "sched/placements.h"
#include "sched/rebalance.h"
#include "sched/reconcile/failure_limit.h"
#include "sched/reconcile/gang.h"
#include "sched/reconcile/item_sequences.h"
#include "sched/reconcile/reconcile.h"
#include "sched/system.h"
#include "sched/turn.h"
#include "state/queries/items.h"
#include "state/queries/job_allocs.h"
#include "state/queries/region_jobs.h"
#include "state/queries/volume_claims.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

namespace nl::sched {
namespace {

/// A periodic or parameterized job is never placed itself: only its children are.
bool is_template(const model::Job& job) {
    return (job.periodic && job.periodic->enabled) || (job.parameterized_job && !job.dispatched);
}

/// The steps of the job's runs, as they will stand when the plan is carried out. The reconciler
/// asks for them in the order of the job's groups: then none of thousands is searched for.
class StepRows {
public:
    explicit StepRows(const Input& in) : in_(in) {}

    const model::RunStep* find(const model::Job& version, std::string_view group) {
        OfRun& of = of_version(version);
        if (of.next >= of.by_number.size() || of.by_number[of.next] == nullptr ||
            of.by_number[of.next]->name != group) {
            const model::RunStep* step =
                of.run == nullptr ? nullptr : in_.snapshot.run_step(of.run->id, group);
            if (step == nullptr) {
                return nullptr;
            }
            of.next = step->number;
        }
        return of.by_number[of.next++];
    }
    /// Names of the steps that run.
    std::set<std::string_view> running(const model::Job& version) {
        std::set<std::string_view> out;
        for (const model::RunStep* step : of_version(version).by_number) {
            if (step != nullptr && model::is_running(step->state)) {
                out.insert(step->name);
            }
        }
        return out;
    }

private:
    struct OfRun {
        const model::Run* run{nullptr};
        std::vector<const model::RunStep*> by_number;
        std::size_t next{0};
    };

    OfRun& of_version(const model::Job& version) {
        const auto [at, is_new] = runs_.try_emplace(version.version);
        OfRun& of = at->second;
        if (!is_new) {
            return of;
        }
        of.run = in_.snapshot.run_of_version(version);
        if (of.run == nullptr) {
            return of;
        }
        const auto put = [&of](const model::RunStep& step) {
            if (of.by_number.size() <= step.number) {
                of.by_number.resize(step.number + std::size_t{1});
            }
            of.by_number[step.number] = &step;
        };
        for (const model::RunStep& step : in_.snapshot.run_steps(of.run->id)) {
            put(step);
        }
        for (const model::RunStep& step : in_.steps) {
            if (step.run_id == of.run->id) {
                put(step);
            }
        }
        return of;
    }

    const Input& in_;
    std::map<std::uint64_t, OfRun> runs_;
};

std::vector<const model::Job*> older_versions_placed(
    const Changes& changes, const model::Job* job
) {
    std::vector<const model::Job*> out;
    for (const auto& [name, group] : changes.groups) {
        for (const PlaceRequest& request : group.place) {
            if (request.job != job && std::ranges::find(out, request.job) == out.end()) {
                out.push_back(request.job);
            }
        }
    }
    return out;
}

/// Returns 0 if the group's own `max_parallel` applies.
std::int64_t default_item_limit(
    const state::Snapshot& snapshot, const model::Job& job, std::span<const ExistingAlloc> allocs
) {
    if (!runs_one_item_per_core(snapshot, job)) {
        return 0;
    }
    std::vector<Uuid> busy_nodes;
    for (const ExistingAlloc& alloc : allocs) {
        if (!model::is_terminal(alloc.client) && alloc.desired == model::AllocDesiredStatus::Run && !alloc.migrate) {
            busy_nodes.push_back(alloc.node_id);
        }
    }
    return items_per_core_limit(snapshot, job, busy_nodes);
}

struct CountPass {
    model::Plan plan;
    /// The groups that have optional canaries, and something that did not fit.
    std::vector<std::string> crowded;
};

CountPass run_count_pass(
    const Input& in,
    const std::shared_ptr<const model::Job>& job,
    const model::Deployment* deployment,
    std::span<const std::string> without_canaries,
    Rng& rng
) {
    const bool placing = job != nullptr && !job->stop;
    // A plan that is only tried out has no run: it shows everything that is to come.
    const bool has_run = job != nullptr && in.proposed == nullptr && model::is_workflow(*job);
    StepRows steps(in);
    // What ended of steps that don't run says nothing to a batch job: of thousands it is the most.
    const bool is_sparse = has_run && placing && job->type == "batch";
    const auto running = is_sparse ? steps.running(*job) : std::set<std::string_view>();
    // Reconciling each finished item in every pass would make a large array quadratic.
    const bool is_array = is_sparse && !job->gang && job->task_groups.size() == 1;
    const model::RunStep* array = is_array ? steps.find(*job, job->task_groups[0].name) : nullptr;
    const bool skips_settled = array != nullptr && array->since == Index{};
    std::vector<std::uint32_t> settled;
    auto allocs = existing_allocs(in.snapshot, in.now, [&](const state::AllocVisitor& add) {
        const auto add_if_needed = [&](const state::AllocView& alloc) {
            if (array != nullptr && state::version_of_job(alloc.job()) == state::version_of_job(*job) &&
                add_sequence_items(alloc, *array, settled)) {
                return;
            }
            if (!is_sparse || !alloc.client_terminal() || running.contains(alloc.task_group())) {
                add(alloc);
            }
        };
        if (skips_settled) {
            const auto unread = state::visit_unsettled_allocs(in.snapshot, *job, add_if_needed);
            settled.append_range(unread);
        } else {
            state::visit_allocs_of_job(
                in.snapshot, in.eval.namespace_, in.eval.job_id, add_if_needed
            );
        }
    });
    apply_moves(in.eval.moves, deployment, allocs);
    std::optional<Placer> placer;
    if (placing) {
        placer.emplace(in, *job, rng);
        placer->add_existing(allocs);
    }
    const auto step_of = [&steps](const model::Job& version, std::string_view group) {
        return steps.find(version, group);
    };
    const bool is_gang = placing && job->gang;
    const Changes changes = (is_gang ? reconcile_gang : reconcile)(
        {.job = job.get(),
         .allocs = allocs,
         .deployment = deployment,
         .without_canaries = without_canaries,
         .has_one_writer = [&](const model::TaskGroup& group) {
             return group.update && group.update->canary > 0 &&
                    state::volume_without_canaries(in.snapshot, *job, group) != nullptr;
         },
         .eval_id = in.eval.id,
         .eval_priority = in.eval.priority,
         .now = in.now,
         .fits_in_place = [&](const ExistingAlloc& alloc, const model::TaskGroup& group
                          ) { return placer->allows_in_place(alloc, group); },
         .step_of = has_run ? decltype(ReconcileInput::step_of)(step_of) : nullptr,
         .in_turn = job != nullptr && in.proposed == nullptr &&
                    state::has_multiregion_deployment(in.snapshot, *job),
         .history = read_history(in.snapshot, job.get()),
         .reused_items = [&](std::string_view group, const model::RunStep* step
                         ) { return state::reused_items(in.snapshot.tables(), *job, group, step); },
         .settled_items = settled,
         .max_parallel = is_array ? default_item_limit(in.snapshot, *job, allocs) : 0,
         .capacity = is_array ? item_capacity(in.snapshot, job->task_groups[0]) : 0,
         .is_halted = is_array && has_reached_failure_limit(in.snapshot, *job),
         .sequence_length = array != nullptr ? sequence_length(in.snapshot, *job) : 1}
    );
    if (const auto older = older_versions_placed(changes, job.get()); !older.empty()) {
        placer.emplace(in, *job, rng, older);
        placer->add_existing(allocs);
    }
    Assembly assembly(in, job, rng);
    assembly.use_deployment(changes, deployment);
    for (const FollowUp& follow_up : changes.follow_ups) {
        assembly.follow_up(follow_up);
    }
    // What goes makes room for what comes.
    for (const StopRequest& stop : changes.stops) {
        assembly.stop(stop);
        if (placing) {
            placer->release(*stop.alloc);
        }
    }
    if (is_gang) {
        place_gang(changes, in.turn, *placer, assembly);
    } else if (placing) {
        place_changes(in, changes, allocs, *placer, assembly);
    }
    assembly.annotate(changes);
    CountPass out;
    for (const auto& [name, group] : changes.groups) {
        if (group.has_optional_canaries && group.counts.canary > 0 && assembly.has_failed(name)) {
            out.crowded.push_back(name);
        }
    }
    out.plan = assembly.finish(placing ? &*placer : nullptr);
    return out;
}

std::int64_t unplaced_count(const model::Plan& plan) {
    std::int64_t count = 0;
    for (const auto& [group, queued] : plan.eval->queued_allocations) {
        count += queued;
    }
    return count;
}

model::Plan schedule_by_count(
    const Input& in, const std::shared_ptr<const model::Job>& job, Rng& rng
) {
    const model::Deployment* latest =
        in.snapshot.latest_deployment(in.eval.namespace_, in.eval.job_id);
    CountPass preferred = run_count_pass(in, job, latest, {}, rng);
    if (preferred.crowded.empty()) {
        return std::move(preferred.plan);
    }
    // Starting first is only a preference. A deployment that already waits for its canaries makes
    // way for one that has none.
    std::optional<model::Deployment> cancelled;
    if (latest != nullptr && preferred.plan.deployment_id == latest->id) {
        cancelled = *latest;
        cancelled->status = model::DeploymentStatus::Cancelled;
    }
    model::Plan fallback =
        run_count_pass(in, job, cancelled ? &*cancelled : latest, preferred.crowded, rng).plan;
    if (unplaced_count(fallback) >= unplaced_count(preferred.plan)) {
        return std::move(preferred.plan);
    }
    if (cancelled) {
        fallback.deployment_updates.push_back(
            {cancelled->id, cancelled->status, "Cancelled because there is no room for its canaries"}
        );
    }
    return fallback;
}

}  // namespace

int max_attempts(std::string_view job_type) {
    return job_type == "service" || job_type == "system" ? kMaxServiceAttempts : kMaxBatchAttempts;
}

namespace {

model::Plan schedule_once(const Input& input) {
    Rng rng = input.rng;
    auto job = input.proposed != nullptr
                   ? input.proposed
                   : input.snapshot.job(input.eval.namespace_, input.eval.job_id);
    if (job != nullptr && is_template(*job)) {
        return Assembly::refuse(
            input, fmt::format("job \"{}\" is periodic or parameterized", input.eval.job_id)
        );
    }
    // The job knows better than the evaluation what it is.
    const std::string_view type = job != nullptr ? job->type : input.eval.type;
    if (type == "service" || type == "batch") {
        return schedule_by_count(input, job, rng);
    }
    if (type == "system" || type == "sysbatch") {
        return schedule_by_node(input, std::move(job), rng);
    }
    return Assembly::refuse(
        input, fmt::format("no scheduler for evaluation type \"{}\"", input.eval.type)
    );
}

}  // namespace

model::Plan schedule(Input input) {
    if (input.eval.triggered_by == model::kRebalancePlan) {
        model::Plan plan;
        plan.eval_id = input.eval.id;
        plan.snapshot_index = input.snapshot.index();
        plan.rebalance = plan_rebalance(input);
        return plan;
    }
    model::Plan plan = schedule_once(input);
    const bool lacks_room =
        !plan.preemptions.empty() || (plan.eval && !plan.eval->failed_tg_allocs.empty());
    const bool only_waits = input.turn != nullptr && input.turn->behind.contains("");
    if (!lacks_room || only_waits || input.taken.empty()) {
        return plan;
    }
    input.taken = {};
    return schedule_once(input);
}

model::Plan give_up(const model::Evaluation& eval, Index snapshot_index, Rng rng) {
    model::Plan plan;
    plan.eval_id = eval.id;
    plan.priority = eval.priority;
    plan.snapshot_index = snapshot_index;
    model::Evaluation ended = eval;
    ended.status = model::EvalStatus::Failed;
    ended.status_description =
        fmt::format("maximum attempts reached ({})", max_attempts(eval.type));
    model::Evaluation blocked = eval;
    blocked.id = Uuid::random(rng);
    blocked.status = model::EvalStatus::Blocked;
    blocked.triggered_by = "max-plan-attempts";
    blocked.status_description = "created due to placement conflicts";
    blocked.previous_eval = eval.id;
    blocked.blocked_eval = Uuid{};
    blocked.escaped_computed_class = true;
    blocked.snapshot_index = snapshot_index;
    blocked.wait_until = WallTime{};
    blocked.moves.clear();
    ended.blocked_eval = blocked.id;
    plan.eval = std::move(ended);
    plan.follow_ups.push_back(std::move(blocked));
    return plan;
}

}  // namespace nl::sched
