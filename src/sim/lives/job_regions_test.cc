#include "sim/lives/job_life.h"

#include <gtest/gtest.h>

namespace nl::sim {
namespace {

TEST(JobRegions, NothingIsLostAndNothingRunsTwice) {
    std::size_t registered = 0;
    std::size_t taken_over = 0;
    for (std::uint64_t seed = 1; seed <= 40; ++seed) {
        const LifeOutcome out =
            run_regions(seed, {.leader_loss = true, .lost_commands = true, .node_loss = true});
        ASSERT_EQ(out.violation, "");
        registered += out.successful;
        taken_over += out.promoted;
    }
    EXPECT_GT(registered, 100U);
    EXPECT_GT(taken_over, 10U);
}

TEST(JobRegions, ALeaderComesBackAndItsFirstCommandIsLost) {
    for (const std::uint64_t seed : {73U, 78U, 132U, 219U}) {
        const LifeOutcome out =
            run_regions(seed, {.leader_loss = true, .lost_commands = true, .node_loss = true});
        EXPECT_EQ(out.violation, "");
    }
}

}  // namespace
}  // namespace nl::sim
