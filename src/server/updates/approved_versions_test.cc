// Only approved versions spread (docs/guides/updates.md), whatever happens during or after an
// update.

#include "server/testing/operator.h"
#include "state/commands/run.h"
#include "state/commands/settings.h"
#include "state/features.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gtest/gtest.h>

#include <set>
#include <string>

namespace nl::server {
namespace {

class ApprovedVersions : public ::testing::Test {
protected:
    void SetUp() override {
        cluster.lead();
        ASSERT_TRUE(
            cluster.command(state::commands::ClusterMetaSet{.feature_level = state::kFeatureLevel})
        );
        for (int n = 0; n < 3; ++n) {
            add_node();
        }
        cluster.fate = [this](const model::Allocation& alloc, const model::Job& version) {
            testing::FakeFate fate;
            if (alloc.task_group == "migrate") {
                fate.ends_after = seconds(1);
                fate.ends_with = model::AllocClientStatus::Complete;
            } else if (release_of(version) == crashing) {
                fate.ends_after = seconds(1);
            }
            return fate;
        };
        group().update = model::UpdateStrategy{
            .max_parallel = 1,
            .health_check = "task_states",
            .min_healthy_time = seconds(5),
            .healthy_deadline = minutes(1),
            .progress_deadline = minutes(10),
            .canary = 1
        };
        group().reschedule_policy = model::ReschedulePolicy{
            .delay = seconds(5), .delay_function = "constant", .unlimited = true
        };
    }

    void add_node() {
        const std::size_t n = cluster.nodes().size() + 1;
        cluster.add_node(
            sched::testing::make_node(Uuid::derived(Uuid{}, n), fmt::format("n{}", n), 8000, 8192)
        );
    }
    model::TaskGroup& group() { return job.task_groups[0]; }
    void make_system_job() {
        job.type = "system";
        group().count = 1;
        group().update->canary = 30;
        group().reschedule_policy.reset();
    }
    static std::string release_of(const model::Job& version) {
        return version.task_groups[0].tasks[0].env.at("RELEASE");
    }
    void run(const std::string& release, Duration wait = minutes(1)) {
        group().tasks[0].env["RELEASE"] = release;
        cluster.run_job(job);
        cluster.advance(wait);
    }
    /// The live allocations by release, for example "a a b(canary)".
    std::string running() {
        std::multiset<std::string> names;
        const state::Snapshot snapshot = cluster.snapshot();
        for (const Uuid& id : cluster.live("web")) {
            const state::AllocView alloc = *snapshot.alloc(id);
            names.insert(release_of(alloc.job()) + (alloc.canary() ? "(canary)" : ""));
        }
        return fmt::format("{}", fmt::join(names, " "));
    }
    std::string settled() {
        cluster.advance(minutes(2));
        return running();
    }
    Uuid alloc_of(const std::string& release) {
        const state::Snapshot snapshot = cluster.snapshot();
        for (const Uuid& id : cluster.live("web")) {
            if (release_of(snapshot.alloc(id)->job()) == release) {
                return id;
            }
        }
        ADD_FAILURE() << "release " << release << " does not run";
        return cluster.live("web").at(0);
    }
    Uuid node_of(const std::string& release) { return cluster.node_of(alloc_of(release)).node.id; }
    void end_one(const std::string& release, model::AllocClientStatus status) {
        const Uuid id = alloc_of(release);
        cluster.end_alloc(cluster.node_of(id), id, status);
    }
    /// Moves every allocation to a new node.
    void drain_all() {
        for (const auto& [id, node] : cluster.nodes()) {
            admin.drain(id, seconds(1));
        }
        cluster.advance(seconds(10));
        admin.collect_garbage();
        add_node();
    }
    model::Deployment latest() { return *cluster.snapshot().latest_deployment("default", "web"); }
    /// Release "b" crashes until its deployment has failed, and is then repaired and started again.
    void fail_and_repair() {
        group().update->progress_deadline = seconds(61);
        run("a");
        crashing = "b";
        run("b", minutes(2));
        ASSERT_EQ(latest().status, model::DeploymentStatus::Failed);
        crashing.clear();
        admin.force_reschedule("web");
    }
    void add_migration_step() {
        model::TaskGroup step = sched::testing::make_job("web", "batch", 1).task_groups[0];
        step.name = "migrate";
        step.type = "batch";
        group().after.push_back({.name = "migrate"});
        job.task_groups.push_back(std::move(step));
    }
    void cancel_run() {
        const state::Snapshot snapshot = cluster.snapshot();
        const model::Run* row = snapshot.run_of_version(*snapshot.job("default", "web"));
        ASSERT_TRUE(cluster.command(state::commands::RunControl{.run = row->id, .cancel = 1}));
    }

