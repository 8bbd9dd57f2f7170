// What the servers tell a new allocation with a sticky disk to wait for, and whose disk it gets.
#include "server/nodes/predecessors.h"

#include "server/testing/operator.h"
#include "state/commands/alloc.h"
#include "state/queries/instances.h"

#include <gtest/gtest.h>

#include <string>

namespace nl::server {
namespace {

class Predecessors : public ::testing::Test {
protected:
    void SetUp() override {
        cluster.lead();
        for (std::uint64_t n = 1; n <= 2; ++n) {
            cluster.add_node(
                sched::testing::make_node(Uuid::derived(Uuid{}, n), std::to_string(n), 8000, 8192)
            );
        }
        group().ephemeral_disk->sticky = true;
    }
    model::TaskGroup& group() { return job.task_groups[0]; }
    Uuid run_first() {
        cluster.run_job(job);
        cluster.advance(minutes(1));
        return cluster.live("db").at(0);
    }
    protocol::AllocAnswer answer_for(const Uuid& id) {
        const state::Snapshot snapshot = cluster.snapshot();
        return describe_predecessors(snapshot, *snapshot.alloc(id), id);
    }
    /// Disconnects the node of an allocation that must not be replaced, and stops the job.
    Uuid stop_while_disconnected() {
        group().disconnect = model::DisconnectStrategy{.lost_after = hours(1), .replace = false};
        const Uuid first = run_first();
        cluster.silence(cluster.node_of(first));
        cluster.advance(minutes(2));
        admin.stop("db");
        cluster.advance(hours(2));
        return first;
    }

    testing::Cluster cluster;
    testing::Operator admin{cluster};
    model::Job job = sched::testing::make_job("db", "service", 1);
};

TEST_F(Predecessors, ACanaryDoesNotTakeTheDiskOfAStoppedInstance) {
    group().update = model::UpdateStrategy{
        .max_parallel = 1,
        .health_check = "task_states",
        .healthy_deadline = minutes(1),
        .canary = 1
    };
    const Uuid first = run_first();
    group().tasks[0].env["RELEASE"] = "unapproved";
    cluster.run_job(job);
    admin.stop("db");
    // The nodes stay silent, so that the new allocations have not started when they are examined.
    for (auto& [id, node] : cluster.nodes()) {
        cluster.silence(node);
    }
    cluster.run_job(job);
    ASSERT_EQ(cluster.live("db").size(), 2U);
    for (const Uuid& id : cluster.live("db")) {
        const bool is_canary = cluster.snapshot().alloc(id)->canary();
        EXPECT_EQ(answer_for(id).disk_from, is_canary ? Uuid{} : first);
        EXPECT_EQ(answer_for(id).replaced_data.size(), is_canary ? 1U : 0U);
    }
}

TEST_F(Predecessors, AFailedAllocationIsAwaitedUntilItsPoststopTaskHasEnded) {
    const Uuid first = run_first();
    cluster.silence(cluster.node_of(first));
    const auto report = [&](const std::string& poststop) {
        model::AllocStatus status{
            .alloc_id = first, .client_status = model::AllocClientStatus::Failed
        };
        status.task_states["t"] = {.state = "dead", .failed = true, .started_at = cluster.wall};
        status.task_states["cleanup"].state = poststop;
        ASSERT_TRUE(cluster.command(state::commands::AllocClientUpdate{.reports = {status}}));
    };
    report("pending");
    group().tasks[0].env["RELEASE"] = "next";
    cluster.run_job(job);
    const Uuid second = cluster.live("db").at(0);
    EXPECT_FALSE(answer_for(second).gone);
    report("dead");
    EXPECT_TRUE(answer_for(second).gone);
}

TEST_F(Predecessors, WithoutReplacementAStoppedInstanceStartsAgainWhenItsNodeReturns) {
    const Uuid first = stop_while_disconnected();
    cluster.run_job(job);
    cluster.advance(minutes(1));
    EXPECT_TRUE(cluster.live("db").empty());
    cluster.wake(cluster.node_of(first));
    cluster.advance(minutes(1));
    EXPECT_EQ(answer_for(cluster.live("db").at(0)).disk_from, first);
}

TEST_F(Predecessors, WithoutReplacementTheWaitOutlastsAPurgeUntilAnOperatorEndsIt) {
    const Uuid first = stop_while_disconnected();
    ASSERT_TRUE(cluster.command(
        state::commands::JobDeregister{.namespace_ = "default", .job_id = "db", .purge = true}
    ));
    admin.collect_garbage();
    cluster.run_job(job);
    const Uuid second = cluster.live("db").at(0);
    EXPECT_FALSE(answer_for(second).gone);
    state::commands::AllocDesiredTransition alloc_stop;
    alloc_stop.items.push_back({first, {.migrate = true, .reschedule = false}});
    ASSERT_TRUE(cluster.command(alloc_stop));
    EXPECT_TRUE(answer_for(second).gone);
}

}  // namespace
}  // namespace nl::server
