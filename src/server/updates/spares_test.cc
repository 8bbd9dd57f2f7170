// Spare instances for the groups on a node that has fallen silent.
#include "server/nodes/node_probes.h"
#include "server/testing/operator.h"
#include "state/commands/settings.h"
#include "state/features.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

namespace nl::server {
namespace {

using ::testing::ElementsAre;

class SpareInstances : public ::testing::Test {
protected:
    void SetUp() override {
        cluster.lead();
        ASSERT_TRUE(
            cluster.command(state::commands::ClusterMetaSet{.feature_level = state::kFeatureLevel})
        );
        for (std::uint64_t n = 1; n <= 3; ++n) {
            model::Node node =
                sched::testing::make_node(Uuid::derived(Uuid{}, n), std::to_string(n), 8000, 8192);
            node.http_addr = "10.0.0." + std::to_string(n) + ":4646";
            cluster.add_node(node);
        }
        group().tasks[0].resources->cpu = 3000;
        group().disconnect = model::DisconnectStrategy{.spare = true};
        group().migrate = model::MigrateStrategy{
            .max_parallel = 1, .min_healthy_time = seconds(10), .healthy_deadline = minutes(1)
        };
    }
    model::TaskGroup& group() { return job.task_groups[0]; }
    Uuid deploy() {
        cluster.run_job(job);
        cluster.advance(minutes(1));
        return cluster.live("web").at(0);
    }
    std::ptrdiff_t allocations() {
        const state::Snapshot snapshot = cluster.snapshot();
        return std::ranges::distance(snapshot.allocs_of_job("default", "web"));
    }

    /// Makes the node of `alloc` the machine of the leader, and cuts it off.
    Uuid lose_leader_with(const Uuid& alloc) {
        testing::FakeNode& node = cluster.node_of(alloc);
        servers = {{.rpc_address = "10.0.0.1:4647", .http_address = node.node.http_addr}};
        cluster.silence(node);
        cluster.fail_over();
        cluster.advance(seconds(2));
        return node.node.id;
    }

