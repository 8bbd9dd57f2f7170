// Deployments that concern more than one group, and those of system jobs.

#include "sim/updates.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <string>
#include <vector>

namespace nl::sim {
namespace {

using model::DeploymentStatus;
using sched::testing::make_job;
using server::testing::FakeFate;

enum class Make { Good, Crashes, Sick };

Make draw_make(Rng& rng) {
    const std::uint64_t chance = rng.below(8);
    return chance < 6 ? Make::Good : chance == 6 ? Make::Crashes : Make::Sick;
}

/// How a group of this version fares on its nodes.
FakeFate fate_of(const model::Job& job, const std::string& group, Rng& rng) {
    FakeFate fate;
    for (const model::TaskGroup& one : job.task_groups) {
        if (one.name == group) {
            const std::string& make = one.tasks[0].env.at("MAKE");
            fate.healthy = make == "good";
            if (make == "crashes") {
                fate.ends_after = seconds(rng.between(0, 3));
            }
        }
    }
    return fate;
}

/// With a check the servers leave the judgement to the nodes.
model::Service checked(const std::string& name) {
    model::Service service;
    service.name = name;
    service.checks.push_back(model::ServiceCheck{.name = "alive", .type = "tcp"});
    return service;
}

void set_version(model::TaskGroup& group, int number, Make make) {
    group.tasks[0].env["VERSION"] = std::to_string(number);
    group.tasks[0].env["MAKE"] = make == Make::Good      ? "good"
                                 : make == Make::Crashes ? "crashes"
                                                         : "sick";
}

bool all_good(const model::Job& job) {
    return std::ranges::all_of(job.task_groups, [](const model::TaskGroup& group) {
        return group.tasks[0].env.at("MAKE") == "good";
    });
}

/// Lets time pass until `unsettled` has nothing more to say; its last words.
template <class Unsettled>
std::string settle(Life& life, const std::string& job, Unsettled unsettled) {
    std::string why = "nothing was looked at";
    for (int round = 0; round < kSettlingRounds && life.good() && !why.empty(); ++round) {
        promote(life, job, true);
        life.step(seconds(5));
        why = unsettled(life.cluster.snapshot());
    }
    return why;
}

void count_deployments(Life& life) {
    const auto snapshot = life.cluster.snapshot();
    for (const model::Deployment& d : snapshot.deployments()) {
        life.outcome.failed += d.status == DeploymentStatus::Failed ? 1U : 0U;
        life.outcome.successful += d.status == DeploymentStatus::Successful ? 1U : 0U;
        life.outcome.reverted +=
            d.status_description.find("rolling back to job version") != std::string::npos ? 1U : 0U;
    }
}

// ---- several groups

struct GroupPlan {
    std::string name;
    UpdatePlan plan;
    /// Without steps: all of it is replaced at once and no deployment looks after it.
    bool in_steps{true};
};

struct Wanted {
    std::vector<GroupPlan> groups;

