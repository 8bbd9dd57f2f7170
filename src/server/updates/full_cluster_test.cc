// What operators' commands do when no node has room for a successor.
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
using ::testing::IsEmpty;

/// A node has room for one instance.
class FullCluster : public ::testing::Test {
protected:
    void SetUp() override {
        cluster.lead();
        cluster.fate = [this](const auto&, const auto&) { return fate; };
        group().tasks[0].resources->cpu = 5000;
        group().update = model::UpdateStrategy{
            .max_parallel = 1,
            .health_check = "checks",
            .min_healthy_time = seconds(10),
            .healthy_deadline = minutes(1)
        };
        group().migrate = model::MigrateStrategy{
            .max_parallel = 1, .min_healthy_time = seconds(10), .healthy_deadline = minutes(1)
        };
        group().reschedule_policy = model::ReschedulePolicy{
            .delay = seconds(30), .delay_function = "constant", .unlimited = true
        };
    }
    model::TaskGroup& group() { return job.task_groups[0]; }
    Uuid add_node(std::int64_t cpu = 8000) {
        const std::uint64_t n = cluster.nodes().size() + 1;
        const Uuid id = Uuid::derived(Uuid{}, n);
        cluster.add_node(sched::testing::make_node(id, "n" + std::to_string(n), cpu, 8192));
        return id;
    }
    std::vector<Uuid> deploy() {
        cluster.run_job(job);
        cluster.advance(minutes(1));
        return cluster.live("web");
    }
    void deploy_release(const std::string& release) {
        group().tasks[0].env["RELEASE"] = release;
        deploy();
    }
    void fill_node() {
        model::Job filler = sched::testing::make_job("filler", "service", 1);
        filler.task_groups[0].tasks[0].resources->cpu = 5000;
        cluster.run_job(filler);
    }
    void stop_alloc(const Uuid& id, model::DesiredTransition transition) {
        ASSERT_TRUE(cluster.command(state::commands::AllocDesiredTransition{{{id, transition}}}));
        admin.evaluate("web");
    }
    Uuid restart() {
        const model::Evaluation eval = restart_evaluation(
            cluster.snapshot(),
            *cluster.snapshot().job("default", "web"),
            Uuid::derived(Uuid{}, 99),
            cluster.wall
        );
        EXPECT_TRUE(cluster.command(state::commands::EvalUpsert{{eval}}));
        return eval.id;
    }
    model::Deployment deployment() {
        return *cluster.snapshot().latest_deployment("default", "web");
    }
    model::Node node(const Uuid& id) { return *cluster.snapshot().node(id); }

    testing::Cluster cluster;
    testing::Operator admin{cluster};
    testing::FakeFate fate;
    model::Job job = sched::testing::make_job("web", "service", 1);
};

TEST_F(FullCluster, AllocStopStopsAtOnce) {
    const Uuid only = add_node();
    const Uuid first = deploy().at(0);
    ASSERT_TRUE(cluster.command(state::commands::NodeEligibilityUpdate{
        .node_id = only, .eligibility = model::NodeEligibility::Ineligible
    }));
    stop_alloc(first, {.migrate = true, .reschedule = false});
    EXPECT_THAT(cluster.live("web"), IsEmpty());
    add_node();
    cluster.advance(seconds(5));
    EXPECT_EQ(cluster.live("web").size(), 1U);
}

TEST_F(FullCluster, ADrainStopsWhatNoOtherNodeCouldRun) {
    const Uuid drained = add_node();
    add_node(1000);
    deploy();
    admin.drain(drained, hours(1));
    cluster.advance(seconds(5));
    EXPECT_THAT(cluster.live("web"), IsEmpty());
    EXPECT_FALSE(node(drained).drain_strategy);
}

TEST_F(FullCluster, ADrainWaitsForANodeThatIsStillIneligible) {
    const Uuid maintained = add_node();
    admin.drain(maintained, hours(1));
    const Uuid drained = add_node();
    const std::vector<Uuid> before = deploy();
    admin.drain(drained, hours(1));
    cluster.advance(minutes(5));
    EXPECT_EQ(cluster.live("web"), before);
    admin.undrain(maintained);
    cluster.advance(minutes(1));
    EXPECT_FALSE(node(drained).drain_strategy);
}

