// Tests item records and resuming through the leader and the scheduler, in virtual time.
#include "server/runs/job_items.h"

#include "server/nodes/node_evals.h"
#include "server/testing/cluster.h"
#include "server/testing/operator.h"
#include "server/verdicts/verdicts.h"
#include "state/commands/alloc.h"
#include "state/commands/settings.h"
#include "state/features.h"
#include "state/queries/external_dependencies.h"
#include "state/queries/run_values.h"

#include <gtest/gtest.h>

#include <set>
#include <string>
#include <vector>

namespace nl::server {
namespace {

/// One node with four slots. Items take ten seconds. The parameter selects an array with `each`,
/// which is a workflow, or one with a count.
class ItemRecords : public ::testing::TestWithParam<bool> {
protected:
    using Indexes = std::multiset<std::uint32_t>;
    using Status = model::AllocClientStatus;

    ItemRecords() {
        cluster.fate = [this](const model::Allocation& alloc, const model::Job& /*job*/) {
            const std::uint32_t index = cluster.snapshot().alloc(alloc.id)->name_index();
            if (alloc.task_group == "g") {
                started.insert(index);
            }
            return server::testing::FakeFate{
                .ends_after = seconds(10),
                .ends_with = failing.contains(index) ? Status::Failed : Status::Complete,
                .values = {{"n", static_cast<std::int64_t>(index)}}
            };
        };
        cluster.lead();
        EXPECT_TRUE(
            cluster.command(state::commands::ClusterMetaSet{.feature_level = state::kFeatureLevel})
        );
        cluster.add_node(sched::testing::make_node(Uuid::derived(Uuid{}, 1), "n", 100'000, 400));
    }

    static model::Job array(std::int64_t count, std::int64_t memory_mb = 100) {
        model::Job out = sched::testing::make_job("sweep", "batch", count);
        model::TaskGroup& group = out.task_groups[0];
        group.tasks[0].resources = model::Resources{.cpu = 10, .memory_mb = memory_mb};
        group.reschedule_policy = model::ReschedulePolicy{};
        Value::List inputs;
        for (std::int64_t i = 0; i < count; ++i) {
            inputs.emplace_back(fmt::format("file{}", i));
        }
        group.each = GetParam() ? Value(std::move(inputs)) : Value();
        return out;
    }
    /// Registers the job, and returns the items that start within `time`.
    Indexes submit(model::Job job, bool resumes, Duration time = minutes(2)) {
        started.clear();
        job.submit_time = cluster.wall.unix_ns;
        state::commands::JobRegister command;
        command.eval = job_evaluation(job, "job-register", cluster.wall, rng);
        command.job = std::make_shared<const model::Job>(std::move(job));
        command.resume = resumes;
        EXPECT_TRUE(cluster.command(command));
        cluster.advance(time);
        return started;
    }
    JobItems items() {
        const state::Snapshot state = cluster.snapshot();
        const auto job = state.job("default", "sweep");
        return job_items(state, *job, job->status == "dead", ListedItems::All);
    }
    void collect_job() {
        server::testing::Operator(cluster).collect_garbage();
        cluster.advance(seconds(1));
        ASSERT_EQ(cluster.snapshot().job("default", "sweep"), nullptr);
    }
    std::int64_t records() {
        const state::Snapshot state = cluster.snapshot();
        return std::ranges::distance(state::item_records(state));
    }

    server::testing::Cluster cluster;
    Rng rng{7};
    Indexes started;
    std::set<std::uint32_t> failing;
};

INSTANTIATE_TEST_SUITE_P(CountOrEach, ItemRecords, ::testing::Bool());

TEST_P(ItemRecords, TheListFollowsARun) {
    failing = {1};
    submit(array(6), false, seconds(5));
    EXPECT_EQ(items().status, "running");
    EXPECT_EQ(items().running, 4);
    EXPECT_EQ(items().waiting, 2);
    cluster.advance(minutes(1));
    const JobItems ended = items();
    EXPECT_EQ(ended.status, "failed");
    EXPECT_EQ(ended.succeeded, 5);
    const JobItem& item = ended.items.at(1);
    EXPECT_EQ(item.outcome, "failed");
    EXPECT_EQ(item.input, GetParam() ? "file1" : "");
    EXPECT_EQ(item.end_time - item.start_time, seconds(10).ns);
    EXPECT_EQ(item.memory_mb, 100);
}

TEST_P(ItemRecords, ResumingWithMoreMemoryRunsOnlyTheFailures) {
    failing = {1, 4};
    submit(array(6), false);
    failing = {4};
    EXPECT_EQ(submit(array(6, 200), true), (Indexes{1, 4}));
    failing.clear();
    cluster.restore(cluster.save());
    EXPECT_EQ(submit(array(6, 200), true), Indexes{4});
    EXPECT_EQ(items().status, "complete");
    EXPECT_EQ(items().reused, 5);
    EXPECT_EQ(items().items.at(1).job_version, 1U);
    EXPECT_EQ(submit(array(6, 300), true), Indexes{});
    EXPECT_EQ(items().succeeded, 6);
    EXPECT_EQ(submit(array(8, 300), true), (Indexes{6, 7}));
    EXPECT_EQ(
        state::dependency_job_state(cluster.snapshot(), "default", "sweep"),
        state::DependencyJobState::Succeeded
    );
}

TEST_P(ItemRecords, OtherWorkAndAFreshRunKeepNoResults) {
    submit(array(6), false);
    model::Job changed = array(6);
    changed.task_groups[0].tasks[0].env["MODE"] = "new";
    EXPECT_EQ(submit(changed, true).size(), 6U);
    // The data may have changed, so what a fresh run has not reached is not done.
    changed.priority = 60;
    EXPECT_EQ(submit(changed, false, seconds(15)).size(), 6U);
    server::testing::Operator(cluster).stop("sweep");
    cluster.advance(seconds(5));
    EXPECT_EQ(submit(changed, true), (Indexes{4, 5}));
}

TEST_P(ItemRecords, AResumedRunSurvivesALeaderChange) {
    failing = {0, 1, 2, 3, 4};
    submit(array(8), false);
    failing.clear();
    submit(array(8, 200), true, seconds(5));
    cluster.fail_over();
    cluster.advance(minutes(2));
    EXPECT_EQ(started, (Indexes{0, 1, 2, 3, 4}));
    EXPECT_EQ(items().status, "complete");
}

TEST_P(ItemRecords, RecordsOutlastTheJobForThirtyDays) {
    failing = {2};
    submit(array(3), false);
    const state::VersionOfJob first =
        state::version_of_job(*cluster.snapshot().job("default", "sweep"));
    collect_job();
    const JobItems kept =
        recorded_items(cluster.snapshot(), "default", "sweep", first, ListedItems::Failed);
    EXPECT_EQ(kept.status, "failed");
    EXPECT_EQ(kept.total, 3);
    EXPECT_EQ(kept.items.at(0).index, 2);
    failing.clear();
    EXPECT_EQ(submit(array(3), true), Indexes{2});
    EXPECT_EQ(records(), 4);
    for (const auto& [age, left] : {std::pair(hours(24) * 29, 4), std::pair(hours(24) * 31, 0)}) {
        const state::commands::ClusterMetaSet any{.feature_level = state::kFeatureLevel};
        EXPECT_TRUE(cluster.commit(state::make_command(any, cluster.wall + age)));
        EXPECT_EQ(records(), left);
    }
}

TEST_P(ItemRecords, ACountChangeKeepsTheFinishedItemsOfALimitedArray) {
    model::Job limited = array(6);
    limited.task_groups[0].each = {};
    limited.task_groups[0].max_parallel = 2;
    submit(limited, false, seconds(25));
    // A lower count drops an item that has started.
    limited.task_groups[0].count = GetParam() ? 8 : 5;
    const Indexes later = submit(limited, false);
    EXPECT_EQ(later, GetParam() ? (Indexes{6, 7}) : Indexes{});
    EXPECT_EQ(items().status, "complete");
    EXPECT_EQ(items().succeeded, limited.task_groups[0].count);
}

TEST_P(ItemRecords, ALaterStepGetsTheValuesOfReusedItems) {
    const auto with_report = [](model::Job job) {
        model::TaskGroup report = job.task_groups[0];
        report.name = "report";
        report.count = 1;
        report.each = {};
        report.after.push_back({.name = "g"});
        job.task_groups.push_back(report);
        return job;
    };
    failing = {1};
    submit(with_report(array(3)), false);
    failing.clear();
    EXPECT_EQ(submit(with_report(array(3, 200)), true), Indexes{1});
    const state::Snapshot state = cluster.snapshot();
    const model::Run* run = state.latest_run(*state.job("default", "sweep"));
    EXPECT_EQ(run->state, model::RunState::Succeeded);
    EXPECT_EQ(
        state::values_of_step(state, *state.run_step(run->id, "g")).at("n"),
        Value(Value::List{0, 1, 2})
    );
}

TEST_P(ItemRecords, AnInputKeepsItsResultWhenItMoves) {
    model::Job job = array(2);
    job.task_groups[0].each = Value::List{"b", "c"};
    // Output files are stored by index.
    job.task_groups[0].output =
        GetParam() ? std::vector<std::string>{"out"} : std::vector<std::string>{};
    submit(job, false);
    job.task_groups[0].count = 4;
    job.task_groups[0].each = Value::List{"b", "a", "c", "c"};
    EXPECT_EQ(submit(job, true), GetParam() ? (Indexes{1, 2, 3}) : (Indexes{1, 3}));
}

TEST_P(ItemRecords, ATimeoutIsAFailureThatCanBeRetried) {
    model::Job job = array(1);
    job.task_groups[0].each = {};
    job.task_groups[0].max_run_duration = seconds(5);
    submit(job, false, seconds(5));
    const Uuid id = cluster.live("sweep").at(0);
    cluster.node_of(id).tasks.at(id).ends.reset();
    state::commands::AllocClientUpdate update;
    update.reports.push_back(
        {.alloc_id = id,
         .client_status = Status::Complete,
         .client_description = std::string(model::kOutOfTime)}
    );
    EXPECT_TRUE(cluster.command(update));
    const auto outcome = [&] {
        return state::dependency_job_state(cluster.snapshot(), "default", "sweep");
    };
    EXPECT_EQ(items().items.at(0).outcome, "timed out");
    EXPECT_EQ(outcome(), state::DependencyJobState::Failed);
    const state::Snapshot state = cluster.snapshot();
    EXPECT_EQ(job_verdict(state, *state.job("default", "sweep"), cluster.wall).cause, "too-slow");
    if (GetParam()) {
        submit(job, true);
    } else {
        state::commands::AllocDesiredTransition retry;
        retry.items.emplace_back().alloc_id = id;
        retry.items.back().transition.force_reschedule = true;
        retry.evals.push_back(job_evaluation(job, "job-register", cluster.wall, rng));
        EXPECT_TRUE(cluster.command(retry));
        cluster.advance(minutes(1));
    }
    EXPECT_EQ(items().status, "complete");
    EXPECT_EQ(outcome(), state::DependencyJobState::Succeeded);
}

TEST(ItemInputs, AnyValueBecomesBoundedText) {
    const Value::List inputs{
        "a b",
        Value::Map{{"k", Value::List{1, true, "q\"\n"}}},
        std::string(5000, 'x') + "1",
        std::string(5000, 'x') + "2"
    };
    EXPECT_EQ(state::input_text(&inputs, 0), "a b");
    EXPECT_EQ(state::input_text(&inputs, 1), R"({"k":[1,true,"q\"\u000a"]})");
    EXPECT_LT(state::input_text(&inputs, 2).size(), 1100U);
    EXPECT_NE(state::input_text(&inputs, 2), state::input_text(&inputs, 3));
}

}  // namespace
}  // namespace nl::server
