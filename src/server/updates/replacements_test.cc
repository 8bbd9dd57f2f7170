// Planned replacements that start the successor first, and changes of checks that spread in steps.
#include "server/updates/replacements.h"

#include "model/allocation/instance_data.h"
#include "server/testing/operator.h"
#include "server/updates/restarts.h"
#include "server/verdicts/verdicts.h"
#include "state/commands/settings.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

namespace nl::server {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class PlannedChanges : public ::testing::Test {
protected:
    void SetUp() override {
        cluster.lead();
        for (std::uint64_t n = 1; n <= 3; ++n) {
            cluster.add_node(
                sched::testing::make_node(Uuid::derived(Uuid{}, n), std::to_string(n), 8000, 8192)
            );
        }
        cluster.fate = [this](const auto&, const auto&) { return fate; };
        group().update = model::UpdateStrategy{
            .max_parallel = 1,
            .health_check = "checks",
            .min_healthy_time = seconds(10),
            .healthy_deadline = minutes(1),
            .canary = 1
        };
        group().migrate = model::MigrateStrategy{
            .max_parallel = 1, .min_healthy_time = seconds(10), .healthy_deadline = minutes(1)
        };
        model::Service& service = group().services.emplace_back();
        service.name = "web";
        service.checks.emplace_back().name = "up";
    }
    model::TaskGroup& group() { return job.task_groups[0]; }
    Uuid run_first() {
        cluster.run_job(job);
        cluster.advance(minutes(1));
        return cluster.live("web").at(0);
    }
    Uuid restart() {
        const state::Snapshot snapshot = cluster.snapshot();
        const model::Evaluation eval = restart_evaluation(
            snapshot, *snapshot.job("default", "web"), Uuid::derived(Uuid{}, 99), cluster.wall
        );
        EXPECT_TRUE(cluster.command(state::commands::EvalUpsert{{eval}}));
        return eval.id;
    }
    std::ptrdiff_t live_with_version(std::uint64_t version) {
        return std::ranges::count_if(cluster.live("web"), [&](const Uuid& id) {
            return cluster.snapshot().alloc(id)->job().version == version;
        });
    }
    void change_check() {
        group().services[0].checks[0].path = "/new";
        cluster.run_job(job);
    }