    std::vector<state::ServerRow> servers;
    testing::Cluster cluster{LeaderOptions{.members = [this] { return servers; }}};
    model::Job job = sched::testing::make_job("web", "service", 1);
};

TEST_F(SpareInstances, StartsWithinThreeSecondsAndTakesOver) {
    const Uuid first = deploy();
    cluster.silence(cluster.node_of(first));
    cluster.advance(seconds(3));
    EXPECT_EQ(cluster.live("web").size(), 2U);
    EXPECT_EQ(
        cluster.snapshot().node(cluster.node_of(first).node.id)->status, model::NodeStatus::Ready
    );
    cluster.advance(minutes(2));
    EXPECT_THAT(cluster.live("web"), ElementsAre(::testing::Ne(first)));
    EXPECT_EQ(allocations(), 2);
}

TEST_F(SpareInstances, AGroupWithoutTheSettingWaitsUntilItsNodeIsDown) {
    group().disconnect.reset();
    const Uuid first = deploy();
    cluster.silence(cluster.node_of(first));
    cluster.advance(seconds(10));
    EXPECT_EQ(allocations(), 1);
}

TEST_F(SpareInstances, IsCancelledWhenTheNodeReturns) {
    group().migrate->min_healthy_time = seconds(1);
    const Uuid first = deploy();
    cluster.silence(cluster.node_of(first));
    cluster.advance(seconds(9));
    cluster.wake(cluster.node_of(first));
    cluster.advance(seconds(15));
    EXPECT_THAT(cluster.live("web"), ElementsAre(first));
    cluster.silence(cluster.node_of(first));
    cluster.advance(seconds(4));
    EXPECT_EQ(allocations(), 3) << "the next silence gets a spare too";
}

TEST_F(SpareInstances, TakesOverAfterASecondShortFault) {
    const Uuid first = deploy();
    testing::FakeNode& node = cluster.node_of(first);
    for (int fault = 0; fault < 2; ++fault) {
        EXPECT_THAT(cluster.live("web"), ElementsAre(first));
        cluster.silence(node);
        cluster.advance(seconds(5));
        cluster.wake(node);
        cluster.advance(seconds(14));
    }
    EXPECT_THAT(cluster.live("web"), ElementsAre(::testing::Ne(first)));
}

TEST_F(SpareInstances, OneLongSilenceIsReportedDuringTheBackoff) {
    NodeProbes probes;
    const Uuid node = Uuid::derived(Uuid{}, 1);
    Instant now{1};
    probes.watch({node}, now);
    std::vector<std::size_t> reports;
    for (const int silent_seconds : {4, 4, 4, 9, 9}) {
        reports.push_back(0);
        for (int tick = -8; tick < silent_seconds * 4; ++tick, now = now + milliseconds(250)) {
            if (tick < 0) {
                probes.heard(node, now);
            }
            reports.back() += probes.take_silent(3, now).size();
        }
    }
    EXPECT_THAT(reports, ElementsAre(1U, 1U, 0U, 1U, 0U));
}

TEST_F(SpareInstances, OutlastsAnElectionWhileTheNodeIsSilent) {
    const Uuid first = deploy();
    cluster.silence(cluster.node_of(first));
    cluster.advance(seconds(4));
    cluster.fail_over();
    cluster.advance(seconds(15));
    EXPECT_THAT(cluster.live("web"), ElementsAre(::testing::Ne(first)));
    EXPECT_EQ(allocations(), 2);
}

TEST_F(SpareInstances, StartsAfterAShutdownOnlyIfProbesHaveReachedTheMachine) {
    testing::FakeNode& node = cluster.node_of(deploy());
    cluster.silence(node);
    cluster.post(NodeClosed{node.session});
    cluster.advance(seconds(2));
    ASSERT_GE(cluster.machine_probes.size(), 3U);
    EXPECT_EQ(cluster.machine_probes[0].address, node.node.http_addr);
    cluster.post(MachineSilent{node.node.id});
    cluster.advance(seconds(1));
    EXPECT_EQ(allocations(), 1) << "a firewall may drop the probes";
    cluster.post(MachineResponded{node.node.id});
    cluster.post(MachineSilent{node.node.id});
    cluster.advance(milliseconds(100));
    EXPECT_EQ(cluster.live("web").size(), 2U);
}

TEST_F(SpareInstances, WithoutRoomNothingIsEvictedAndTheRequestIsWithdrawn) {
    group().tasks[0].resources->cpu = 5000;
    const Uuid first = deploy();
    model::Job filler = sched::testing::make_job("filler", "service", 2);
    filler.task_groups[0].tasks[0].resources->cpu = 5000;
    filler.priority = 10;
    state::commands::SchedulerConfigSet preemption;
    preemption.config.preemption_config.ensure().service_scheduler_enabled = true;
    ASSERT_TRUE(cluster.command(preemption));
    cluster.run_job(filler);
    cluster.silence(cluster.node_of(first));
    cluster.advance(seconds(8));
    cluster.wake(cluster.node_of(first));
    cluster.advance(seconds(5));
    EXPECT_EQ(cluster.live("filler").size(), 2U);
    EXPECT_THAT(cluster.live("web"), ElementsAre(first));
    EXPECT_FALSE(cluster.snapshot().alloc(first)->details().replacement);
}

TEST_F(SpareInstances, AnAgentThatRestartsGetsNone) {
    testing::FakeNode& node = cluster.node_of(deploy());
    cluster.silence(node);
    cluster.post(NodeClosed{node.session});
    cluster.advance(seconds(8));
    cluster.wake(node);
    cluster.advance(minutes(1));
    EXPECT_EQ(allocations(), 1);
}

TEST_F(SpareInstances, AnElectionOrAStalledLeaderStartsNone) {
    deploy();
    cluster.lose_leader();
    cluster.advance(seconds(8));
    cluster.fail_over();
    cluster.advance(seconds(10));
    cluster.now = cluster.now + seconds(5);
    cluster.post(Tick{});
    cluster.advance(minutes(1));
    EXPECT_EQ(allocations(), 1);
}

TEST_F(SpareInstances, StartsWhenTheDeadMachineWasTheLeader) {
    const Uuid node = lose_leader_with(deploy());
    ASSERT_FALSE(cluster.machine_probes.empty());
    EXPECT_EQ(cluster.machine_probes[0].address, "10.0.0.1:4647");
    EXPECT_EQ(allocations(), 1);
    cluster.post(MachineSilent{node});
    cluster.advance(milliseconds(100));
    EXPECT_EQ(cluster.live("web").size(), 2U);
}

TEST_F(SpareInstances, AFormerLeaderThatHasConnectedMeanwhileGetsNone) {
    const Uuid node = lose_leader_with(deploy());
    cluster.wake(cluster.nodes().at(node));
    cluster.post(MachineSilent{node});
    cluster.advance(minutes(1));
    EXPECT_EQ(allocations(), 1);
}

TEST_F(SpareInstances, TheSilenceOfMostNodesStartsNone) {
    group().count = 3;
    deploy();
    for (const std::uint64_t n : {1U, 2U}) {
        cluster.silence(cluster.nodes().at(Uuid::derived(Uuid{}, n)));
    }
    cluster.advance(seconds(8));
    EXPECT_EQ(allocations(), 3);
}

TEST_F(SpareInstances, AFlappingNodeBacksOff) {
    NodeProbes probes;
    const Uuid node = Uuid::derived(Uuid{}, 1);
    Instant now{1};
    probes.watch({node}, now);
    std::size_t reports = 0;
    // It is silent for four of every ten seconds, for ten minutes.
    for (std::int64_t tick = 0; tick < 2400; ++tick, now = now + milliseconds(250)) {
        if (tick % 40 < 24) {
            probes.heard(node, now);
        }
        reports += probes.take_silent(3, now).size();
    }
    EXPECT_EQ(reports, 5U);
}

}  // namespace
}  // namespace nl::server
