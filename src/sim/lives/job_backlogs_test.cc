#include "sim/lives/job_backlogs.h"

#include <gtest/gtest.h>

namespace nl::sim {
namespace {

TEST(Backlogs, NothingWaitsInVainStarvesOrRunsInPart) {
    constexpr std::uint64_t kSeeds = 12;
    for (std::uint64_t seed = 1; seed <= kSeeds; ++seed) {
        const LifeFaults faults{.leader_loss = true, .lost_commands = true, .node_loss = true};
        EXPECT_EQ(run_backlogs(seed, faults).violation, "")
            << "sim --life backlogs --faults leader,commands,nodes --seed " << seed;
    }
}

}  // namespace
}  // namespace nl::sim
