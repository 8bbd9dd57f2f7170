// Runs of workflows: random graphs with copies, conditions, failures, cancels and new versions.

#include "jobspec/step_graph.h"
#include "model/runs/steps.h"
#include "sim/life.h"
#include "state/commands/run.h"
#include "state/commands/settings.h"
#include "state/features.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <vector>

namespace nl::sim {
namespace {

using jobspec::StepGraph;
using jobspec::Until;
using model::AllocClientStatus;
using model::AllocDesiredStatus;
using model::StepState;
using sched::testing::make_job;
using server::testing::FakeFate;

constexpr const char* kFlow = "flow";

/// The behavior of one step in one version.
struct StepPlan {
    bool fails{false};
    /// Written as the output value "go", which other steps may test.
    bool says_go{false};
};

struct FlowPlan {
    model::Job job;
    std::map<std::string, StepPlan> steps;
};

FlowPlan draw_flow(Rng& rng, int version) {
    FlowPlan plan;
    plan.job = make_job(kFlow, "batch", 1);
    const model::TaskGroup model = plan.job.task_groups[0];
    plan.job.task_groups.clear();
    // A graph without an edge is a workflow, too.
    plan.job.on_failure = "finish";
    const std::uint64_t count = 2 + rng.below(9);
    constexpr std::array<const char*, 6> kConditions{
        "", "", "succeeded", "failed", "completed", "started"
    };
    for (std::uint64_t i = 0; i < count; ++i) {
        model::TaskGroup group = model;
        group.name = fmt::format("s{}", i);
        group.count = rng.below(3) == 0 ? rng.between(2, 4) : 1;
        group.tasks[0].env["VERSION"] = std::to_string(version);
        group.reschedule_policy = model::ReschedulePolicy{
            .attempts = rng.below(3) == 0 ? 1 : 0,
            .interval = hours(24),
            .delay = seconds(5),
            .delay_function = "constant"
        };
        group.max_parallel = group.count > 1 && rng.below(2) == 0 ? 1 : 0;
        group.max_failed = group.count > 1 && rng.below(3) == 0 ? "1" : "";
        StepPlan& step = plan.steps[group.name];
        step.fails = rng.below(5) == 0;
        step.says_go = rng.below(2) == 0;
        if (i > 0 && rng.below(8) == 0) {
            constexpr std::array<const char*, 3> kAll{"completed", "failed", "passed"};
            group.after.push_back({"*", kAll[rng.below(kAll.size())]});
        } else {
            std::set<std::uint64_t> before;
            for (std::uint64_t n = rng.below(4); n > 0 && i > 0; --n) {
                before.insert(rng.below(i));
            }
            for (const std::uint64_t other : before) {
                const model::TaskGroup& named = plan.job.task_groups[other];
                group.after.push_back({named.name, kConditions[rng.below(kConditions.size())]});
                if (named.count == 1 && group.after.back().until == "succeeded" &&
                    group.when.empty()) {
                    group.when = fmt::format("from.{}.go == yes", named.name);
                }
            }
        }
        plan.job.task_groups.push_back(std::move(group));
    }
    return plan;
}

bool was_run(StepState state) {
    return state == StepState::Succeeded || state == StepState::Failed;
}

bool holds(StepState state, Until until) {
    switch (until) {
        case Until::Passed:
            return state == StepState::Succeeded || state == StepState::Skipped;
        case Until::Succeeded:
            return state == StepState::Succeeded;
        case Until::Failed:
            return state == StepState::Failed;
        case Until::Completed:
            return model::is_over(state);
        case Until::Started:
            return was_run(state);
        case Until::Healthy:
            return false;
    }
    return false;
}

/// A reference model that computes each step's expected state recursively from the results of the
/// steps that ran, independently of event order.
class Reference {
public:
    Reference(const FlowPlan& plan, std::map<std::string, StepState> ended)
        : plan_(plan), graph_(plan.job), ended_(std::move(ended)) {}

