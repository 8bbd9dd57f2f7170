// Deployments as Nomad's documentation of the update block promises them: who may be promoted, by
// whom, where a failed one goes back to, and whose deadline counts.

#include "server/nodes/node_evals.h"
#include "server/testing/cluster.h"
#include "state/commands/deployment.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <map>
#include <set>
#include <string>

namespace nl::server {
namespace {

using model::DeploymentStatus;
using testing::FakeFate;

class Deploying : public ::testing::Test {
protected:
    void SetUp() override {
        cluster.lead();
        for (std::uint64_t n = 1; n <= 3; ++n) {
            cluster.add_node(sched::testing::make_node(
                Uuid::derived(Uuid{}, n), fmt::format("n{}", n), 4000, 8192
            ));
        }
        cluster.fate = [](const model::Allocation& alloc, const model::Job& job) {
            FakeFate fate;
            for (const model::TaskGroup& group : job.task_groups) {
                if (group.name == alloc.task_group) {
                    fate.healthy = !group.tasks[0].env.contains("SICK");
                }
            }
            return fate;
        };
    }

    /// Groups "a", "b" ... with a count of 2 each.
    static model::Job shop(std::size_t groups) {
        model::Job job = sched::testing::make_job("shop", "service", 2);
        model::TaskGroup& first = job.task_groups[0];
        first.update = model::UpdateStrategy{
            .max_parallel = 1,
            .health_check = "checks",
            .min_healthy_time = seconds(5),
            .healthy_deadline = minutes(1),
            .progress_deadline = minutes(10),
        };
        // With a check the servers leave the judgement to the nodes.
        model::Service service;
        service.name = "shop";
        service.checks.push_back(model::ServiceCheck{.name = "alive", .type = "tcp"});
        first.services.push_back(std::move(service));
        first.reschedule_policy = model::ReschedulePolicy{
            .delay = seconds(5), .delay_function = "constant", .unlimited = true
        };
        first.name = "a";
        for (std::size_t i = 1; i < groups; ++i) {
            model::TaskGroup next = job.task_groups[0];
            next.name = std::string(1, static_cast<char>('a' + i));
            job.task_groups.push_back(std::move(next));
        }
        return job;
    }
    static void set_env(model::Job& job, const std::string& key, const std::string& value) {
        for (model::TaskGroup& group : job.task_groups) {
            group.tasks[0].env[key] = value;
        }
    }
    model::Deployment latest() { return *cluster.snapshot().latest_deployment("default", "shop"); }
    std::string promote() {
        Rng rng(1);
        state::commands::DeploymentPromote command;
        command.deployment_id = latest().id;
        command.eval = job_evaluation(
            *cluster.snapshot().job("default", "shop"), "deployment-watcher", cluster.wall, rng
        );
        const Result<void> result = cluster.command(command);
        return result ? "" : result.error().message;
    }

