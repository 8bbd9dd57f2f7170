// How the attempts of a gang end.
#include "server/nodes/predecessors.h"
#include "server/testing/operator.h"
#include "server/verdicts/verdicts.h"
#include "state/commands/settings.h"
#include "state/features.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

namespace nl::server {
namespace {

using model::AllocClientStatus;

/// Each of three nodes has room for one member.
class GangEndings : public ::testing::Test {
protected:
    void SetUp() override {
        cluster.lead();
        ASSERT_TRUE(
            cluster.command(state::commands::ClusterMetaSet{.feature_level = state::kFeatureLevel})
        );
        for (std::uint64_t n = 1; n <= 3; ++n) {
            cluster.add_node(
                sched::testing::make_node(Uuid::derived(Uuid{}, n), std::to_string(n), 8000, 8192)
            );
        }
        job.gang = true;
        group().tasks[0].resources->cpu = 5000;
        group().reschedule_policy = model::ReschedulePolicy{
            .attempts = 1, .interval = hours(24), .delay = seconds(5), .delay_function = "constant"
        };
    }
    model::TaskGroup& group() { return job.task_groups[0]; }
    std::vector<Uuid> start() {
        cluster.run_job(job);
        cluster.advance(seconds(1));
        return cluster.live("train");
    }
    void end(const Uuid& id, AllocClientStatus status) {
        cluster.end_alloc(cluster.node_of(id), id, status);
    }
    /// The peer notices the loss long before the servers do.
    void lose_a_node() {
        const std::vector<Uuid> members = cluster.live("train");
        cluster.silence(cluster.node_of(members.at(0)));
        end(members.at(1), AllocClientStatus::Failed);
    }
    std::string word() {
        const state::Snapshot snapshot = cluster.snapshot();
        return job_verdict(snapshot, *snapshot.job("default", "train"), cluster.wall).word;
    }

    testing::Cluster cluster;
    model::Job job = sched::testing::make_job("train", "batch", 2);
};

TEST_F(GangEndings, APeerThatFailsWithALostNodeUsesNoAttempt) {
    group().reschedule_policy->attempts = 0;
    start();
    lose_a_node();
    EXPECT_NE(cluster.snapshot().job("default", "train")->status, "dead");
    cluster.advance(minutes(2));
    EXPECT_EQ(cluster.live("train").size(), 2U);
}

TEST_F(GangEndings, AnAttemptIsRefundedOnceItsNodeIsKnownToBeLost) {
    start();
    lose_a_node();
    cluster.advance(minutes(2));
    end(cluster.live("train").at(0), AllocClientStatus::Failed);
    cluster.advance(minutes(1));
    ASSERT_EQ(cluster.live("train").size(), 2U);
    end(cluster.live("train").at(0), AllocClientStatus::Failed);
    cluster.advance(minutes(1));
    EXPECT_EQ(word(), "failed");
}

TEST_F(GangEndings, TheNextAttemptHoldsItsCapacityAndWaitsForAllOldMembers) {
    const std::vector<Uuid> old = start();
    // These nodes do not report that they have started the new members.
    for (auto& [id, node] : cluster.nodes()) {
        cluster.silence(node);
    }
    model::AllocStatus failure;
    failure.alloc_id = old[0];
    failure.client_status = AllocClientStatus::Failed;
    ASSERT_TRUE(cluster.command(state::commands::AllocClientUpdate{{failure}}));
    testing::Operator(cluster).evaluate("train");
    const state::Snapshot snapshot = cluster.snapshot();
    ASSERT_EQ(cluster.live("train").size(), 2U);
    for (const Uuid& id : cluster.live("train")) {
        const state::AllocView member = *snapshot.alloc(id);
        EXPECT_EQ(remaining_gang_delay(member, cluster.wall), seconds(5));
        EXPECT_THAT(
            describe_predecessors(snapshot, member, member.details().previous_allocation).waits_for,
            ::testing::HasSubstr(old[1].str().substr(0, 8))
        );
    }
}

TEST_F(GangEndings, ALeaderTaskEndsItsWorkers) {
    model::TaskGroup launcher = group();
    launcher.name = "launcher";
    launcher.count = 1;
    launcher.tasks[0].leader = true;
    job.task_groups.push_back(launcher);
    for (const Uuid& id : start()) {
        if (cluster.snapshot().alloc(id)->task_group() == "launcher") {
            end(id, AllocClientStatus::Complete);
        }
    }
    cluster.advance(seconds(5));
    EXPECT_TRUE(cluster.live("train").empty());
    EXPECT_EQ(word(), "finished");
}

}  // namespace
}  // namespace nl::server