    StepState state_of(std::uint32_t step) {
        if (const auto known = known_.find(step); known != known_.end()) {
            return known->second;
        }
        return known_[step] = decide(step);
    }

private:
    StepState decide(std::uint32_t step) {
        const StepGraph::Step& of = graph_[step];
        bool all = true;
        bool broken = false;
        for (const StepGraph::Edge& edge : of.after) {
            const StepState state = state_of(edge.step);
            all = all && holds(state, edge.until);
            broken = broken || model::is_broken(state);
        }
        if (!all) {
            return broken ? StepState::Unreached : StepState::Skipped;
        }
        if (of.after_all && *of.after_all != Until::Completed) {
            bool failed = false;
            for (std::uint32_t i = 0; i < graph_.steps().size(); ++i) {
                failed = failed || (!graph_[i].cleans_up && model::is_broken(state_of(i)));
            }
            if (failed != (*of.after_all == Until::Failed)) {
                return *of.after_all == Until::Failed ? StepState::Skipped : StepState::Unreached;
            }
        }
        const std::string& when = plan_.job.task_groups[step].when;
        if (!when.empty()) {
            const std::string asked = when.substr(5, when.find(".go") - 5);
            if (!plan_.steps.at(asked).says_go) {
                return StepState::Skipped;
            }
        }
        const auto ended = ended_.find(of.name);
        return ended == ended_.end() ? StepState::Waiting : ended->second;
    }

    const FlowPlan& plan_;
    StepGraph graph_;
    std::map<std::string, StepState> ended_;
    std::map<std::uint32_t, StepState> known_;
};

std::string steps_told(const state::Snapshot& snapshot) {
    std::string out = picture(snapshot, kFlow);
    for (const model::Run& run : snapshot.runs_of_job("default", kFlow)) {
        out += fmt::format(
            "  run v{} {} cancelled={} {} of {}\n",
            run.job_version,
            model::to_string(run.state),
            run.cancelled,
            run.steps_over,
            run.steps
        );
        const auto job = snapshot.job_version("default", kFlow, run.job_version);
        for (const model::RunStep& step : snapshot.run_steps(run.id)) {
            out += fmt::format(
                "    {} {} ({}) {} of {}, {} failed",
                step.name,
                model::to_string(step.state),
                step.why,
                step.done,
                step.count,
                step.failed
            );
            for (const model::TaskGroup& group : job->task_groups) {
                for (const model::Dependency& after : group.after) {
                    out += group.name == step.name
                               ? fmt::format("; after {} {}", after.name, after.until)
                               : "";
                }
                out += group.name == step.name && !group.when.empty() ? "; when " + group.when : "";
            }
            out += "\n";
        }
    }
    return out;
}

/// Checks invariants in every state.
class StepWatch {
public:
    explicit StepWatch(bool nodes_are_lost) : nodes_are_lost_(nodes_are_lost) {}

