// What the servers tell a new allocation with a sticky disk to wait for, and whose disk it gets.
#include "server/nodes/predecessors.h"

#include "server/testing/operator.h"
#include "state/commands/alloc.h"
#include "state/commands/plan_results.h"
#include "state/commands/records.h"
#include "state/commands/settings.h"
#include "state/features.h"
#include "state/queries/sticky_disks.h"

#include <gmock/gmock.h>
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

    void raise_level() {
        EXPECT_TRUE(
            cluster.command(state::commands::ClusterMetaSet{.feature_level = state::kFeatureLevel})
        );
    }
    /// Runs the job while no node responds, and returns what its new allocation is told.
    protocol::AllocAnswer answer_for_next() {
        for (auto& [id, node] : cluster.nodes()) {
            cluster.silence(node);
        }
        cluster.run_job(job);
        return answer_for(cluster.live("db").at(0));
    }
    bool survives_collection(const Uuid& id) {
        admin.collect_garbage();
        return cluster.snapshot().alloc(id).has_value();
    }
    static auto reports(const std::string& text) {
        return ::testing::ElementsAre(::testing::HasSubstr(text));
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

TEST_F(Predecessors, APlanDoesNotGiveAnAllocationUpAfterItsNodeHasReturned) {
    raise_level();
    const Uuid first = run_first();
    // The node is ready, and has yet to act on the stop.
    cluster.silence(cluster.node_of(first));
    state::commands::PlanResults late;
    late.plans.emplace_back().stops.push_back(
        {.alloc_id = first, .client_status = model::AllocClientStatus::Lost, .stop = true}
    );
    ASSERT_TRUE(cluster.command(late));
    cluster.run_job(job);
    const Uuid second = cluster.live("db").at(0);
    EXPECT_FALSE(answer_for(second).gone);
    cluster.advance(minutes(2));
    EXPECT_TRUE(cluster.snapshot().alloc(first)->has_stopped());
}

TEST_F(Predecessors, WithoutReplacementAStoppedInstanceStartsAgainWhenItsNodeReturns) {
    const Uuid first = stop_while_disconnected();
    cluster.run_job(job);
    cluster.advance(minutes(1));
    EXPECT_TRUE(cluster.live("db").empty());
    cluster.wake(cluster.node_of(first));
    cluster.advance(minutes(1));
    const state::Snapshot snapshot = cluster.snapshot();
    const state::StickyDisk* disk = state::disk_owned_by(snapshot, cluster.live("db").at(0));
    ASSERT_NE(disk, nullptr);
    EXPECT_EQ(disk->node_id, snapshot.alloc(first)->node_id());
    EXPECT_EQ(disk->generation, 2U);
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

TEST_F(Predecessors, StoppingAnAllocationOnAReadyNodeProvesNothing) {
    const Uuid first = run_first();
    cluster.silence(cluster.node_of(first));
    state::commands::AllocDesiredTransition alloc_stop;
    alloc_stop.items.push_back({first, {.migrate = true, .reschedule = false}});
    ASSERT_TRUE(cluster.command(alloc_stop));
    EXPECT_FALSE(cluster.snapshot().alloc(first)->has_stopped());
}

TEST_F(Predecessors, ALeaseCoversTheStopSequenceAndOutlastsJobStop) {
    group().ephemeral_disk->sticky = false;
    group().disconnect = model::DisconnectStrategy{.stop_on_client_after = minutes(1)};
    group().tasks[0].kill_timeout = minutes(2);
    const Uuid first = run_first();
    cluster.silence(cluster.node_of(first));
    cluster.advance(seconds(40));
    admin.stop("db");
    cluster.run_job(job);
    const Uuid second = cluster.live("db").at(0);
    cluster.advance(minutes(2));
    EXPECT_FALSE(answer_for(second).gone);
    cluster.advance(minutes(2));
    EXPECT_EQ(cluster.snapshot().alloc(first)->row().stop_proof, state::StopProof::Lease);
    EXPECT_TRUE(answer_for(second).gone);
}

TEST_F(Predecessors, ASupersededDiskIsKeptForADay) {
    const Uuid first = run_first();
    admin.drain(cluster.node_of(first).node.id, hours(1));
    cluster.advance(state::kSupersededDiskKept - minutes(1));
    ASSERT_TRUE(cluster.snapshot().alloc(first).has_value());
    EXPECT_TRUE(answer_for(first).disk_needed);
    cluster.advance(hours(1));
    EXPECT_FALSE(cluster.snapshot().alloc(first).has_value());
    EXPECT_EQ(state::disk_owned_by(cluster.snapshot(), first), nullptr);
}

TEST_F(Predecessors, ASupersededDiskOutlastsAForcedCollection) {
    const Uuid first = run_first();
    EXPECT_FALSE(answer_for(first).disk_superseded);
    admin.drain(cluster.node_of(first).node.id, hours(1));
    cluster.advance(minutes(1));
    EXPECT_TRUE(answer_for(first).disk_superseded);
    EXPECT_TRUE(survives_collection(first));
    EXPECT_NE(state::disk_owned_by(cluster.snapshot(), first), nullptr);
}

TEST_F(Predecessors, APurgeReleasesTheDisk) {
    const Uuid first = run_first();
    ASSERT_TRUE(cluster.command(
        state::commands::JobDeregister{.namespace_ = "default", .job_id = "db", .purge = true}
    ));
    cluster.end_alloc(cluster.node_of(first), first, model::AllocClientStatus::Complete);
    EXPECT_FALSE(answer_for(first).disk_needed);
}

TEST_F(Predecessors, ARenamedGroupIsToldOfTheDiskThatItLeavesBehind) {
    const Uuid first = run_first();
    group().name = "renamed";
    EXPECT_THAT(answer_for_next().replaced_data, reports("without the data of group \"g\""));
    cluster.wake(cluster.node_of(first));
    EXPECT_TRUE(survives_collection(first));
    group().name = "g";
    EXPECT_EQ(answer_for_next().disk_from, first);
}

TEST_F(Predecessors, ARenamedGroupStaysWithItsVolume) {
    raise_level();
    group().ephemeral_disk->sticky = false;
    group().volumes["data"] = {.name = "data", .type = "host", .source = "data"};
    for (auto& [id, fake] : cluster.nodes()) {
        const std::string volume = Uuid::derived(id, 1).str();
        fake.node.host_volumes["data"] = {.name = "data", .path = "/data", .id = volume};
        cluster.wake(fake);
        model::HostVolume row;
        row.namespace_ = "default";
        row.id = volume;
        row.name = "data";
        row.node_id = id.str();
        row.state = "ready";
        ASSERT_TRUE(cluster.command(state::commands::HostVolumeUpsert{{row}}));
    }
    const Uuid home = cluster.node_of(run_first()).node.id;
    group().name = "renamed";
    group().affinities.push_back(
        {.l_target = "${node.unique.id}", .r_target = home.str(), .operand = "!=", .weight = 100}
    );
    EXPECT_TRUE(answer_for_next().replaced_data.empty());
    const state::Snapshot snapshot = cluster.snapshot();
    EXPECT_EQ(snapshot.alloc(cluster.live("db").at(0))->node_id(), home);
    EXPECT_EQ(std::ranges::distance(snapshot.host_volume_claims()), 1);
}

TEST_F(Predecessors, TheRecordOutlastsTheCollectionOfADownNode) {
    job.type = "system";
    const Uuid first = run_first();
    testing::FakeNode& node = cluster.node_of(first);
    cluster.silence(node);
    cluster.advance(minutes(2));
    ASSERT_FALSE(survives_collection(first));
    EXPECT_TRUE(describe_collected_owner(cluster.snapshot(), first, node.node.id));
    EXPECT_FALSE(describe_collected_owner(cluster.snapshot(), first, Uuid::derived(Uuid{}, 9)));
}

TEST_F(Predecessors, AGenerationThatTheServersHaveForgottenIsReported) {
    const Uuid first = run_first();
    admin.stop("db");
    model::AllocStatus status{
        .alloc_id = first, .client_status = model::AllocClientStatus::Complete, .disk_generation = 2
    };
    ASSERT_TRUE(cluster.command(state::commands::AllocClientUpdate{.reports = {status}}));
    const protocol::AllocAnswer answer = answer_for_next();
    EXPECT_EQ(answer.disk_from, first);
    EXPECT_THAT(answer.replaced_data, reports("may have hidden generation 2"));
}

TEST_F(Predecessors, AStateWithoutRecordsIsAdoptedAndThenStoresThem) {
    const Uuid first = run_first();
    group().tasks[0].env["RELEASE"] = "next";
    const Uuid second = run_first();
    admin.stop("db");
    for (int round = 0; round < 2; ++round) {
        cluster.restore(cluster.save());
        const state::Snapshot snapshot = cluster.snapshot();
        EXPECT_EQ(snapshot.alloc(first)->row().stop_proof, state::StopProof::Driver);
        const state::StickyDisk* disk = state::current_disk(snapshot, {job, group()});
        ASSERT_NE(disk, nullptr);
        EXPECT_EQ(disk->owner, second);
        EXPECT_EQ(disk->generation, 2U);
        raise_level();
    }
    EXPECT_EQ(answer_for_next().disk_from, second);
}

TEST_F(Predecessors, ADrainNamesTheDisksThatRemain) {
    group().ephemeral_disk->migrate = true;
    const Uuid node = cluster.node_of(run_first()).node.id;
    admin.stop("db");
    admin.drain(node, hours(1));
    cluster.advance(seconds(5));
    EXPECT_EQ(cluster.snapshot().node(node)->events.back().details.at("sticky_disks"), "db.g[0]");
}

TEST_F(Predecessors, ADrainWaitsForTheDiskOfAnAllocationThatIsRescheduled) {
    group().ephemeral_disk->migrate = true;
    group().reschedule_policy = model::ReschedulePolicy{
        .delay = minutes(1), .delay_function = "constant", .unlimited = true
    };
    const Uuid first = run_first();
    testing::FakeNode& node = cluster.node_of(first);
    cluster.end_alloc(node, first, model::AllocClientStatus::Failed);
    admin.drain(node.node.id, hours(1));
    cluster.advance(seconds(30));
    EXPECT_TRUE(cluster.snapshot().node(node.node.id)->drain_strategy);
    cluster.advance(minutes(1));
    EXPECT_FALSE(cluster.snapshot().node(node.node.id)->drain_strategy);
}

TEST_F(Predecessors, TheIndexThatSurvivedScalingDownSurvivesAStop) {
    group().count = 2;
    run_first();
    for (const Uuid& id : cluster.live("db")) {
        if (cluster.snapshot().alloc(id)->name_index() == 0) {
            cluster.end_alloc(cluster.node_of(id), id, model::AllocClientStatus::Failed);
        }
    }
    group().count = 1;
    const Uuid survivor = run_first();
    ASSERT_EQ(cluster.snapshot().alloc(survivor)->name_index(), 1U);
    admin.stop("db");
    admin.collect_garbage();
    EXPECT_EQ(answer_for_next().disk_from, survivor);
}

}  // namespace
}  // namespace nl::server
