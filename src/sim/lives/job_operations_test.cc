#include "sim/lives/job_operations.h"

#include <gtest/gtest.h>

namespace nl::sim {
namespace {

struct TrialCounts {
    std::size_t finished{};
    std::size_t rolled_back{};
};

/// Interrupts the operation at each of the steps that it takes when nothing interferes.
TrialCounts interrupt_every_step(SimulatedOperation operation, Interruption interruption) {
    const LifeOutcome calm = run_operation_trial(1, {operation}, {});
    EXPECT_EQ(calm.violation, "");
    EXPECT_EQ(calm.successful, 1U);
    TrialCounts out;
    for (std::size_t step = 0; step < calm.steps && !::testing::Test::HasFailure(); ++step) {
        const LifeOutcome one = run_operation_trial(1 + step, {operation, interruption, step}, {});
        EXPECT_EQ(one.violation, "");
        out.finished += one.successful;
        out.rolled_back += one.reverted;
    }
    return out;
}

class InterruptedOperation : public ::testing::TestWithParam<SimulatedOperation> {};

TEST_P(InterruptedOperation, FinishesUnderANewLeader) {
    for (const Interruption death :
         {Interruption::LeaderDiesBeforeStep, Interruption::LeaderDiesAfterStep}) {
        const TrialCounts counts = interrupt_every_step(GetParam(), death);
        EXPECT_GT(counts.finished, counts.rolled_back * 4);
    }
}

TEST_P(InterruptedOperation, IsRolledBackWhenItIsCancelledInTime) {
    const TrialCounts counts = interrupt_every_step(GetParam(), Interruption::Cancel);
    EXPECT_GT(counts.rolled_back, 5U);
    EXPECT_GT(counts.finished, 0U);
}

TEST_P(InterruptedOperation, OutlastsTheRestartOfEitherNode) {
    for (const Interruption death : {Interruption::SourceRestarts, Interruption::TargetRestarts}) {
        const TrialCounts counts = interrupt_every_step(GetParam(), death);
        EXPECT_GT(counts.finished, counts.rolled_back);
    }
}

TEST_P(InterruptedOperation, EndsWhileEitherNodeStaysAway) {
    interrupt_every_step(GetParam(), Interruption::SourceStaysAway);
    EXPECT_GT(interrupt_every_step(GetParam(), Interruption::TargetStaysAway).rolled_back, 5U);
}

INSTANTIATE_TEST_SUITE_P(
    Each,
    InterruptedOperation,
    ::testing::Values(
        SimulatedOperation::Move,
        SimulatedOperation::Restore,
        SimulatedOperation::RemoveMoving,
        SimulatedOperation::RemoveRestoring
    )
);

TEST(OperationLife, AMoveWhoseClientNeverContinuesItIsRolledBack) {
    const LifeOutcome out =
        run_operation_trial(1, {SimulatedOperation::Move, Interruption::ClientDies}, {});
    EXPECT_EQ(out.violation, "");
    EXPECT_EQ(out.reverted, 1U);
}

TEST(OperationLife, TheDisksRevealAPlantedBug) {
    const LifeOutcome out = run_operation_trial(1, {.discards_early = true}, {});
    EXPECT_TRUE(out.violation.contains("the only current copy")) << out.violation;
}

TEST(OperationLife, NoDataIsLostUnderSeveralFaults) {
    constexpr LifeFaults kFaults{.leader_loss = true, .lost_commands = true, .node_loss = true};
    for (std::uint64_t seed = 1; seed <= 200; ++seed) {
        ASSERT_EQ(run_operations(seed, kFaults).violation, "");
    }
}

}  // namespace
}  // namespace nl::sim