    std::string look(const state::Snapshot& snapshot) {
        for (const model::Run& run : snapshot.runs_of_job("default", kFlow)) {
            for (const model::RunStep& step : snapshot.run_steps(run.id)) {
                if (run.cancelled == 0 && model::is_running(step.state)) {
                    running_before_cancel_.emplace(run.id, step.name);
                }
            }
        }
        std::map<std::pair<std::uint64_t, std::string>, std::int64_t> live;
        for (const state::AllocView alloc : snapshot.allocs_of_job("default", kFlow)) {
            if (seen_.insert(alloc.id()).second) {
                if (std::string why = look_at_new(snapshot, alloc); !why.empty()) {
                    return why;
                }
            }
            const std::tuple copy{alloc.job().version, alloc.task_group(), alloc.name_index()};
            if (alloc.client_status() == AllocClientStatus::Complete &&
                alloc.desired_status() == AllocDesiredStatus::Run) {
                done_[copy] = std::max(done_[copy], alloc.create_index());
            }
            live[{alloc.job().version, alloc.task_group()}] += wants_to_run(alloc) ? 1 : 0;
            const std::int64_t most = alloc.group().max_parallel;
            if (!nodes_are_lost_ && most > 0 &&
                live[{alloc.job().version, alloc.task_group()}] > most) {
                return fmt::format("{} runs more than {} copies", alloc.task_group(), most);
            }
        }
        return "";
    }
    std::size_t begun() const { return seen_.size(); }

private:
    std::string look_at_new(const state::Snapshot& snapshot, const state::AllocView& alloc) {
        const model::Job& job = alloc.job();
        const model::Run* run = snapshot.run_of_version(job);
        const model::RunStep* step =
            run == nullptr ? nullptr : snapshot.run_step(run->id, alloc.task_group());
        if (step == nullptr) {
            return fmt::format("{} runs without a run", alloc.task_group());
        }
        const auto done = done_.find({job.version, alloc.task_group(), alloc.name_index()});
        if (done != done_.end() && done->second >= step->since) {
            return fmt::format(
                "{}[{}] runs again after it has succeeded", alloc.task_group(), alloc.name_index()
            );
        }
        const StepGraph graph(job);
        const StepGraph::Step& of = graph[*graph.find(alloc.task_group())];
        // A running step may retry until the cancellation has reached it.
        const bool is_retry = running_before_cancel_.contains({run->id, step->name}) &&
                              model::is_running(step->state);
        if (!is_retry && (run->cancelled > 1 || (run->cancelled == 1 && !of.cleans_up))) {
            return fmt::format("{} begins in a cancelled run", alloc.task_group());
        }
        for (const StepGraph::Edge& edge : of.after) {
            const StepState state = snapshot.run_step(run->id, graph[edge.step].name)->state;
            const bool began = edge.until == Until::Started && model::is_running(state);
            if (run->cancelled == 0 && !began && !holds(state, edge.until)) {
                return fmt::format(
                    "{} begins while {} is {}",
                    alloc.task_group(),
                    graph[edge.step].name,
                    model::to_string(state)
                );
            }
        }
        return "";
    }