    testing::Cluster cluster;
    testing::Operator admin{cluster};
    model::Job job = sched::testing::make_job("web", "service", 2);
    std::string crashing;
};

TEST_F(ApprovedVersions, AHigherCountAddsInstancesOfTheApprovedVersion) {
    run("a");
    group().count = 4;
    run("b");
    EXPECT_EQ(running(), "a a a a b(canary)");
    ASSERT_TRUE(admin.promote("web"));
    EXPECT_EQ(settled(), "b b b b");
    EXPECT_EQ(latest().status, model::DeploymentStatus::Successful);
}

TEST_F(ApprovedVersions, ALowerCountWaitsForPromotion) {
    group().count = 4;
    run("a");
    group().count = 2;
    run("b");
    EXPECT_EQ(running(), "a a a a b(canary)");
    ASSERT_TRUE(admin.fail_deployment("web"));
    EXPECT_EQ(settled(), "a a a a");
    admin.scale("web", 3);
    EXPECT_EQ(settled(), "a a a");
    run("c");
    EXPECT_EQ(running(), "a a a c(canary)");
    ASSERT_TRUE(admin.promote("web"));
    EXPECT_EQ(settled(), "c c");
}

TEST_F(ApprovedVersions, AFailedCanaryStaysFailedAfterGarbageCollection) {
    run("a");
    run("b");
    ASSERT_TRUE(admin.fail_deployment("web"));
    cluster.advance(hours(26));
    admin.collect_garbage();
    admin.evaluate("web");
    EXPECT_EQ(settled(), "a a");
    drain_all();
    EXPECT_EQ(settled(), "a a");
    const Uuid failed = latest().id;
    run("c");
    ASSERT_TRUE(admin.promote("web"));
    EXPECT_EQ(settled(), "c c");
    admin.collect_garbage();
    EXPECT_EQ(cluster.snapshot().deployment(failed), nullptr);
}

TEST_F(ApprovedVersions, AFailedRollingUpdateDoesNotSpread) {
    group().update->canary = 0;
    run("a");
    run("b", seconds(1));
    ASSERT_TRUE(admin.fail_deployment("web"));
    EXPECT_EQ(settled(), "a b");
    end_one("a", model::AllocClientStatus::Failed);
    EXPECT_EQ(settled(), "a b");
    admin.scale("web", 3);
    EXPECT_EQ(settled(), "a a b");
    admin.scale("web", 0);
    EXPECT_EQ(settled(), "");
    admin.collect_garbage();
    admin.scale("web", 2);
    EXPECT_EQ(settled(), "a a");
    // Registering the job, unlike scaling it, is a request to try again.
    group().count = 1;
    run("b");
    EXPECT_EQ(running(), "b");
}

TEST_F(ApprovedVersions, AnInstanceWithDataIsNotDowngraded) {
    group().update->canary = 0;
    group().ephemeral_disk->sticky = true;
    group().ephemeral_disk->migrate = true;
    run("a");
    run("b", seconds(1));
    ASSERT_TRUE(admin.fail_deployment("web"));
    admin.scale("web", 3);
    EXPECT_EQ(settled(), "a a b");
    admin.drain(node_of("b"), seconds(1));
    EXPECT_EQ(settled(), "a a b");
}

TEST_F(ApprovedVersions, LosingEveryInstanceIsNoPromotion) {
    run("a");
    run("b");
    for (auto& [id, node] : cluster.nodes()) {
        cluster.crash(node);
    }
    EXPECT_EQ(settled(), "");
    admin.collect_garbage();
    add_node();
    EXPECT_EQ(settled(), "a a b(canary)");
    ASSERT_TRUE(admin.promote("web"));
    EXPECT_EQ(settled(), "b b");
}

TEST_F(ApprovedVersions, TheApprovedVersionOutlivesTheLimitOnStoredVersions) {
    run("a");
    for (std::size_t n = 0; n < 2 * state::commands::kKeptJobVersions; ++n) {
        run(fmt::format("b{}", n));
    }
    run("c");
    drain_all();
    EXPECT_EQ(settled(), "a a c(canary)");
}

TEST_F(ApprovedVersions, StoppingAndStartingIsNoPromotion) {
    run("a");
    run("b");
    admin.stop("web");
    EXPECT_EQ(settled(), "");
    run("b");
    EXPECT_EQ(running(), "a a b(canary)");
    admin.stop("web");
    EXPECT_EQ(settled(), "");
    run("c");
    EXPECT_EQ(running(), "c c");
}

TEST_F(ApprovedVersions, ARollbackNeedsNoPromotion) {
    group().update->auto_revert = true;
    run("a");
    run("b");
    ASSERT_TRUE(admin.promote("web"));
    ASSERT_TRUE(admin.fail_deployment("web"));
    EXPECT_EQ(settled(), "a a");
    run("c");
    ASSERT_TRUE(admin.promote("web"));
    EXPECT_EQ(settled(), "c c");
    run("a");
    EXPECT_EQ(running(), "a a");
    // The version that failed is not stable, so going back to it is a new release.
    run("b");
    EXPECT_EQ(running(), "a a b(canary)");
}

TEST_F(ApprovedVersions, ARollbackStartsBesideTheServingVersion) {
    group().count = 1;
    run("a");
    run("b");
    ASSERT_TRUE(admin.promote("web"));
    ASSERT_EQ(settled(), "b");
    crashing = "a";
    run("a", minutes(15));
    EXPECT_EQ(latest().status, model::DeploymentStatus::Failed);
    EXPECT_EQ(running(), "b");
    crashing = "";
    group().count = 2;
    run("a", seconds(1));
    EXPECT_EQ(running(), "a(canary) b b");
    EXPECT_EQ(settled(), "a a");
}

TEST_F(ApprovedVersions, ARollbackWithAStickyDiskHasNoCanaries) {
    group().count = 1;
    group().ephemeral_disk->sticky = true;
    run("a");
    run("b");
    ASSERT_TRUE(admin.promote("web"));
    ASSERT_EQ(settled(), "b");
    run("a", seconds(1));
    EXPECT_EQ(running(), "a");
}

TEST_F(ApprovedVersions, AnUnchangedGroupIsRescheduledAfterAFailedDeployment) {
    group().count = 1;
    job.task_groups.push_back(group());
    job.task_groups[1].name = "db";
    run("a");
    run("b");
    ASSERT_TRUE(admin.fail_deployment("web"));
    ASSERT_EQ(settled(), "a b");
    // The group "db" was updated in place, so it runs the job version of release "b".
    end_one("b", model::AllocClientStatus::Failed);
    EXPECT_EQ(settled(), "a a");
}

TEST_F(ApprovedVersions, TheApprovedVersionIsPlacedByItsOwnRules) {
    job.constraints = {{.operand = "distinct_hosts"}};
    run("a");
    job.constraints.clear();
    job.datacenters = {"mistyped"};
    run("b");
    end_one("a", model::AllocClientStatus::Failed);
    EXPECT_EQ(settled(), "a a");
    const std::vector<Uuid> live = cluster.live("web");
    EXPECT_NE(cluster.node_of(live.at(0)).node.id, cluster.node_of(live.at(1)).node.id);
}

TEST_F(ApprovedVersions, RegisteringASystemJobAgainRetriesAFailedAllocationOnce) {
    make_system_job();
    run("a");
    end_one("a", model::AllocClientStatus::Failed);
    EXPECT_EQ(settled(), "a a");
    crashing = "a";
    run("a");
    EXPECT_EQ(running(), "a a");
    EXPECT_EQ(cluster.snapshot().allocs().count(), 4U);
    crashing = "";
    run("a");
    EXPECT_EQ(running(), "a a a");
}

TEST_F(ApprovedVersions, ASystemJobSurvivesADriverThatIsBrieflyUnhealthy) {
    make_system_job();
    run("a");
    const std::vector<Uuid> before = cluster.live("web");
    testing::FakeNode& node = cluster.nodes().begin()->second;
    for (const bool is_healthy : {false, true}) {
        node.node.drivers.at("raw_exec").healthy = is_healthy;
        cluster.wake(node);
        cluster.advance(seconds(5));
        EXPECT_EQ(cluster.live("web"), before);
    }
}

TEST_F(ApprovedVersions, CancellingARunLeavesTheServingVersion) {
    add_migration_step();
    run("a");
    run("b");
    ASSERT_EQ(running(), "a a b(canary)");
    cancel_run();
    EXPECT_EQ(settled(), "a a");
    EXPECT_EQ(latest().status_description, "Failed because its run was cancelled");
    admin.drain(node_of("a"), seconds(1));
    EXPECT_EQ(settled(), "a a");
}

TEST_F(ApprovedVersions, CancellingARunRevertsWhatItReplaced) {
    group().update->canary = 0;
    group().update->auto_revert = true;
    add_migration_step();
    run("a");
    run("b", seconds(3));
    ASSERT_EQ(running(), "a b");
    cancel_run();
    EXPECT_EQ(settled(), "a a");
}

TEST_F(ApprovedVersions, SystemJobsGiveVacantNodesTheApprovedVersion) {
    make_system_job();
    run("a");
    run("b");
    ASSERT_EQ(running(), "a a b(canary)");
    end_one("a", model::AllocClientStatus::Failed);
    add_node();
    EXPECT_EQ(settled(), "a a a b(canary)");
    ASSERT_TRUE(admin.fail_deployment("web"));
    EXPECT_EQ(settled(), "a a a a");
    admin.collect_garbage();
    add_node();
    EXPECT_EQ(settled(), "a a a a a");
}

TEST_F(ApprovedVersions, ASystemJobsCrashingBaselineIsNotReplacedForever) {
    make_system_job();
    run("a");
    run("b");
    crashing = "a";
    add_node();
    EXPECT_EQ(settled(), "a a b(canary)");
    EXPECT_EQ(cluster.snapshot().allocs().count(), 5U);
}

TEST_F(ApprovedVersions, ASystemJobsDrainedCanaryIsReplaced) {
    make_system_job();
    run("a");
    run("b");
    admin.drain(node_of("b"), minutes(1));
    EXPECT_EQ(settled(), "a b(canary)");
    ASSERT_TRUE(admin.promote("web"));
    EXPECT_EQ(settled(), "b b");
}

TEST_F(ApprovedVersions, ASystemJobWithFewerNodesThanCanariesCanBePromoted) {
    make_system_job();
    group().update->canary = 100;
    group().update->max_parallel = 3;
    run("a");
    run("b");
    admin.drain(node_of("b"), minutes(1));
    EXPECT_EQ(settled(), "b(canary) b(canary)");
    ASSERT_TRUE(admin.promote("web"));
    EXPECT_EQ(settled(), "b b");
    EXPECT_EQ(latest().status, model::DeploymentStatus::Successful);
}

TEST_F(ApprovedVersions, ASystemJobsCanariesDoNotAccumulate) {
    make_system_job();
    run("a");
    run("b");
    job.priority = 60;
    run("b");
    EXPECT_EQ(running(), "a a b(canary)");
    run("c");
    EXPECT_EQ(running(), "a a c(canary)");
}

TEST_F(ApprovedVersions, ASystemJobsNewConstraintsWaitForPromotion) {
    make_system_job();
    run("a");
    job.constraints.push_back({"${node.unique.name}", "n1", "!="});
    run("b");
    EXPECT_EQ(running(), "a a b(canary)");
    ASSERT_TRUE(admin.promote("web"));
    EXPECT_EQ(settled(), "b b");
}

TEST_F(ApprovedVersions, AFailedVersionIsApprovedOnceAllItsInstancesAreHealthy) {
    group().update->canary = 0;
    group().update->max_parallel = 2;
    fail_and_repair();
    cluster.fail_over();
    EXPECT_EQ(settled(), "b b");
    EXPECT_EQ(latest().status, model::DeploymentStatus::Successful);
    EXPECT_TRUE(cluster.snapshot().job("default", "web")->stable);
    EXPECT_EQ(cluster.snapshot().alloc(alloc_of("b"))->healthy(), true);
    end_one("b", model::AllocClientStatus::Failed);
    EXPECT_EQ(settled(), "b b");
    drain_all();
    EXPECT_EQ(settled(), "b b");
}

TEST_F(ApprovedVersions, AFailedVersionIsApprovedIfItsOtherInstanceWasHealthyAllAlong) {
    group().update->canary = 0;
    group().update->progress_deadline = seconds(61);
    run("a");
    run("b", seconds(1));
    crashing = "b";
    EXPECT_EQ(settled(), "b");
    ASSERT_EQ(latest().status, model::DeploymentStatus::Failed);
    crashing.clear();
    admin.force_reschedule("web");
    EXPECT_EQ(settled(), "b b");
    EXPECT_EQ(latest().status, model::DeploymentStatus::Successful);
}

TEST_F(ApprovedVersions, ASystemJobsFailedVersionIsApprovedToo) {
    make_system_job();
    group().update->canary = 0;
    group().update->max_parallel = 3;
    fail_and_repair();
    EXPECT_EQ(settled(), "b b b");
    add_node();
    EXPECT_EQ(settled(), "b b b b");
}

TEST_F(ApprovedVersions, AFailedVersionThatOnlySomeInstancesRunIsNotApproved) {
    group().update->canary = 0;
    fail_and_repair();
    EXPECT_EQ(settled(), "a b");
    EXPECT_EQ(latest().status, model::DeploymentStatus::Failed);
}

TEST_F(ApprovedVersions, AFailedCanaryIsNotApproved) {
    group().update->canary = 2;
    fail_and_repair();
    EXPECT_EQ(settled(), "a a");
    EXPECT_EQ(latest().status, model::DeploymentStatus::Failed);
}

TEST_F(ApprovedVersions, ACancelledVersionIsNotApprovedAlthoughAllInstancesAreHealthy) {
    group().update->canary = 0;
    group().update->max_parallel = 2;
    run("a");
    run("b", seconds(1));
    ASSERT_TRUE(admin.fail_deployment("web"));
    EXPECT_EQ(settled(), "b b");
    drain_all();
    EXPECT_EQ(settled(), "a a");
}

}  // namespace
}  // namespace nl::server