    testing::Cluster cluster;
    testing::Operator admin{cluster};
    testing::FakeFate fate;
    model::Job job = sched::testing::make_job("web", "service", 1);
};

TEST_F(PlannedChanges, ADrainStopsTheOldAllocationWhenItsSuccessorIsHealthy) {
    const Uuid first = run_first();
    admin.drain(cluster.node_of(first).node.id, hours(1));
    cluster.advance(seconds(5));
    cluster.fail_over();
    EXPECT_EQ(cluster.live("web").size(), 2U);
    cluster.advance(seconds(10));
    const Uuid second = cluster.snapshot().alloc(first)->details().next_allocation;
    EXPECT_THAT(cluster.live("web"), ElementsAre(second));
    EXPECT_FALSE(cluster.snapshot().node(cluster.node_of(first).node.id)->drain_strategy);
}

TEST_F(PlannedChanges, ADrainKeepsTheOldAllocationUntilItsDeadlineIfSuccessorsFail) {
    const Uuid first = run_first();
    fate.ends_after = seconds(1);
    admin.drain(cluster.node_of(first).node.id, minutes(5));
    cluster.advance(minutes(4));
    EXPECT_FALSE(cluster.snapshot().alloc(first)->terminal());
    const state::Snapshot snapshot = cluster.snapshot();
    EXPECT_THAT(
        std::ranges::distance(snapshot.allocs()),
        ::testing::AllOf(::testing::Gt(3), ::testing::Lt(12))
    );
    cluster.advance(minutes(2));
    EXPECT_TRUE(cluster.snapshot().alloc(first)->terminal());
}

TEST_F(PlannedChanges, ARestartFailsWithASuccessorThatIsNeverHealthy) {
    const Uuid first = run_first();
    fate.healthy = false;
    const Uuid eval = restart();
    cluster.advance(minutes(2));
    EXPECT_THAT(cluster.live("web"), ElementsAre(first));
    const state::Snapshot snapshot = cluster.snapshot();
    EXPECT_EQ(snapshot.eval(eval)->status, model::EvalStatus::Failed);
    EXPECT_THAT(snapshot.eval(eval)->status_description, HasSubstr("not healthy within 1m10s"));
    const auto verdict = job_verdict(snapshot, *snapshot.job("default", "web"), cluster.wall);
    EXPECT_EQ(verdict.cause, "successor-failed");
    EXPECT_THAT(verdict.help, HasSubstr("job restart -rolling web"));
}

TEST_F(PlannedChanges, WithoutRoomForBothTheOldAllocationStopsFirst) {
    group().count = 3;
    group().tasks[0].resources->cpu = 5000;
    run_first();
    const Uuid eval = restart();
    cluster.advance(minutes(2));
    EXPECT_EQ(cluster.snapshot().eval(eval)->status, model::EvalStatus::Complete);
}

TEST_F(PlannedChanges, SingleWriterDataStopsTheOldAllocationFirst) {
    EXPECT_TRUE(model::starts_successor_first(job, group()));
    group().ephemeral_disk->sticky = true;
    EXPECT_FALSE(model::starts_successor_first(job, group()));
}

TEST_F(PlannedChanges, ACanaryThatIsAboutToStopCannotBePromoted) {
    const Uuid first = run_first();
    group().tasks[0].env["RELEASE"] = "2";
    cluster.run_job(job);
    cluster.advance(seconds(30));
    const state::Snapshot snapshot = cluster.snapshot();
    const model::Deployment& deployment = *snapshot.latest_deployment("default", "web");
    const Uuid canary = deployment.task_groups.begin()->second.placed_canaries.at(0);
    state::commands::AllocDesiredTransition request;
    request.items.push_back(
        planned_replacement(*snapshot.alloc(canary), model::ReplacementOwner::Template)
    );
    ASSERT_TRUE(cluster.command(request));
    state::commands::DeploymentPromote promotion;
    promotion.deployment_id = deployment.id;
    EXPECT_FALSE(cluster.command(promotion));
    admin.force_reschedule("web");
    cluster.advance(seconds(30));
    EXPECT_TRUE(cluster.snapshot().alloc(canary)->terminal());
    EXPECT_FALSE(cluster.snapshot().alloc(first)->terminal());
    EXPECT_TRUE(cluster.command(promotion));
}

TEST_F(PlannedChanges, AnInstanceThatWaitsForANodeIsPlacedAfterTheFirstDeploymentHasFailed) {
    group().update->progress_deadline = minutes(2);
    group().count = 4;
    group().tasks[0].resources->cpu = 5000;
    run_first();
    cluster.advance(minutes(10));
    ASSERT_EQ(
        cluster.snapshot().latest_deployment("default", "web")->status,
        model::DeploymentStatus::Failed
    );
    cluster.add_node(sched::testing::make_node(Uuid::derived(Uuid{}, 4), "4", 8000, 8192));
    cluster.advance(minutes(5));
    EXPECT_EQ(cluster.live("web").size(), 4U);
}

TEST_F(PlannedChanges, ARestartOfAJobThatWaitsForANodeLeavesItWaiting) {
    group().tasks[0].resources->cpu = 9000;
    cluster.run_job(job);
    const Uuid eval = restart();
    cluster.advance(seconds(30));
    ASSERT_EQ(cluster.snapshot().eval(eval)->status, model::EvalStatus::Complete);
    cluster.add_node(sched::testing::make_node(Uuid::derived(Uuid{}, 4), "4", 16'000, 8192));
    cluster.advance(seconds(30));
    EXPECT_EQ(cluster.live("web").size(), 1U);
}

TEST_F(PlannedChanges, AJobIsNotScheduledWhileThePlanOfACanceledEvaluationIsInTheLog) {
    cluster.log_delay = [] { return seconds(1); };
    cluster.run_job(job);
    model::Evaluation canceled = *cluster.snapshot().evals().begin();
    canceled.status = model::EvalStatus::Canceled;
    ASSERT_TRUE(cluster.command(state::commands::EvalUpsert{{canceled}}));
    admin.force_reschedule("web");
    cluster.advance(minutes(1));
    const state::Snapshot snapshot = cluster.snapshot();
    EXPECT_EQ(std::ranges::distance(snapshot.allocs()), 1);
}

TEST_F(PlannedChanges, AStoppedJobTakesTheSuccessorWithIt) {
    run_first();
    restart();
    cluster.advance(seconds(2));
    ASSERT_EQ(cluster.live("web").size(), 2U);
    admin.scale("web", 0);
    EXPECT_TRUE(cluster.live("web").empty());
}

TEST_F(PlannedChanges, AChangedCheckIsTriedOnACanaryAndThenAppliedInPlace) {
    group().count = 3;
    run_first();
    change_check();
    cluster.advance(minutes(1));
    EXPECT_EQ(live_with_version(0), 3);
    ASSERT_TRUE(admin.promote("web"));
    EXPECT_EQ(live_with_version(0), 1);
    cluster.advance(minutes(1));
    EXPECT_EQ(live_with_version(1), 3);
    const state::Snapshot snapshot = cluster.snapshot();
    EXPECT_EQ(std::ranges::distance(snapshot.allocs()), 4) << "only the canary is new";
    EXPECT_TRUE(snapshot.job("default", "web")->stable);
}

TEST_F(PlannedChanges, AnInstanceKeepsItsRescheduleDelayWhileAChangedCheckIsOnTrial) {
    group().reschedule_policy = model::ReschedulePolicy{
        .delay = minutes(1), .delay_function = "constant", .unlimited = true
    };
    const Uuid first = run_first();
    change_check();
    cluster.advance(seconds(30));
    fate.ends_after = seconds(1);
    cluster.end_alloc(cluster.node_of(first), first, model::AllocClientStatus::Failed);
    cluster.advance(seconds(90));
    const state::Snapshot snapshot = cluster.snapshot();
    EXPECT_EQ(std::ranges::distance(snapshot.allocs()), 3);
}

TEST_F(PlannedChanges, AChangedCheckDoesNotCostASingleWriterItsDisk) {
    group().ephemeral_disk->sticky = true;
    const Uuid first = run_first();
    change_check();
    cluster.advance(minutes(1));
    EXPECT_THAT(cluster.live("web"), ElementsAre(first));
    EXPECT_EQ(live_with_version(1), 1);
}

TEST_F(PlannedChanges, AChangedCheckReachesTheNodesOfASystemJobInSteps) {
    job.type = "system";
    group().update->canary = 0;
    run_first();
    const std::vector<Uuid> before = cluster.live("web");
    change_check();
    EXPECT_EQ(live_with_version(1), 1);
    cluster.advance(minutes(1));
    EXPECT_EQ(live_with_version(1), 3);
    EXPECT_EQ(cluster.live("web"), before);
    EXPECT_TRUE(cluster.snapshot().job("default", "web")->stable);
}

}  // namespace
}  // namespace nl::server
