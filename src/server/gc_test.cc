// What is collected and what is kept: thresholds, retention, bounded entries of the log.

#include "server/gc.h"

#include "server/nodes/node_evals.h"
#include "server/testing/cluster.h"
#include "server/testing/operator.h"
#include "state/commands/eval.h"
#include "state/commands/job.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <set>

namespace nl::server {
namespace {

using sched::testing::make_job;
using sched::testing::make_node;
using testing::Cluster;

void begin(Cluster& cluster) {
    cluster.lead();
    cluster.add_node(make_node(Uuid::derived(Uuid{}, 1), "n1", 40'000, 80'000)).ends_with =
        model::AllocClientStatus::Complete;
}

void dispatch(Cluster& cluster, int n) {
    model::Job child = *cluster.snapshot().job("default", "parent");
    child.parent_id = "parent";
    child.id = fmt::format("parent/dispatch-{:03}", n);
    child.name = child.id;
    child.dispatched = true;
    child.status.clear();
    cluster.run_job(std::move(child));
}

model::Job parent(std::optional<model::Retain> retain) {
    model::Job job = make_job("parent", "batch", 1);
    job.parameterized_job = model::ParameterizedJobConfig{.payload = "optional"};
    if (retain) {
        job.retain = *retain;
    }
    return job;
}

std::set<std::string> children(Cluster& cluster) {
    std::set<std::string> out;
    const auto snapshot = cluster.snapshot();
    for (const state::JobRow& row : snapshot.jobs_of_parent("default", "parent")) {
        out.insert(row.job->id.substr(row.job->id.rfind('-') + 1));
    }
    return out;
}

TEST(Gc, FinishedRunsGoAfterTheirThresholds) {
    Cluster cluster;
    begin(cluster);
    cluster.run_job(make_job("once", "batch", 2));
    cluster.advance(hours(20));
    EXPECT_NE(cluster.snapshot().job("default", "once"), nullptr)
        << "evaluations keep it for a day";
    cluster.advance(hours(6));
    const auto snapshot = cluster.snapshot();
    EXPECT_EQ(snapshot.job("default", "once"), nullptr);
    EXPECT_TRUE(snapshot.evals().empty());
    EXPECT_TRUE(snapshot.allocs().empty());
}

TEST(Gc, AServiceWithoutAllocationsStaysUntilItIsStopped) {
    Cluster cluster;
    begin(cluster);
    cluster.run_job(make_job("scaled-to-0", "service", 0));
    cluster.advance(hours(24 * 30));
    const auto job = cluster.snapshot().job("default", "scaled-to-0");
    ASSERT_NE(job, nullptr);
    EXPECT_EQ(job->status, "dead");
    state::commands::JobDeregister stop{.namespace_ = "default", .job_id = "scaled-to-0"};
    Rng rng(1);
    stop.eval = job_evaluation(*job, "job-deregister", cluster.wall, rng);
    ASSERT_TRUE(cluster.commit(state::make_command(stop, cluster.wall)).has_value());
    cluster.advance(hours(24 * 2));
    EXPECT_EQ(cluster.snapshot().job("default", "scaled-to-0"), nullptr);
}

TEST(Gc, AServiceWithATimeToLiveGoesByItself) {
    Cluster cluster;
    begin(cluster);
    model::Job preview = make_job("preview", "service", 0);
    preview.ttl = hours(1);
    cluster.run_job(preview);
    cluster.advance(hours(24 * 2));
    EXPECT_EQ(cluster.snapshot().job("default", "preview"), nullptr);
}

TEST(Gc, TheLastRunsAreKeptAndOlderOnesGoAtOnce) {
    Cluster cluster;
    begin(cluster);
    cluster.run_job(parent(model::Retain{.runs = 3}));
    for (int n = 1; n <= 7; ++n) {
        dispatch(cluster, n);
    }
    cluster.advance(minutes(6));
    EXPECT_EQ(children(cluster), (std::set<std::string>{"005", "006", "007"}));
    cluster.advance(hours(24 * 30));
    EXPECT_EQ(children(cluster), (std::set<std::string>{"005", "006", "007"}));
    EXPECT_EQ(cluster.snapshot().allocs().count(), 3U) << "their allocations stay with them";
    dispatch(cluster, 8);
    cluster.advance(minutes(6));
    EXPECT_EQ(children(cluster), (std::set<std::string>{"006", "007", "008"}));
}

TEST(Gc, ARunIsKeptForItsAge) {
    Cluster cluster;
    begin(cluster);
    cluster.run_job(parent(model::Retain{.runs = 10, .age = hours(72)}));
    dispatch(cluster, 1);
    cluster.advance(hours(71));
    EXPECT_EQ(children(cluster).size(), 1U);
    cluster.advance(hours(2));
    EXPECT_TRUE(children(cluster).empty());
}

TEST(Gc, AStoppedBatchJobIsRetainedForItsAge) {
    Cluster cluster;
    begin(cluster);
    model::Job job = make_job("array", "batch", 2);
    job.retain = model::Retain{.age = hours(72)};
    cluster.run_job(job);
    testing::Operator(cluster).stop("array");
    cluster.advance(hours(71));
    EXPECT_NE(cluster.snapshot().job("default", "array"), nullptr);
    cluster.advance(hours(2));
    EXPECT_EQ(cluster.snapshot().job("default", "array"), nullptr);
}

TEST(Gc, AnOperatorDoesNotCollectWhatIsToBeKept) {
    Cluster cluster;
    begin(cluster);
    cluster.run_job(parent(model::Retain{.runs = 1}));
    dispatch(cluster, 1);
    dispatch(cluster, 2);
    cluster.run_job(make_job("once", "batch", 1));
    Gc gc({});
    for (const state::Command& command : gc.collect(cluster.snapshot(), cluster.wall, true)) {
        ASSERT_TRUE(cluster.commit(command).has_value());
    }
    EXPECT_EQ(children(cluster), (std::set<std::string>{"002"}));
    EXPECT_EQ(cluster.snapshot().job("default", "once"), nullptr);
}

TEST(Gc, AJobWithANamedVersionStays) {
    Cluster cluster;
    begin(cluster);
    cluster.run_job(make_job("named", "batch", 1));
    state::commands::JobVersionTagSet name{.namespace_ = "default", .job_id = "named"};
    name.tag.ensure().name = "good";
    ASSERT_TRUE(cluster.commit(state::make_command(name, cluster.wall)).has_value());
    cluster.run_job(make_job("once", "batch", 1));
    cluster.advance(hours(26));
    EXPECT_EQ(cluster.snapshot().job("default", "once"), nullptr);
    EXPECT_NE(cluster.snapshot().job("default", "named"), nullptr);
    EXPECT_TRUE(cluster.snapshot().evals().empty());
}

TEST(Gc, OlderVersionsOfALiveBatchJobAreCollected) {
    Cluster cluster;
    begin(cluster);
    model::Job job = make_job("report", "batch", 1);
    for (const char* version : {"0", "1", "2"}) {
        job.task_groups[0].tasks[0].env["VERSION"] = version;
        cluster.run_job(job);
    }
    // One of the last version's two allocations finishes, and the other keeps the job alive.
    testing::FakeNode& node = cluster.nodes().begin()->second;
    node.ends_with.reset();
    job.task_groups[0].count = 2;
    cluster.run_job(job);
    cluster.end_alloc(node, cluster.live("report").at(0), model::AllocClientStatus::Complete);
    cluster.advance(hours(26));
    std::multiset<std::uint64_t> versions;
    const auto snapshot = cluster.snapshot();
    for (const state::AllocView alloc : snapshot.allocs()) {
        versions.insert(alloc.job().version);
    }
    EXPECT_EQ(versions, (std::multiset<std::uint64_t>{3, 3}));
    EXPECT_EQ(snapshot.evals().count(), 1U);
}

TEST(Gc, EntriesAreBoundedAndTheRestFollows) {
    LeaderOptions options;
    options.gc.max_per_command = 10;
    Cluster cluster(options);
    begin(cluster);
    for (int n = 0; n < 60; ++n) {
        cluster.run_job(make_job(fmt::format("j{}", n), "batch", 1));
    }
    std::size_t largest = 0;
    cluster.lose = [&](const state::Command& command) {
        if (command.type == state::CommandType::EvalDelete) {
            const auto body = *decode<state::commands::EvalDelete>(command.body.bytes);
            largest = std::max(largest, body.evals.size() + body.allocs.size());
        }
        return false;
    };
    cluster.advance(hours(26));
    EXPECT_TRUE(cluster.snapshot().allocs().empty());
    EXPECT_GT(largest, 0U);
    EXPECT_LE(largest, 12U) << "an evaluation and its allocations are not torn apart";
}

}  // namespace
}  // namespace nl::server
