#include "sim/lives/job_life.h"

#include <gtest/gtest.h>

#include <cstdlib>

namespace nl::sim {
namespace {

constexpr LifeFaults kEverything{
    .leader_loss = true, .lost_commands = true, .node_loss = true, .clock_jumps = true
};
constexpr LifeFaults kFullDisksToo{
    .leader_loss = true,
    .lost_commands = true,
    .node_loss = true,
    .clock_jumps = true,
    .full_disks = true
};

using Run = LifeOutcome (*)(std::uint64_t, const LifeFaults&);

LifeOutcome all(Run run, const LifeFaults& faults, std::uint64_t seeds) {
    LifeOutcome sum;
    for (std::uint64_t seed = 1; seed <= seeds && sum.violation.empty(); ++seed) {
        LifeOutcome one = run(seed, faults);
        if (!one.violation.empty()) {
            LifeFaults traced = faults;
            traced.trace = true;
            one = run(seed, traced);
        }
        sum.violation = one.violation;
        sum.steps += one.steps;
        sum.promoted += one.promoted;
        sum.failed += one.failed;
        sum.reverted += one.reverted;
        sum.successful += one.successful;
    }
    return sum;
}

/// Runs all of the seeds in the long tests, and otherwise the first quarter.
std::string violation_in(Run run, const LifeFaults& faults, std::uint64_t seeds) {
    // NOLINTNEXTLINE(concurrency-mt-unsafe): no test changes the environment.
    const bool is_long = std::getenv("NL_LONG") != nullptr;
    return all(run, faults, is_long ? seeds : (seeds + 3) / 4).violation;
}

TEST(JobLife, UpdatesKeepTheirPromises) {
    const LifeOutcome out = all(run_updates, {}, 100);
    ASSERT_EQ(out.violation, "");
    EXPECT_GT(out.successful, 200U);
    EXPECT_GT(out.failed, 30U);
    EXPECT_GT(out.reverted, 10U);
    EXPECT_GT(out.promoted, 5U);
}
TEST(JobLife, UpdatesWhileLeadersFall) {
    ASSERT_EQ(violation_in(run_updates, {.leader_loss = true, .lost_commands = true}, 400), "");
}
TEST(JobLife, UpdatesWhileCalendarsJump) {
    ASSERT_EQ(violation_in(run_updates, {.leader_loss = true, .clock_jumps = true}, 400), "");
}
TEST(JobLife, UpdatesWhileNodesAreLost) {
    ASSERT_EQ(violation_in(run_updates, kEverything, 400), "");
}

TEST(JobLife, EveryWaitEndsOrIsNamedOnFullNodes) {
    LifeFaults faults = kEverything;
    faults.full_nodes = true;
    for (const ::nl::sim::Run run :
         {run_updates,
          run_groups,
          run_system_updates,
          run_drains,
          run_batches,
          run_services,
          run_steps,
          run_switches,
          run_rollouts,
          run_rebalances,
          run_disruptions,
          run_guarantees,
          run_convergence,
          run_instances}) {
        EXPECT_EQ(violation_in(run, faults, 20), "");
    }
    faults.full_disks = true;
    // A task that does not stop holds a drain up.
    EXPECT_EQ(run_instances(910063, faults).violation, "");
    // A restart stops first after a drain has taken its successor away.
    EXPECT_EQ(run_instances(1290036, faults).violation, "");
    // A report of the old check's health is in the log when the check changes.
    EXPECT_EQ(run_instances(1300004, faults).violation, "");
    // A changed secret stops the only instance.
    EXPECT_EQ(run_instances(910088, faults).violation, "");
    // A secret changes after a mistyped check has failed its deployment.
    EXPECT_EQ(run_instances(920083, faults).violation, "");
    // A restart must not count on an instance that fails its changed check.
    EXPECT_EQ(run_instances(1230048, faults).violation, "");
    // A drain meets an instance whose health is being judged again.
    EXPECT_EQ(run_disruptions(1230059, faults).violation, "");
    // An allocation of a group without an update block fails during a deployment.
    EXPECT_EQ(run_groups(1230033, faults).violation, "");
    // A drain waits for instances that keep crashing while they start.
    EXPECT_EQ(run_disruptions(1250067, faults).violation, "");
    // The status of a failed update whose checks all fail names the way back.
    EXPECT_EQ(run_instances(2006, faults).violation, "");
    // A drain must not count on an instance whose check has just changed in place.
    EXPECT_EQ(run_instances(1280228, faults).violation, "");
    // A failed allocation must not displace its running successor.
    EXPECT_EQ(run_instances(1280380, faults).violation, "");
    // A drain meets a successor that is about to take over.
    EXPECT_EQ(run_instances(1148, faults).violation, "");
    // A repeated edit is a rollback.
    EXPECT_EQ(run_instances(1250024, faults).violation, "");
}

TEST(JobLife, ShortPartitionsStartOnlySpares) {
    const LifeOutcome out = all(run_spares, {}, 30);
    ASSERT_EQ(out.violation, "");
    EXPECT_GT(out.successful, 30U) << "spares requested";
    LifeFaults faults = kEverything;
    faults.full_nodes = true;
    ASSERT_EQ(violation_in(run_spares, faults, 30), "");
}

TEST(JobLife, SystemJobsReachEveryNodeWhateverTheyRaceWith) {
    const LifeOutcome out = all(run_system_races, {}, 10);
    ASSERT_EQ(out.violation, "");
    EXPECT_GT(out.successful, 500U) << "allocations found";
    ASSERT_EQ(violation_in(run_system_races, kEverything, 20), "");
}

TEST(JobLife, VolumesHaveOneWriterWhilePluginsFailAndLeadersFall) {
    const LifeOutcome out = all(run_volumes, {.leader_loss = true, .lost_commands = true}, 50);
    ASSERT_EQ(out.violation, "");
    EXPECT_GT(out.successful, 500U);
    EXPECT_GT(out.failed, 500U);
}
TEST(JobLife, VolumesFollowTheirJobsWhileNodesAreLost) {
    ASSERT_EQ(violation_in(run_volumes, kEverything, 150), "");
}

TEST(JobLife, GuaranteesHoldThroughMixedOperations) {
    const LifeOutcome out = all(run_guarantees, {}, 30);
    ASSERT_EQ(out.violation, "");
    EXPECT_GT(out.successful, 200U) << "data handed over";
    EXPECT_GT(out.promoted, 5U);
    EXPECT_GT(out.failed, 30U);
    EXPECT_GT(out.reverted, 30U);
    ASSERT_EQ(violation_in(run_guarantees, kEverything, 60), "");
}
TEST(JobLife, GuaranteesHoldInRareHistories) {
    // A promoted canary next to a failed allocation that waits to be rescheduled.
    EXPECT_EQ(run_guarantees(870, kFullDisksToo).violation, "");
    // A node is cut off after it started an allocation and before it reported that.
    EXPECT_EQ(run_guarantees(1157, kFullDisksToo).violation, "");
    EXPECT_EQ(run_guarantees(1163, kFullDisksToo).violation, "");
}
TEST(JobLife, GuaranteeChecksFindPlantedBugs) {
    for (const auto& [bug, finding] :
         {std::pair{PlantedBug::TwoQuickUpdates, "two writers"},
          std::pair{PlantedBug::StopThenRun, "two writers"},
          std::pair{PlantedBug::FailedVersionAfterGc, "failed version spreads"},
          std::pair{PlantedBug::CanaryAndMoreCopies, "unpromoted version spreads"}}) {
        const std::string violation = all(run_guarantees, {.planted = bug}, 200).violation;
        EXPECT_TRUE(violation.contains(finding)) << finding << " is not in:\n" << violation;
    }
}

TEST(JobLife, ClustersConvergeWithoutANewRelease) {
    const LifeOutcome out = all(run_convergence, {}, 60);
    ASSERT_EQ(out.violation, "");
    EXPECT_GT(out.successful, 100U) << "groups counted";
    EXPECT_GT(out.failed, 30U);
    ASSERT_EQ(violation_in(run_convergence, kEverything, 60), "");
}

TEST(JobLife, InstancesKeepTheirDataAndConverge) {
    const LifeOutcome out = all(run_instances, kEverything, 60);
    ASSERT_EQ(out.violation, "");
    EXPECT_GT(out.successful, 100U) << "disks handed over";
    EXPECT_GT(out.failed, 50U) << "replaced data reported";
    EXPECT_GT(out.promoted, 50U) << "planned stops checked";
    // Few histories need a remedy to converge.
    LifeFaults faults = kEverything;
    faults.full_nodes = faults.full_disks = true;
    const LifeOutcome remedied = run_instances(2006, faults);
    ASSERT_EQ(remedied.violation, "");
    EXPECT_GT(out.reverted + remedied.reverted, 0U) << "remedies applied";
}

/// Each of these seeds collects the only allocations that showed a disk's or a version's state.
TEST(JobLife, InstancesSurviveGarbageCollectionWhileTheirNodeIsDown) {
    for (const std::uint64_t seed : {11'298U, 11'819U}) {
        EXPECT_EQ(run_instances(seed, kEverything).violation, "");
    }
}

TEST(JobLife, ARenamedGroupIsReportedAfterAnAllocationThatNeverStarted) {
    EXPECT_EQ(run_instances(34'963, kEverything).violation, "");
}

TEST(JobLife, PlannedStopsCountOnlyOnAllocationsThatServe) {
    for (const std::uint64_t seed : {50'049U, 50'087U, 80'027U}) {
        EXPECT_EQ(run_disruptions(seed, kFullDisksToo).violation, "");
    }
}

TEST(JobLife, GroupsAreDeployedTogether) {
    const LifeOutcome out = all(run_groups, {}, 100);
    ASSERT_EQ(out.violation, "");
    EXPECT_GT(out.successful, 200U);
    EXPECT_GT(out.failed, 50U);
    EXPECT_GT(out.reverted, 20U);
    EXPECT_GT(out.promoted, 20U);
}
TEST(JobLife, GroupsUnderFaults) {
    ASSERT_EQ(violation_in(run_groups, {.leader_loss = true, .lost_commands = true}, 100), "");
    ASSERT_EQ(violation_in(run_groups, {.leader_loss = true, .clock_jumps = true}, 100), "");
    ASSERT_EQ(violation_in(run_groups, kEverything, 100), "");
}

TEST(JobLife, SystemJobsAreUpdatedNodeByNode) {
    const LifeOutcome out = all(run_system_updates, {}, 100);
    ASSERT_EQ(out.violation, "");
    EXPECT_GT(out.successful, 200U);
    EXPECT_GT(out.reverted, 20U);
    EXPECT_GT(out.promoted, 20U);
}
TEST(JobLife, SystemJobsUnderFaults) {
    ASSERT_EQ(
        violation_in(run_system_updates, {.leader_loss = true, .lost_commands = true}, 100), ""
    );
    ASSERT_EQ(
        violation_in(run_system_updates, {.leader_loss = true, .clock_jumps = true}, 100), ""
    );
    ASSERT_EQ(violation_in(run_system_updates, kEverything, 150), "");
}

TEST(JobLife, NothingRunsLongerThanItMay) {
    const LifeOutcome out = all(run_limits, {}, 100);
    ASSERT_EQ(out.violation, "");
    EXPECT_GT(out.failed, 100U) << "ended for their time";
    ASSERT_EQ(violation_in(run_limits, {.leader_loss = true, .lost_commands = true}, 50), "");
    ASSERT_EQ(violation_in(run_limits, {.node_loss = true}, 100), "");
    ASSERT_EQ(violation_in(run_limits, kEverything, 100), "");
}

TEST(JobLife, ServicesAreTakenBackBeforeTheyEnd) {
    const LifeOutcome out = all(run_switches, {}, 100);
    ASSERT_EQ(out.violation, "");
    EXPECT_GT(out.successful, 300U) << "ended in order";
    ASSERT_EQ(violation_in(run_switches, {.leader_loss = true, .lost_commands = true}, 50), "");
    ASSERT_EQ(violation_in(run_switches, {.leader_loss = true, .clock_jumps = true}, 50), "");
    ASSERT_EQ(violation_in(run_switches, kEverything, 50), "");
}

TEST(JobLife, ChangedFilesAreTakenInTurn) {
    const LifeOutcome out = all(run_rollouts, {}, 100);
    ASSERT_EQ(out.violation, "");
    EXPECT_EQ(out.successful, 100U);
    EXPECT_GT(out.failed, 10U);
    ASSERT_EQ(violation_in(run_rollouts, {.leader_loss = true, .lost_commands = true}, 100), "");
    ASSERT_EQ(violation_in(run_rollouts, {.leader_loss = true, .clock_jumps = true}, 100), "");
    ASSERT_EQ(violation_in(run_rollouts, kEverything, 100), "");
}

TEST(JobLife, RebalancingKeepsItsPromises) {
    const LifeOutcome out = all(run_rebalances, {}, 100);
    ASSERT_EQ(out.violation, "");
    EXPECT_GT(out.successful, 100U) << "moved";
}
TEST(JobLife, RebalancingUnderFaults) {
    ASSERT_EQ(violation_in(run_rebalances, {.leader_loss = true, .lost_commands = true}, 100), "");
    ASSERT_EQ(violation_in(run_rebalances, {.leader_loss = true, .clock_jumps = true}, 100), "");
    ASSERT_EQ(violation_in(run_rebalances, kEverything, 100), "");
}

TEST(JobLife, WhatTakesInstancesAwayTakesTurns) {
    const LifeOutcome out = all(run_disruptions, {}, 60);
    ASSERT_EQ(out.violation, "");
    EXPECT_EQ(out.successful, 60U);
    EXPECT_GT(out.promoted, 1000U) << "asked for";
    const LifeFaults losses{.leader_loss = true, .lost_commands = true, .node_loss = true};
    ASSERT_EQ(violation_in(run_disruptions, losses, 100), "");
}

TEST(JobLife, EveryFormOfRestartKeepsTheRules) {
    const LifeOutcome out = all(run_restarts, {}, 20);
    ASSERT_EQ(out.violation, "");
    EXPECT_GT(out.failed, 60U) << "restarts that a bad file has stopped";
    const LifeFaults losses{.leader_loss = true, .lost_commands = true, .node_loss = true};
    ASSERT_EQ(violation_in(run_restarts, losses, 100), "");
}

TEST(JobLife, RestartsKeepTheRulesInRareHistories) {
    // Another restart has reached the instance just before its node was cut off.
    EXPECT_EQ(run_restarts(10'278, kFullDisksToo).violation, "");
    // An instance fails after a rolling restart has withdrawn its successor.
    EXPECT_EQ(run_restarts(11'888, kFullDisksToo).violation, "");
}

TEST(JobLife, ServicesAreFoundOnEveryNode) {
    const LifeOutcome out = all(run_names, {}, 60);
    ASSERT_EQ(out.violation, "");
    EXPECT_GT(out.successful, 10'000U) << "questions answered";
    ASSERT_EQ(violation_in(run_names, kEverything, 100), "");
}

TEST(JobLife, ScalingFollowsTheLoad) {
    const LifeOutcome out = all(run_scaling, {}, 100);
    ASSERT_EQ(out.violation, "");
    EXPECT_EQ(out.successful, 100U);
    EXPECT_GT(out.promoted, 500U) << "scaled";
}
TEST(JobLife, ScalingUnderFaults) {
    ASSERT_EQ(violation_in(run_scaling, {.leader_loss = true, .lost_commands = true}, 200), "");
    ASSERT_EQ(violation_in(run_scaling, {.leader_loss = true, .clock_jumps = true}, 200), "");
    ASSERT_EQ(violation_in(run_scaling, kEverything, 200), "");
}

TEST(JobLife, DrainsKeepTheirPromises) {
    const LifeOutcome out = all(run_drains, {}, 100);
    ASSERT_EQ(out.violation, "");
    EXPECT_GT(out.promoted, 100U);
}
TEST(JobLife, DrainsUnderFaults) {
    ASSERT_EQ(violation_in(run_drains, {.leader_loss = true, .lost_commands = true}, 100), "");
    ASSERT_EQ(violation_in(run_drains, kEverything, 150), "");
}

TEST(JobLife, BatchesComplete) {
    ASSERT_EQ(violation_in(run_batches, {}, 100), "");
}
TEST(JobLife, BatchesUnderFaults) {
    ASSERT_EQ(violation_in(run_batches, {.leader_loss = true, .lost_commands = true}, 100), "");
    ASSERT_EQ(violation_in(run_batches, kEverything, 150), "");
}

TEST(JobLife, WorkflowsEndAsTheirOutcomesSay) {
    const LifeOutcome out = all(run_steps, {}, 200);
    ASSERT_EQ(out.violation, "");
    EXPECT_GT(out.successful, 1000U) << "allocations";
    EXPECT_GT(out.failed, 50U) << "cancelled";
}
TEST(JobLife, WorkflowsUnderFaults) {
    ASSERT_EQ(violation_in(run_steps, {.leader_loss = true, .lost_commands = true}, 300), "");
    ASSERT_EQ(violation_in(run_steps, {.leader_loss = true, .clock_jumps = true}, 100), "");
    ASSERT_EQ(violation_in(run_steps, {.full_disks = true}, 100), "");
    ASSERT_EQ(violation_in(run_steps, kFullDisksToo, 300), "");
    // The run is cancelled between the first plan and its commit.
    EXPECT_EQ(run_steps(13269613, kFullDisksToo).violation, "");
}

TEST(JobLife, LostEndsOfEvaluationsAreWrittenAgain) {
    for (const std::uint64_t seed : {1224U, 1312U}) {
        EXPECT_EQ(run_steps(seed, {.leader_loss = true, .lost_commands = true}).violation, "");
    }
    EXPECT_EQ(run_steps(1593, kEverything).violation, "");
}

TEST(JobLife, ServicesEndWithTheirCount) {
    const LifeOutcome out = all(run_services, {}, 200);
    ASSERT_EQ(out.violation, "");
    EXPECT_GT(out.promoted, 500U) << "scaled";
}
TEST(JobLife, ServicesUnderFaults) {
    ASSERT_EQ(violation_in(run_services, {.leader_loss = true, .node_loss = true}, 300), "");
    ASSERT_EQ(violation_in(run_services, kEverything, 300), "");
}

TEST(JobLife, SchedulesKeepTheirTimes) {
    const LifeOutcome out = all(run_schedules, {}, 15);
    ASSERT_EQ(out.violation, "");
    EXPECT_GT(out.successful, 15U * 20U) << "launched";
}
TEST(JobLife, SchedulesUnderFaults) {
    ASSERT_EQ(violation_in(run_schedules, {.leader_loss = true, .lost_commands = true}, 15), "");
    ASSERT_EQ(violation_in(run_schedules, kEverything, 15), "");
}

}  // namespace
}  // namespace nl::sim