    model::Job job(int number, const std::map<std::string, Make>& makes) const {
        model::Job out = make_job("shop", "service", 1);
        const model::TaskGroup model = out.task_groups[0];
        out.task_groups.clear();
        for (const GroupPlan& one : groups) {
            model::TaskGroup group = model;
            group.name = one.name;
            group.count = one.plan.count;
            if (one.plan.reschedule) {
                group.reschedule_policy = *one.plan.reschedule;
            }
            group.services.push_back(checked(one.name));
            group.update = one.plan.update;
            if (!one.in_steps) {
                group.update->max_parallel = 0;
            }
            set_version(group, number, makes.at(one.name));
            out.task_groups.push_back(std::move(group));
        }
        return out;
    }
};

/// Each group keeps its own promise, whatever becomes of the others.
std::string check_groups(
    const state::Snapshot& snapshot, server::testing::Cluster& cluster, const Wanted& wanted
) {
    std::map<std::string, std::int64_t> well;
    std::map<std::string, std::int64_t> living;
    for (const state::AllocView alloc : snapshot.allocs_of_job("default", "shop")) {
        const std::string group(alloc.task_group());
        well[group] += serves_on(alloc, cluster) ? 1 : 0;
        living[group] += wants_to_run(alloc) ? 1 : 0;
    }
    for (const GroupPlan& one : wanted.groups) {
        const model::UpdateStrategy& update = one.plan.update;
        if (one.in_steps && well[one.name] < one.plan.count - update.max_parallel) {
            return fmt::format(
                "{} of {} of group {} serve with max_parallel {}",
                well[one.name],
                one.plan.count,
                one.name,
                update.max_parallel
            );
        }
        if (living[one.name] > one.plan.count + (one.in_steps ? update.canary : 0)) {
            return fmt::format("{} of group {} live", living[one.name], one.name);
        }
    }
    return "";
}

/// The registered version runs in every group.
std::string unfinished_groups(const state::Snapshot& snapshot, const Wanted& wanted) {
    const auto job = snapshot.job("default", "shop");
    const model::Deployment* d = snapshot.latest_deployment("default", "shop");
    if (!all_good(*job)) {
        return "a bad version is registered";
    }
    if (d != nullptr && (d->status != DeploymentStatus::Successful || !job->stable)) {
        return "the last version is not deployed";
    }
    std::map<std::string, std::int64_t> current;
    for (const state::AllocView alloc : snapshot.allocs_of_job("default", "shop")) {
        current[std::string(alloc.task_group())] +=
            serves(alloc) && alloc.job().version == job->version ? 1 : 0;
    }
    for (const GroupPlan& one : wanted.groups) {
        if (current[one.name] != one.plan.count) {
            return fmt::format("{} of group {} serve", current[one.name], one.name);
        }
    }
    return "";
}

std::string unsettled_groups(
    const state::Snapshot& snapshot,
    server::testing::Cluster& cluster,
    const Wanted& wanted,
    const std::map<std::string, Make>& makes,
    bool nodes_were_lost
) {
    const model::Deployment* d = snapshot.latest_deployment("default", "shop");
    if (d != nullptr && model::is_active(d->status)) {
        return "the deployment goes on";
    }
    bool any_reverts = false;
    bool all_revert = true;
    bool good = true;
    for (const GroupPlan& one : wanted.groups) {
        if (makes.at(one.name) != Make::Good) {
            good = false;
            any_reverts |= one.plan.update.auto_revert;
            all_revert &= one.plan.update.auto_revert;
        }
    }
    const std::string finished = unfinished_groups(snapshot, wanted);
    // Of several bad groups the first that is given up decides whether the job goes back.
    if (good || all_revert || (any_reverts && finished.empty())) {
        return finished;
    }
    if (d == nullptr || d->status != DeploymentStatus::Failed) {
        return "the bad version's deployment did not fail";
    }
    return nodes_were_lost ? "" : check_groups(snapshot, cluster, wanted);
}

}  // namespace

LifeOutcome run_groups(std::uint64_t seed, const LifeFaults& faults) {
    Life life(seed, faults);
    server::testing::Cluster& cluster = life.cluster;
    Wanted wanted;
    for (const char* name : {"web", "api", "cache"}) {
        wanted.groups.push_back({name, draw_update(life.rng), true});
    }
    // One group that is not updated in steps, or only two groups.
    if (life.rng.below(2) == 0) {
        wanted.groups.back().in_steps = false;
    } else {
        wanted.groups.pop_back();
    }
    cluster.fate = [&](const model::Allocation& alloc, const model::Job& job) {
        return fate_of(job, alloc.task_group, life.rng);
    };
    const auto draw = [&](bool good) {
        std::map<std::string, Make> makes;
        for (const GroupPlan& one : wanted.groups) {
            makes[one.name] = good || !one.in_steps ? Make::Good : draw_make(life.rng);
        }
        return makes;
    };
    int number = 0;
    auto makes = draw(true);
    const auto unsettled = [&](const state::Snapshot& snapshot) {
        return unsettled_groups(snapshot, cluster, wanted, makes, faults.node_loss);
    };
    cluster.run_job(wanted.job(number, makes));
    if (const auto why = settle(life, "shop", unsettled); !why.empty()) {
        life.violate("the first version: " + why + "\n" + picture(cluster.snapshot(), "shop"));
        return life.outcome;
    }
    if (!faults.node_loss) {
        cluster.watch = [&](const state::Snapshot& snapshot) {
            life.remember(snapshot, "shop");
            const auto why = life.good() ? check_groups(snapshot, cluster, wanted) : "";
            if (!why.empty()) {
                life.violate(fmt::format(
                    "seed {} index {}: {}\n{}",
                    seed,
                    snapshot.index(),
                    why,
                    picture(snapshot, "shop")
                ));
            }
        };
    }
    life.begin_faults();
    for (int step = 0; step < kFaultySteps && life.good(); ++step) {
        if (life.rng.below(12) == 0) {
            cluster.run_job(wanted.job(++number, draw(false)));
        }
        promote(life, "shop", false);
        pause_or_resume(life, "shop", false);
        life.step(seconds(life.rng.between(0, 12)));
    }
    life.end_faults();
    pause_or_resume(life, "shop", true);
    // What nodes report when they are back is about versions before the last.
    life.step(minutes(3));
    makes = draw(false);
    cluster.run_job(wanted.job(++number, makes));
    if (const auto why = settle(life, "shop", unsettled); !why.empty()) {
        life.violate(fmt::format(
            "seed {} at the end: {}\n{}", seed, why, picture(cluster.snapshot(), "shop")
        ));
    }
    count_deployments(life);
    return life.outcome;
}

// ---- system jobs

namespace {

std::string unsettled_agents(
    const state::Snapshot& snapshot, std::int64_t nodes, bool stays_failed
) {
    const model::Deployment* d = snapshot.latest_deployment("default", "agents");
    if (d == nullptr || model::is_active(d->status)) {
        return "the deployment goes on";
    }
    if (stays_failed) {
        return d->status == DeploymentStatus::Failed ? "" : "the deployment did not fail";
    }
    const auto job = snapshot.job("default", "agents");
    if (!all_good(*job) || !job->stable) {
        return "no good version is registered";
    }
    std::map<Uuid, int> on;
    for (const state::AllocView alloc : snapshot.allocs_of_job("default", "agents")) {
        if (wants_to_run(alloc)) {
            if (alloc.job().version != job->version) {
                return "an older version runs";
            }
            ++on[alloc.node_id()];
        }
    }
    if (static_cast<std::int64_t>(on.size()) != nodes ||
        std::ranges::any_of(on, [](const auto& one) { return one.second != 1; })) {
        return fmt::format("{} of {} nodes have one", on.size(), nodes);
    }
    return "";
}

}  // namespace

LifeOutcome run_system_updates(std::uint64_t seed, const LifeFaults& faults) {
    Life life(seed, faults);
    server::testing::Cluster& cluster = life.cluster;
    const auto nodes = static_cast<std::int64_t>(cluster.nodes().size());
    constexpr std::array kShares{0, 0, 30, 50, 100};
    const model::UpdateStrategy update{
        .stagger = seconds(30),
        .max_parallel = life.rng.between(1, 2),
        .health_check = "checks",
        .min_healthy_time = seconds(life.rng.between(1, 10)),
        .healthy_deadline = seconds(life.rng.between(20, 50)),
        .progress_deadline = minutes(2),
        .auto_revert = life.rng.below(2) == 0,
        .auto_promote = life.rng.below(2) == 0,
        .canary = kShares[life.rng.below(kShares.size())]
    };
    const auto version = [&](int number, Make make) {
        model::Job job = make_job("agents", "system", 1);
        job.task_groups[0].update = update;
        job.task_groups[0].services.push_back(checked("agents"));
        set_version(job.task_groups[0], number, make);
        return job;
    };
    cluster.fate = [&](const model::Allocation& alloc, const model::Job& job) {
        return fate_of(job, alloc.task_group, life.rng);
    };
    // A canary takes the place of what its node ran.
    const std::int64_t away = std::max(update.max_parallel, (nodes * update.canary + 99) / 100);
    const auto well = [&](const state::Snapshot& snapshot) {
        std::set<Uuid> out;
        for (const state::AllocView alloc : snapshot.allocs_of_job("default", "agents")) {
            if (serves_on(alloc, cluster)) {
                out.insert(alloc.node_id());
            }
        }
        return static_cast<std::int64_t>(out.size());
    };
    Make last = Make::Good;
    const auto unsettled = [&](const state::Snapshot& snapshot) -> std::string {
        return unsettled_agents(snapshot, nodes, last != Make::Good && !update.auto_revert);
    };
    int number = 0;
    cluster.run_job(version(number, Make::Good));
    if (const auto why = settle(life, "agents", unsettled); !why.empty()) {
        life.violate("the first version: " + why + "\n" + picture(cluster.snapshot(), "agents"));
        return life.outcome;
    }
    if (!faults.node_loss) {
        cluster.watch = [&](const state::Snapshot& snapshot) {
            life.remember(snapshot, "agents");
            if (life.good() && well(snapshot) < nodes - away) {
                life.violate(fmt::format(
                    "seed {} index {}: {} of {} nodes are served with max_parallel {}, canary "
                    "{}\n{}",
                    seed,
                    snapshot.index(),
                    well(snapshot),
                    nodes,
                    update.max_parallel,
                    update.canary,
                    picture(snapshot, "agents")
                ));
            }
        };
    }
    life.begin_faults();
    for (int step = 0; step < kFaultySteps && life.good(); ++step) {
        if (life.rng.below(12) == 0) {
            cluster.run_job(version(++number, draw_make(life.rng)));
        }
        promote(life, "agents", false);
        pause_or_resume(life, "agents", false);
        life.step(seconds(life.rng.between(0, 12)));
    }
    life.end_faults();
    pause_or_resume(life, "agents", true);
    life.step(minutes(3));
    last = draw_make(life.rng);
    cluster.run_job(version(++number, last));
    if (const auto why = settle(life, "agents", unsettled); !why.empty()) {
        life.violate(fmt::format(
            "seed {} at the end: {}\n{}", seed, why, picture(cluster.snapshot(), "agents")
        ));
    }
    count_deployments(life);
    return life.outcome;
}

}  // namespace nl::sim
