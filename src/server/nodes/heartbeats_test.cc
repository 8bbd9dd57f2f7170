// The leader's own delays do not count against a node's heartbeat.
#include "sched/testing/world.h"
#include "server/leader.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace nl::server {
namespace {

/// A new leader that expects the first heartbeat of one node.
struct LateLeader : ::testing::Test {
    LateLeader() {
        world.add_node(sched::testing::make_node(Uuid::derived(Uuid{}, 1), "n1", 1000, 1000));
        static_cast<void>(
            leader.on(BecameLeader{world.snapshot(), Term{1}, 1}, Instant{}, world.now)
        );
    }
    bool marks_node_down(LeaderEvent event, Instant now) {
        const LeaderEffects effects = leader.on(std::move(event), now, world.now);
        return std::ranges::any_of(effects.propose, [](const LeaderProposal& proposal) {
            return proposal.command.type == state::commands::NodeStatusUpdate::kType;
        });
    }

    sched::testing::World world;
    Leader leader{LeaderOptions{}};
    const Instant due = Instant{} + HeartbeatOptions{}.failover_ttl;
};

TEST_F(LateLeader, WorksOffItsQueueBeforeItMarksANodeDown) {
    Instant now = due;
    for (; now < due + seconds(30); now = now + milliseconds(100)) {
        ASSERT_FALSE(marks_node_down(WorkersChanged{1}, now));
    }
    EXPECT_FALSE(marks_node_down(Tick{.queued_at = due - seconds(1)}, now));
    EXPECT_TRUE(marks_node_down(Tick{.queued_at = due}, now));
}

TEST_F(LateLeader, ReadsTheNetworkAfterAStallBeforeItMarksANodeDown) {
    const Instant resumed = due + minutes(1);
    EXPECT_FALSE(marks_node_down(Tick{}, resumed));
    EXPECT_TRUE(marks_node_down(Tick{}, resumed + seconds(2)));
}

}  // namespace
}  // namespace nl::server