    testing::Cluster cluster;
};

TEST_F(Deploying, CanariesThatAreNotHealthyCannotBePromoted) {
    model::Job job = shop(1);
    job.task_groups[0].update->canary = 1;
    cluster.run_job(job);
    cluster.advance(minutes(1));
    ASSERT_EQ(latest().status, DeploymentStatus::Successful);
    set_env(job, "VERSION", "1");
    cluster.run_job(job);
    EXPECT_EQ(promote(), "Task group \"a\" has 0/1 healthy allocations");
    cluster.advance(seconds(10));
    EXPECT_EQ(promote(), "");
    EXPECT_EQ(promote(), "no canaries to promote");
    cluster.advance(minutes(1));
    EXPECT_EQ(latest().status, DeploymentStatus::Successful);
}

TEST_F(Deploying, IsPromotedByItselfOnlyIfEveryGroupAsksForIt) {
    model::Job job = shop(2);
    for (model::TaskGroup& group : job.task_groups) {
        group.update->canary = 1;
    }
    job.task_groups[0].update->auto_promote = true;
    cluster.run_job(job);
    cluster.advance(minutes(1));
    set_env(job, "VERSION", "1");
    cluster.run_job(job);
    cluster.advance(hours(1));
    EXPECT_EQ(latest().status_description, "Deployment is running but requires manual promotion");
    EXPECT_FALSE(latest().task_groups.at("a").promoted);
    job.task_groups[1].update->auto_promote = true;
    set_env(job, "VERSION", "2");
    cluster.run_job(job);
    EXPECT_EQ(latest().status_description, "Deployment is running pending automatic promotion");
    cluster.advance(minutes(2));
    EXPECT_EQ(latest().status, DeploymentStatus::Successful);
}

TEST_F(Deploying, GoesBackToTheLastStableVersionWhateverCameBetween) {
    model::Job job = shop(1);
    job.task_groups[0].update->progress_deadline = {};
    cluster.run_job(job);
    cluster.advance(minutes(1));
    set_env(job, "VERSION", "1");
    cluster.run_job(job);
    cluster.advance(minutes(1));
    ASSERT_EQ(latest().status, DeploymentStatus::Successful);
    set_env(job, "SICK", "1");
    cluster.run_job(job);
    cluster.advance(minutes(2));
    EXPECT_EQ(latest().status_description, "Failed due to unhealthy allocations");
    set_env(job, "SICK", "2");
    job.task_groups[0].update->auto_revert = true;
    cluster.run_job(job);
    const Uuid third = latest().id;
    cluster.advance(minutes(2));
    const auto snapshot = cluster.snapshot();
    EXPECT_EQ(
        snapshot.deployment(third)->status_description,
        "Failed due to unhealthy allocations - rolling back to job version 1"
    );
    const auto current = snapshot.job("default", "shop");
    EXPECT_EQ(current->version, 4U);
    EXPECT_TRUE(current->stable);
    EXPECT_EQ(current->task_groups[0].tasks[0].env.at("VERSION"), "1");
    EXPECT_FALSE(current->task_groups[0].tasks[0].env.contains("SICK"));
}

TEST_F(Deploying, EachGroupHasItsOwnDeadline) {
    model::Job job = shop(2);
    cluster.run_job(job);
    cluster.advance(minutes(1));
    ASSERT_EQ(latest().status, DeploymentStatus::Successful);
    set_env(job, "VERSION", "1");
    job.task_groups[0].update->progress_deadline = minutes(4);
    job.task_groups[0].tasks[0].env["SICK"] = "1";
    job.task_groups[1].update->progress_deadline = hours(2);
    cluster.run_job(job);
    // That the other group is done does not help the one that is stuck.
    cluster.advance(minutes(3));
    EXPECT_EQ(latest().status, DeploymentStatus::Running);
    EXPECT_EQ(latest().task_groups.at("b").healthy_allocs, 2);
    cluster.advance(minutes(2));
    EXPECT_EQ(latest().status_description, "Failed due to progress deadline");
}

TEST_F(Deploying, EndsIfAHealthyAllocationFailsAndItsReplacementsDoToo) {
    model::Job job = shop(2);
    job.task_groups[1].update->min_healthy_time = seconds(50);
    cluster.run_job(job);
    cluster.advance(seconds(20));
    ASSERT_EQ(latest().task_groups.at("a").healthy_allocs, 2);
    cluster.fate = [](const model::Allocation&, const model::Job&) {
        return FakeFate{.ends_after = seconds(1)};
    };
    for (const Uuid& id : cluster.live("shop")) {
        if (cluster.snapshot().alloc(id)->name() == "shop.a[0]") {
            cluster.end_alloc(cluster.node_of(id), id, model::AllocClientStatus::Failed);
        }
    }
    cluster.advance(minutes(12));
    EXPECT_EQ(latest().status, DeploymentStatus::Failed);
}

// A thousand small jobs would be a thousand entries of the log.
TEST_F(Deploying, ThoseThatAreHealthyTogetherWakeTheSchedulerWithOneCommand) {
    constexpr std::size_t kJobs = 6;
    for (std::size_t i = 0; i < kJobs; ++i) {
        model::Job job = shop(1);
        job.id = fmt::format("shop-{}", i);
        cluster.run_job(job);
    }
    cluster.advance(minutes(1));
    const state::Snapshot snapshot = cluster.snapshot();
    std::set<Index> commands;
    std::size_t evals = 0;
    for (const model::Evaluation& eval : snapshot.evals()) {
        if (eval.triggered_by == "deployment-watcher") {
            commands.insert(eval.create_index);
            ++evals;
        }
    }
    EXPECT_GE(evals, kJobs);
    EXPECT_LE(commands.size(), evals / 2);
    for (const model::Deployment& d : snapshot.deployments()) {
        EXPECT_EQ(d.status, DeploymentStatus::Successful);
    }
}

}  // namespace
}  // namespace nl::server
