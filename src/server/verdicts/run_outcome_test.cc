// The outcome of a batch job is that of its instances, however their allocations are linked.
#include "server/testing/operator.h"
#include "server/verdicts/verdicts.h"
#include "state/queries/attempts.h"
#include "state/queries/items.h"

#include <gtest/gtest.h>

#include <string>

namespace nl::server {
namespace {

/// Two nodes that have room for one allocation each.
struct RunOutcome : ::testing::Test {
    RunOutcome() {
        cluster.lead();
        for (std::uint64_t n = 1; n <= 2; ++n) {
            cluster.add_node(
                sched::testing::make_node(Uuid::derived(Uuid{}, n), std::to_string(n), 500, 256)
            );
        }
    }
    void complete_one() {
        const Uuid id = cluster.live("work").at(0);
        cluster.end_alloc(cluster.node_of(id), id, model::AllocClientStatus::Complete);
    }
    std::string status_of_first_version(bool is_current) {
        const state::Snapshot snapshot = cluster.snapshot();
        const auto job = is_current ? snapshot.job("default", "work")
                                    : snapshot.job_version("default", "work", 0);
        return std::string(run_verdict(snapshot, *job, cluster.wall, is_current).status);
    }

    testing::Cluster cluster;
};

TEST_F(RunOutcome, ALostItemThatHadToWaitForRoomDoesNotFailTheJob) {
    cluster.run_job(sched::testing::make_job("work", "batch", 2));
    cluster.crash(cluster.nodes().begin()->second);
    cluster.advance(minutes(2));
    complete_one();
    complete_one();
    EXPECT_EQ(status_of_first_version(true), "complete");
    const state::Snapshot snapshot = cluster.snapshot();
    EXPECT_EQ(snapshot.allocs().count(), 3U);
    EXPECT_EQ(state::deciding_attempts(snapshot, *snapshot.job("default", "work")).size(), 2U);
}

TEST_F(RunOutcome, AnItemThatADrainKillsForGoodFailsTheJobUntilItIsRetried) {
    model::Job job = sched::testing::make_job("work", "batch", 2);
    job.task_groups[0].reschedule_policy = model::ReschedulePolicy{};
    cluster.run_job(job);
    cluster.advance(seconds(5));
    testing::Operator admin(cluster);
    const Uuid killed = cluster.live("work").at(0);
    admin.drain(cluster.snapshot().alloc(killed)->node_id(), seconds(1));
    cluster.advance(seconds(30));
    complete_one();
    EXPECT_EQ(status_of_first_version(true), "failed");
    ASSERT_TRUE(state::is_retryable(*cluster.snapshot().alloc(killed)));
    admin.force_reschedule("work");
    cluster.advance(seconds(5));
    complete_one();
    EXPECT_EQ(status_of_first_version(true), "complete");
}

TEST_F(RunOutcome, AJobThatIsStoppedBeforeItRanIsNotComplete) {
    model::Job job = sched::testing::make_job("work", "batch", 1);
    job.task_groups[0].tasks[0].resources->cpu = 501;
    cluster.run_job(job);
    testing::Operator(cluster).stop("work");
    EXPECT_EQ(status_of_first_version(false), "stopped");
}

}  // namespace
}  // namespace nl::server
