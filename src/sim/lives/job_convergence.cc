// Edits the placement rules of running jobs while nodes change, and then checks that the cluster
// has converged without the help of a new release.

#include "server/testing/operator.h"
#include "sim/life.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <string>
#include <vector>

namespace nl::sim {
namespace {

/// "shop" is a service. The tasks of its group "web" change with each release, and those of "db"
/// never do. "agent" is a system job.
constexpr std::array kConvergingJobs{"shop", "agent"};
constexpr int kConvergenceSteps = 30;
constexpr std::uint64_t kConvergenceNodes = 6;
constexpr std::int64_t kShopInstances = 2;

/// This repeats the job's rules, so that the check does not rely on the scheduler's own code.
bool meets_rules(const model::Job& job, const model::Node& node) {
    return std::ranges::count(job.datacenters, node.datacenter) > 0 &&
           (job.constraints.empty() || node.meta.at("role") == job.constraints[0].r_target);
}

class ConvergenceScenario {
public:
    ConvergenceScenario(std::uint64_t seed, const LifeFaults& faults)
        : seed_(seed), life_(seed, faults, {}, Life::Nodes::Elsewhere), admin_(life_.cluster) {}

    LifeOutcome run() {
        set_up();
        life_.begin_faults();
        for (int step = 0; step < kConvergenceSteps && life_.good(); ++step) {
            act(kConvergingJobs[life_.rng.below(kConvergingJobs.size())]);
            life_.step(seconds(life_.rng.between(0, 20)));
        }
        life_.end_faults();
        life_.step(minutes(5));
        // A reschedule delay lasts longer if the calendar was set back during it.
        for (int round = 0; round < kSettlingRounds && has_pending_evaluation(); ++round) {
            life_.step(seconds(30));
        }
        // A failed system allocation waits for an operator.
        if (admin_.force_reschedule("agent")) {
            life_.step(minutes(2));
        }
        for (const char* id : kConvergingJobs) {
            check_rules(id);
            check_instances(id);
        }
        check_nothing_is_left_to_do();
        return life_.outcome;
    }

private:
    server::testing::Cluster& cluster() { return life_.cluster; }
    bool chance(std::uint64_t one_in) { return life_.rng.below(one_in) == 0; }

    void violate(const std::string& job, const std::string& what) {
        life_.violate(fmt::format(
            "{}seed {}, job {}: {}\n{}",
            story_,
            seed_,
            job,
            what,
            picture(cluster().snapshot(), job)
        ));
    }

    bool has_pending_evaluation() {
        const state::Snapshot snapshot = cluster().snapshot();
        return std::ranges::any_of(snapshot.evals(), [](const model::Evaluation& eval) {
            return eval.status == model::EvalStatus::Pending;
        });
    }

    void set_up() {
        for (std::uint64_t n = 1; n <= kConvergenceNodes; ++n) {
            model::Node node =
                sched::testing::make_node(node_id(n), fmt::format("n{}", n), 40'000, 80'000);
            node.datacenter = n % 2 == 0 ? "east" : "west";
            node.meta["role"] = "edge";
            cluster().add_node(node);
            // The jobs start on the first node alone, so that their instances share a host.
            if (n == 1) {
                cluster().run_job(first_version("shop"));
                cluster().run_job(first_version("agent"));
            }
        }
        life_.step(minutes(1));
    }

    model::Job first_version(const std::string& id) {
        const bool is_service = id == "shop";
        model::Job job = sched::testing::make_job(
            id, is_service ? "service" : "system", is_service ? kShopInstances : 1
        );
        job.datacenters = {"east", "west"};
        model::TaskGroup& web = job.task_groups[0];
        web.name = "web";
        web.update = model::UpdateStrategy{
            .stagger = seconds(30),
            .max_parallel = 1,
            .health_check = "task_states",
            .min_healthy_time = seconds(3),
            .healthy_deadline = seconds(30),
            .progress_deadline = seconds(60)
        };
        if (is_service) {
            web.reschedule_policy = model::ReschedulePolicy{
                .delay = seconds(5), .delay_function = "constant", .unlimited = true
            };
            model::TaskGroup db = web;
            db.name = "db";
            web.update->canary = chance(3) ? 0 : 1;
            job.task_groups.push_back(std::move(db));
        } else {
            job.constraints = {{.l_target = "${meta.role}", .r_target = "edge", .operand = "="}};
        }
        return job;
    }