    bool nodes_are_lost_;
    std::set<Uuid> seen_;
    std::set<std::pair<Uuid, std::string>> running_before_cancel_;
    /// The create index of the allocation that succeeded.
    std::map<std::tuple<std::uint64_t, std::string, std::uint32_t>, Index> done_;
};

/// Returns how the last version's run differs from its expected final state, or "".
std::string unfinished(const state::Snapshot& snapshot, const FlowPlan& plan) {
    for (const state::AllocView alloc : snapshot.allocs_of_job("default", kFlow)) {
        if (!alloc.client_terminal()) {
            return "something runs";
        }
    }
    for (const model::Run& run : snapshot.runs_of_job("default", kFlow)) {
        if (run.state == model::RunState::Running) {
            return fmt::format("the run of version {} goes on", run.job_version);
        }
    }
    const auto job = snapshot.job("default", kFlow);
    if (job->status != "dead") {
        return "the job is " + job->status;
    }
    const model::Run* run = snapshot.run_of_version(*job);
    if (run == nullptr) {
        return "the last version has no run";
    }
    if (run->cancelled > 0) {
        return run->state == model::RunState::Stopped ? "" : "a cancelled run is not stopped";
    }
    std::map<std::string, StepState> ended;
    bool failed = false;
    for (const model::RunStep& step : snapshot.run_steps(run->id)) {
        failed = failed || step.state == StepState::Failed;
        if (was_run(step.state)) {
            ended.emplace(step.name, step.state);
        }
    }
    std::map<std::string, std::set<std::uint32_t>> completed;
    for (const state::AllocView alloc : snapshot.allocs_of_job("default", kFlow)) {
        if (alloc.job().version == job->version &&
            alloc.client_status() == AllocClientStatus::Complete &&
            alloc.desired_status() == AllocDesiredStatus::Run) {
            completed[alloc.task_group()].insert(alloc.name_index());
        }
    }
    for (const model::TaskGroup& group : job->task_groups) {
        const auto state = ended.find(group.name);
        const auto done = static_cast<std::int64_t>(completed[group.name].size());
        const std::int64_t enough =
            group.count - jobspec::allowed_failures(group.max_failed, group.count).value_or(0);
        if (state != ended.end() && (state->second == StepState::Succeeded) != (done >= enough)) {
            return fmt::format(
                "{} is {} with {} of {} copies",
                group.name,
                model::to_string(state->second),
                done,
                group.count
            );
        }
    }
    Reference reference(plan, ended);
    const StepGraph graph(plan.job);
    for (std::uint32_t i = 0; i < graph.steps().size(); ++i) {
        const StepState state = snapshot.run_step(run->id, graph[i].name)->state;
        if (const StepState wanted = reference.state_of(i); state != wanted) {
            return fmt::format(
                "{} is {}, not {}", graph[i].name, model::to_string(state), model::to_string(wanted)
            );
        }
    }
    const auto wanted = failed ? model::RunState::Failed : model::RunState::Succeeded;
    return run->state == wanted ? "" : "the run is not " + std::string(model::to_string(wanted));
}

}  // namespace

LifeOutcome run_steps(std::uint64_t seed, const LifeFaults& faults) {
    Life life(seed, faults);
    server::testing::Cluster& cluster = life.cluster;
    static_cast<void>(
        cluster.command(state::commands::ClusterMetaSet{.feature_level = state::kFeatureLevel})
    );
    int version = 0;
    std::map<std::uint64_t, FlowPlan> plans;
    cluster.fate = [&](const model::Allocation& alloc, const model::Job& job) {
        const FlowPlan& plan = plans.at(
            static_cast<std::uint64_t>(std::stoi(job.task_groups[0].tasks[0].env.at("VERSION")))
        );
        const StepPlan& step = plan.steps.at(alloc.task_group);
        FakeFate fate;
        // Some allocations finish before they are reported as running.
        fate.ends_after = life.rng.below(40) == 0 ? Duration{} : seconds(life.rng.between(1, 20));
        fate.ends_with = step.fails ? AllocClientStatus::Failed : AllocClientStatus::Complete;
        fate.values = {{"go", std::string(step.says_go ? "yes" : "no")}};
        return fate;
    };
    StepWatch watch(faults.node_loss);
    cluster.watch = [&](const state::Snapshot& snapshot) {
        if (!life.good()) {
            return;
        }
        life.remember(snapshot, kFlow);
        if (const std::string why = watch.look(snapshot); !why.empty()) {
            life.violate(fmt::format(
                "seed {} index {}: {}\n{}", seed, snapshot.index(), why, steps_told(snapshot)
            ));
        }
    };
    const auto register_next = [&] {
        plans.emplace(static_cast<std::uint64_t>(version), draw_flow(life.rng, version));
        cluster.run_job(plans.at(static_cast<std::uint64_t>(version++)).job);
    };
    const auto control = [&](state::commands::RunControl command) {
        const auto snapshot = cluster.snapshot();
        const auto job = snapshot.job("default", kFlow);
        if (const model::Run* run = job == nullptr ? nullptr : snapshot.run_of_version(*job)) {
            command.run = run->id;
            static_cast<void>(cluster.command(command));
        }
    };
    life.begin_faults();
    register_next();
    for (int step = 0; step < kFaultySteps && life.good(); ++step) {
        const std::uint64_t wish = life.rng.below(60);
        if (wish == 0) {
            register_next();
        } else if (wish == 1) {
            control({.cancel = 1});
            ++life.outcome.failed;
        } else if (wish == 2) {
            control({.pause = true});
            life.step(seconds(life.rng.between(1, 30)));
            control({.pause = false});
        }
        life.change_disks();
        life.step(seconds(life.rng.between(0, 10)));
    }
    life.end_faults();
    control({.pause = false});
    std::string why = "nothing was looked at";
    for (int round = 0; round < kSettlingRounds && life.good() && !why.empty(); ++round) {
        life.step(seconds(10));
        why = unfinished(cluster.snapshot(), plans.at(static_cast<std::uint64_t>(version - 1)));
    }
    if (!why.empty()) {
        life.violate(
            fmt::format("seed {} at the end: {}\n{}", seed, why, steps_told(cluster.snapshot()))
        );
    }
    life.outcome.successful += watch.begun();
    return life.outcome;
}

}  // namespace nl::sim