TEST_F(FullCluster, ADrainStopsOnlyWithinItsLimitAndNamesItsWait) {
    const Uuid drained = add_node(16'000);
    group().count = 3;
    deploy();
    admin.drain(drained, hours(1));
    cluster.advance(minutes(5));
    EXPECT_EQ(cluster.live("web").size(), 2U);
    EXPECT_THAT(node(drained).events.back().message, HasSubstr("waits for room for web.g"));
}

TEST_F(FullCluster, ADrainWaitsForRoomThatAnotherJobUses) {
    add_node();
    fill_node();
    const Uuid drained = add_node();
    const std::vector<Uuid> before = deploy();
    admin.drain(drained, hours(1));
    cluster.advance(minutes(5));
    EXPECT_EQ(cluster.live("web"), before);
    const model::Node waiting = node(drained);
    EXPECT_EQ(std::ranges::count(waiting.events, "Drain", &model::NodeEvent::subsystem), 1);
    admin.stop("filler");
    cluster.advance(seconds(5));
    EXPECT_FALSE(node(drained).drain_strategy);
}

TEST_F(FullCluster, ADrainStopsWhatCannotMoveLast) {
    add_node();
    fill_node();
    const Uuid drained = add_node(16'000);
    model::Job database = sched::testing::make_job("db", "service", 1);
    database.task_groups[0].tasks[0].resources->cpu = 9000;
    cluster.run_job(database);
    deploy();
    admin.drain(drained, hours(1));
    cluster.advance(minutes(5));
    EXPECT_EQ(cluster.live("db").size(), 1U);
    admin.stop("filler");
    cluster.advance(seconds(5));
    EXPECT_THAT(cluster.live("db"), IsEmpty());
    EXPECT_FALSE(node(drained).drain_strategy);
}

TEST_F(FullCluster, WhatCannotMoveHasTimeToStopBeforeTheDeadline) {
    add_node();
    fill_node();
    const Uuid drained = add_node(16'000);
    model::Job database = sched::testing::make_job("db", "service", 1);
    database.task_groups[0].tasks[0].resources->cpu = 9000;
    database.task_groups[0].tasks[0].kill_timeout = seconds(30);
    cluster.run_job(database);
    deploy();
    admin.drain(drained, minutes(2));
    cluster.advance(seconds(90));
    EXPECT_THAT(cluster.live("db"), IsEmpty());
}

TEST_F(FullCluster, ACancelledDrainStopsNothingLater) {
    add_node();
    fill_node();
    const Uuid drained = add_node();
    const Uuid first = deploy().at(0);
    admin.drain(drained, hours(1));
    cluster.advance(seconds(5));
    ASSERT_TRUE(cluster.command(state::commands::NodeDrain{.node_id = drained}));
    admin.stop("filler");
    cluster.advance(minutes(1));
    EXPECT_THAT(cluster.live("web"), ElementsAre(first));
    const state::Snapshot snapshot = cluster.snapshot();
    EXPECT_FALSE(snapshot.alloc(first)->details().replacement);
    EXPECT_FALSE(snapshot.alloc(first)->details().desired_transition.migrate.value_or(false));
}

TEST_F(FullCluster, TheLimitIsCheckedAgainWhenRoomAppears) {
    add_node();
    add_node();
    group().count = 2;
    const std::vector<Uuid> before = deploy();
    const Uuid drained = cluster.node_of(before[0]).node.id;
    admin.drain(drained, hours(1));
    cluster.advance(seconds(5));
    cluster.end_alloc(cluster.node_of(before[1]), before[1], model::AllocClientStatus::Failed);
    add_node();
    cluster.advance(seconds(35));
    EXPECT_FALSE(cluster.snapshot().alloc(before[0])->terminal());
    cluster.advance(seconds(10));
    EXPECT_FALSE(node(drained).drain_strategy);
}

TEST_F(FullCluster, ARollbackStopsFirstAndSaysSo) {
    add_node();
    add_node();
    group().update->canary = 1;
    group().update->auto_promote = true;
    deploy_release("1");
    deploy_release("2");
    fill_node();
    group().tasks[0].env["RELEASE"] = "1";
    cluster.run_job(job);
    EXPECT_THAT(deployment().status_description, HasSubstr("allocations stop first"));
    cluster.advance(minutes(1));
    EXPECT_EQ(deployment().status, model::DeploymentStatus::Successful);
    EXPECT_EQ(deployment().job_version, 2U);
}

TEST_F(FullCluster, ANewVersionStillWaitsForItsCanary) {
    add_node();
    group().update->canary = 1;
    const std::vector<Uuid> before = deploy();
    deploy_release("2");
    EXPECT_EQ(cluster.live("web"), before);
    EXPECT_EQ(deployment().status, model::DeploymentStatus::Running);
}

TEST_F(FullCluster, TwoGroupsExchangeTheirPorts) {
    add_node(12'000);
    group().networks.emplace_back().reserved_ports.push_back({.label = "http", .value = 7001});
    job.task_groups.push_back(group());
    job.task_groups[1].name = "other";
    job.task_groups[1].networks[0].reserved_ports[0].value = 7002;
    ASSERT_EQ(deploy().size(), 2U);
    std::swap(job.task_groups[0].networks, job.task_groups[1].networks);
    EXPECT_EQ(deploy().size(), 2U);
    EXPECT_EQ(deployment().job_version, 1U);
    EXPECT_EQ(deployment().status, model::DeploymentStatus::Successful);
}

TEST_F(FullCluster, AChangedCheckAppliesInPlace) {
    add_node();
    group().update->canary = 1;
    group().services.emplace_back().name = "web";
    group().services[0].checks.emplace_back().name = "up";
    const std::vector<Uuid> before = deploy();
    group().services[0].checks[0].path = "/new";
    EXPECT_EQ(deploy(), before);
    EXPECT_EQ(deployment().status, model::DeploymentStatus::Successful);
    EXPECT_EQ(deployment().job_version, 1U);
}

TEST_F(FullCluster, ARestartThatStopsFirstEndsAtTheFirstFailure) {
    add_node();
    add_node();
    group().count = 2;
    const std::vector<Uuid> before = deploy();
    fate.ends_after = seconds(1);
    const Uuid id = restart();
    cluster.advance(seconds(5));
    const model::Evaluation eval = *cluster.snapshot().eval(id);
    EXPECT_THAT(eval.status_description, HasSubstr("had to stop first"));
    EXPECT_EQ(eval.status, model::EvalStatus::Failed);
    EXPECT_EQ(
        std::ranges::count_if(
            before, [&](const Uuid& one) { return !cluster.snapshot().alloc(one)->terminal(); }
        ),
        1
    );
}

TEST_F(FullCluster, ASystemJobIsUpdatedWhereItFits) {
    add_node(1000);
    add_node(5500);
    add_node();
    job.type = "system";
    deploy_release("1");
    EXPECT_EQ(deployment().status, model::DeploymentStatus::Successful);
    group().tasks[0].resources->cpu = 6000;
    EXPECT_EQ(deploy().size(), 2U);
    EXPECT_EQ(deployment().job_version, 1U);
    EXPECT_EQ(deployment().status, model::DeploymentStatus::Successful);
    EXPECT_THAT(deployment().status_description, HasSubstr("without room: n1, n2"));
}

TEST_F(FullCluster, BatchWorkWithoutAttemptsRunsAtMostOnce) {
    const Uuid drained = add_node();
    job.type = "batch";
    group().update.reset();
    group().reschedule_policy = model::ReschedulePolicy{};
    deploy();
    add_node();
    admin.drain(drained, seconds(10));
    cluster.advance(minutes(1));
    admin.evaluate("web");
    EXPECT_THAT(cluster.live("web"), IsEmpty());
}

TEST_F(FullCluster, AStickyInstanceLeavesItsDrainedNode) {
    const Uuid drained = add_node();
    group().ephemeral_disk->sticky = true;
    deploy();
    admin.drain(drained, seconds(10));
    cluster.advance(minutes(1));
    add_node();
    cluster.advance(seconds(5));
    EXPECT_EQ(cluster.live("web").size(), 1U);
}

TEST_F(FullCluster, AStickyInstanceNamesTheCommandThatGivesUpItsDisk) {
    const Uuid home = add_node();
    group().ephemeral_disk->sticky = true;
    const Uuid first = deploy().at(0);
    add_node();
    ASSERT_TRUE(cluster.command(state::commands::NodeEligibilityUpdate{
        .node_id = home, .eligibility = model::NodeEligibility::Ineligible
    }));
    cluster.end_alloc(cluster.node_of(first), first, model::AllocClientStatus::Failed);
    cluster.advance(minutes(1));
    ASSERT_THAT(cluster.live("web"), IsEmpty());
    const state::Snapshot snapshot = cluster.snapshot();
    EXPECT_THAT(
        job_verdict(snapshot, *snapshot.job("default", "web"), cluster.wall).help,
        HasSubstr("alloc stop -abandon-disk " + first.str())
    );
    stop_alloc(
        first,
        {.migrate = true, .reschedule = false, .force_reschedule = true, .abandon_disk = true}
    );
    EXPECT_EQ(cluster.live("web").size(), 1U);
}

TEST_F(FullCluster, PurgingANodeReleasesAnInstanceThatIsNeverReplaced) {
    const Uuid lost = add_node();
    group().disconnect = model::DisconnectStrategy{.replace = false};
    const Uuid first = deploy().at(0);
    add_node();
    cluster.silence(cluster.node_of(first));
    cluster.advance(minutes(5));
    ASSERT_THAT(cluster.live("web"), ElementsAre(first));
    ASSERT_TRUE(cluster.command(state::commands::NodeDeregister{.nodes = {lost}}));
    admin.evaluate("web");
    EXPECT_THAT(cluster.live("web"), ElementsAre(::testing::Ne(first)));
}

}  // namespace
}  // namespace nl::server