    void act(const std::string& id) {
        const std::uint64_t action = life_.rng.below(10);
        if (action < 3) {
            edit(id);
        } else if (action < 5) {
            story_ += fmt::format("promote {}\n", id);
            life_.outcome.promoted += admin_.promote(id) ? 1U : 0U;
        } else if (action < 7) {
            story_ += fmt::format("fail {}\n", id);
            life_.outcome.failed += admin_.fail_deployment(id) ? 1U : 0U;
        } else if (action < 9) {
            crash_one(id);
        } else {
            auto& node = cluster().nodes().at(node_id(1 + life_.rng.below(kConvergenceNodes)));
            std::string& role = node.node.meta["role"];
            role = role == "edge" ? "core" : "edge";
            story_ += fmt::format("{} gets the role {}\n", node.node.name, role);
            cluster().wake(node);
        }
    }

    void edit(const std::string& id) {
        model::Job job = *cluster().snapshot().job("default", id);
        job.stable = false;
        model::TaskGroup& web = job.task_groups[0];
        if (chance(2)) {
            web.tasks[0].env["RELEASE"] = std::to_string(job.version + 1);
        }
        if (chance(2)) {
            job.datacenters = chance(3)   ? std::vector<std::string>{"east", "west"}
                              : chance(2) ? std::vector<std::string>{"east"}
                                          : std::vector<std::string>{"west"};
        }
        if (id == "shop" && chance(3)) {
            web.constraints.resize(web.constraints.empty() ? 1 : 0, {.operand = "distinct_hosts"});
        }
        story_ += fmt::format(
            "run {} in {} ({} datacenters), release \"{}\", {} group constraints\n",
            id,
            job.datacenters[0],
            job.datacenters.size(),
            web.tasks[0].env.contains("RELEASE") ? web.tasks[0].env.at("RELEASE") : "",
            web.constraints.size()
        );
        cluster().run_job(std::move(job));
    }

    void crash_one(const std::string& id) {
        const std::vector<Uuid> live = cluster().live(id);
        if (!live.empty()) {
            const Uuid alloc = live[life_.rng.below(live.size())];
            story_ += fmt::format("crash {}\n", alloc);
            cluster().end_alloc(cluster().node_of(alloc), alloc, model::AllocClientStatus::Failed);
        }
    }

    /// Returns true if the current version has taken effect, with or without a deployment.
    static bool is_in_effect(const state::Snapshot& snapshot, const model::Job& job) {
        const model::Deployment* d = snapshot.latest_deployment("default", job.id);
        return d == nullptr || d->job_version != job.version ||
               d->status == model::DeploymentStatus::Successful;
    }

    void check_rules(const std::string& id) {
        const state::Snapshot snapshot = cluster().snapshot();
        const auto job = snapshot.job("default", id);
        const bool is_current = is_in_effect(snapshot, *job);
        std::set<Uuid> web_nodes;
        for (const Uuid& live : cluster().live(id)) {
            const state::AllocView alloc = *snapshot.alloc(live);
            if (!meets_rules(is_current ? *job : alloc.job(), *snapshot.node(alloc.node_id()))) {
                violate(id, fmt::format("broken rule: {} may not run on its node", live));
            }
            if (is_current && alloc.task_group() == "web" &&
                !job->task_groups[0].constraints.empty() &&
                !web_nodes.insert(alloc.node_id()).second) {
                violate(id, fmt::format("broken rule: {} is not on a distinct host", live));
            }
        }
    }

    void check_instances(const std::string& id) {
        const state::Snapshot snapshot = cluster().snapshot();
        const auto job = snapshot.job("default", id);
        std::map<std::string, std::int64_t> running;
        for (const Uuid& live : cluster().live(id)) {
            const state::AllocView alloc = *snapshot.alloc(live);
            running[alloc.task_group()] += alloc.canary() ? 0 : 1;
        }
        std::map<std::string, std::int64_t> wanted;
        if (id == "shop") {
            wanted["db"] = kShopInstances;
        }
        if (is_in_effect(snapshot, *job)) {
            wanted["web"] = id == "shop"
                                ? kShopInstances
                                : std::ranges::count_if(cluster().nodes(), [&](const auto& n) {
                                      return meets_rules(*job, n.second.node);
                                  });
        }
        for (const auto& [group, count] : wanted) {
            if (running[group] != count) {
                violate(
                    id,
                    fmt::format("missing instance: {} runs {} of {}", group, running[group], count)
                );
            }
            ++life_.outcome.successful;
        }
    }

    void check_nothing_is_left_to_do() {
        for (const char* id : kConvergingJobs) {
            const std::vector<Uuid> before = cluster().live(id);
            cluster().fail_over();
            admin_.evaluate(id);
            life_.step(minutes(1));
            if (cluster().live(id) != before) {
                violate(id, "not converged: an evaluation changed its allocations");
            }
        }
    }

    std::uint64_t seed_;
    Life life_;
    server::testing::Operator admin_;
    std::string story_;
};

}  // namespace

LifeOutcome run_convergence(std::uint64_t seed, const LifeFaults& faults) {
    return ConvergenceScenario(seed, faults).run();
}

}  // namespace nl::sim
