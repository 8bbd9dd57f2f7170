// Tests numbers, dependencies, holds and the cancelling and requeueing of items through the leader
// and the scheduler, in virtual time.

#include "model/runs/stored_inputs.h"
#include "model/runs/submission_numbers.h"
#include "model/runs/submitted.h"
#include "model/runs/submitter.h"
#include "server/evals/stale_placements.h"
#include "server/nodes/node_evals.h"
#include "server/runs/job_items.h"
#include "server/testing/cluster.h"
#include "server/testing/operator.h"
#include "state/commands/alloc.h"
#include "state/commands/children.h"
#include "state/commands/run.h"
#include "state/commands/settings.h"
#include "state/queries/items.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <set>
#include <string>
#include <vector>

namespace nl::server {
namespace {

/// One node with two cores. Items take ten seconds.
class SubmissionLab {
public:
    using Status = model::AllocClientStatus;
    using Starts = std::vector<std::string>;

    SubmissionLab() {
        cluster.fate = [this](const model::Allocation& alloc, const model::Job& job) {
            const std::uint32_t index = cluster.snapshot().alloc(alloc.id)->name_index();
            const std::string name = fmt::format("{}{}", job.id, index);
            starts.push_back(
                name + std::string(static_cast<std::size_t>(alloc.item_restarts), '+')
            );
            return server::testing::FakeFate{
                .ends_after = item_time,
                .ends_with = failing.contains(name) ? Status::Failed : Status::Complete
            };
        };
        cluster.lead();
        model::Node row = sched::testing::make_node(Uuid::derived(Uuid{}, 1), "n", 2000, 1000);
        row.node_resources->cpu->total_cpu_cores = 2;
        row.node_resources->cpu->reservable_cpu_cores = {0, 1};
        row.attributes["driver.user"] = "1";
        row.attributes[model::kItemCoresAttribute] = "true";
        row.attributes[model::kSequencesAttribute] = "true";
        row.drivers[model::kUserDriver] = {.detected = true, .healthy = true};
        node = &cluster.add_node(row);
    }

    static model::Job command(std::string id, std::int64_t count = 1) {
        model::Job job = sched::testing::make_job(std::move(id), "batch", count);
        model::TaskGroup& group = job.task_groups[0];
        group.tasks[0].driver = model::kUserDriver;
        group.tasks[0].resources = model::Resources{.cores = 1, .memory_mb = 10};
        group.reschedule_policy = model::ReschedulePolicy{};
        if (count > 1) {
            group.each = Value(Value::List(static_cast<std::size_t>(count), Value("input")));
        }
        return job;
    }
    static model::Job after(model::Job job, const std::string& other, const std::string& until) {
        job.after.push_back({std::string(model::kSubmissionDependency) + other, until});
        return job;
    }
    /// An array as `job submit` marks it.
    static model::Job submitted_array(std::int64_t count, std::int64_t max_failures = 0) {
        model::Job job = command("a", count);
        job.meta[model::kSubmittedMeta] = model::kSubmittedDetached;
        if (max_failures > 0) {
            job.meta[model::kMaxFailuresMeta] = std::to_string(max_failures);
        }
        return job;
    }
    void submit_short_items(std::int64_t count) {
        ASSERT_TRUE(cluster.command(state::commands::ClusterMetaSet{.feature_level = 15}));
        item_time = milliseconds(50);
        model::Job job = submitted_array(count);
        job.task_groups[0].tasks[0].restart_policy = model::RestartPolicy{};
        submit(std::move(job));
    }
    static model::Job with_memory(model::Job job, std::int64_t memory_mb) {
        job.task_groups[0].tasks[0].resources->memory_mb = memory_mb;
        return job;
    }
    static model::Job with_retry(model::Job job) {
        job.task_groups[0].reschedule_policy = model::ReschedulePolicy{
            .attempts = 1, .interval = hours(24), .delay = seconds(5), .delay_function = "constant"
        };
        return job;
    }

    void submit(model::Job job, bool holds = false) {
        state::commands::JobRegister registration;
        Value& each = job.task_groups[0].each;
        if (each.as_list() != nullptr && each.as_list()->size() > model::kListedInputsMax) {
            registration.inputs = model::pack_inputs(*each.as_list());
            each = model::each_of(*registration.inputs);
        }
        registration.hold = holds;
        registration.resume = cluster.snapshot().job("default", job.id) != nullptr;
        if (!registration.resume) {
            state::VariableRow& environment = registration.environment.ensure();
            environment.meta.namespace_ = "default";
            environment.meta.path = model::environment_path(job.id);
        }
        job.submit_time = cluster.wall.unix_ns;
        registration.eval = job_evaluation(job, "job-register", cluster.wall, rng);
        registration.job = std::make_shared<const model::Job>(std::move(job));
        EXPECT_TRUE(cluster.command(registration));
        cluster.advance(seconds(1));
    }
    void resume(const std::string& id) { submit(stored(id)); }
    void control(const std::string& id, state::commands::RunControl change) {
        const state::Snapshot state = cluster.snapshot();
        change.run = state.latest_run(stored(id))->id;
        change.evals.push_back(job_evaluation(stored(id), "alloc-stop", cluster.wall, rng));
        EXPECT_TRUE(cluster.command(change));
        cluster.advance(seconds(1));
    }
    /// As `job again` does for a job with one step.
    void again(const std::string& id) {
        control(id, {.again = {{.step = stored(id).task_groups[0].name, .whole = true}}});
    }
    void cancel(const std::string& id, std::vector<std::uint32_t> indexes) {
        control(id, {.cancelled_items = std::move(indexes)});
    }
    void requeue(const Uuid& alloc) {
        const model::Job job = cluster.snapshot().alloc(alloc)->job();
        EXPECT_TRUE(cluster.command(state::commands::AllocDesiredTransition{
            .items = {{.alloc_id = alloc, .requeue = true}},
            .evals = {job_evaluation(job, "alloc-stop", cluster.wall, rng)}
        }));
        cluster.advance(seconds(1));
    }
    void purge(const std::string& id) {
        EXPECT_TRUE(cluster.command(state::commands::JobDeregister{
            .namespace_ = "default",
            .job_id = id,
            .purge = true,
            .eval = job_evaluation(stored(id), "job-deregister", cluster.wall, rng)
        }));
        cluster.advance(seconds(1));
    }
    void collect_garbage() {
        server::testing::Operator(cluster).collect_garbage();
        cluster.advance(seconds(1));
    }
    /// The node does not learn of the stop, so its tasks go on until they end by themselves.
    void delay_stops() { node->partition = server::testing::FakeNode::Partition::FromLeader; }
    void reconnect() {
        node->partition = server::testing::FakeNode::Partition::None;
        cluster.wake(*node);
    }

    model::Job stored(const std::string& id) {
        const state::Snapshot state = cluster.snapshot();
        return *launched_version(state, state.job("default", id));
    }
    JobItems items(const std::string& id) {
        const state::Snapshot state = cluster.snapshot();
        const bool is_over = state.job("default", id)->status == "dead";
        return job_items(state, stored(id), is_over, ListedItems::All);
    }
    /// Returns, for example, "failed: succeeded failed".
    std::string outcomes(const std::string& id) {
        const JobItems all = items(id);
        std::string out = all.status + ":";
        for (const JobItem& item : all.items) {
            out += " " + item.outcome;
        }
        return out;
    }
    /// Returns the items that have started since the last call, with a "+" for each restart.
    Starts take_starts(Duration time = minutes(2)) {
        cluster.advance(time);
        std::ranges::sort(starts);
        return std::exchange(starts, {});
    }

    server::testing::Cluster cluster;
    server::testing::FakeNode* node{};
    Rng rng{7};
    Duration item_time = seconds(10);
    Starts starts;
    std::set<std::string> failing;
};

class SubmissionControls : public ::testing::Test, public SubmissionLab {};

TEST_F(SubmissionControls, ALateCancellationSparesItemsThatHavePassed) {
    submit_short_items(9000);
    const std::vector<JobItem> listed = items("a").items;
    const auto passed = std::ranges::find_if(listed, [](const JobItem& item) {
        return item.outcome == "succeeded" && model::sequence_place(item.alloc_id);
    });
    ASSERT_NE(passed, listed.end());
    ASSERT_GT(items("a").waiting, 0);
    cancel("a", {static_cast<std::uint32_t>(passed->index)});
    cluster.advance(minutes(1));
    EXPECT_EQ(items("a").succeeded, 9000);
    EXPECT_EQ(items("a").cancelled, 0);
}

TEST_F(SubmissionControls, APlanFromBeforeAPauseStartsNoItem) {
    submit(submitted_array(9));
    model::Plan plan;
    plan.job = cluster.snapshot().job("default", "a");
    plan.placements.push_back({.number = 7, .name_index = 5});
    EXPECT_TRUE(stale_placements(cluster.snapshot(), plan, cluster.wall).empty());
    ASSERT_TRUE(cluster.command(
        state::commands::ChildrenControl{.namespace_ = "default", .parent_id = "a", .pause = true}
    ));
    EXPECT_EQ(stale_placements(cluster.snapshot(), plan, cluster.wall).size(), 1U);
}

TEST_F(SubmissionControls, APurgedLargeArrayDisplacesNoOtherRecords) {
    constexpr std::int64_t kCount = state::kItemRecordsMax + 1000;
    submit(command("earlier", 3));
    cluster.advance(minutes(1));
    submit_short_items(kCount);
    cluster.advance(minutes(2));
    ASSERT_EQ(items("a").succeeded, kCount);
    purge("a");
    submit(command("later"));
    const state::Snapshot state = cluster.snapshot();
    EXPECT_EQ(std::ranges::distance(state::item_records(state.tables(), "default", "earlier")), 3);
}

TEST_F(SubmissionControls, NumbersAreConsecutiveAndLast) {
    failing = {"b1"};
    submit(command("a"));
    submit(command("b", 3));
    cluster.advance(minutes(1));
    purge("a");
    cluster.restore(cluster.save());
    model::Job forged = command("c");
    forged.meta[model::kNumbersMeta] = "1-1";
    submit(forged);
    EXPECT_EQ(items("c").number, 5);

    take_starts();
    model::Job again = stored("b");
    again.meta.clear();
    submit(again);
    EXPECT_EQ(take_starts(), Starts{"b1+"});
    EXPECT_EQ(items("b").number, 2);
    EXPECT_EQ(items("b").items.at(2).number, 4);
    EXPECT_EQ(model::item_number(stored("b"), 3), 0);
}

TEST_F(SubmissionControls, EachConditionStartsOrEndsItsJob) {
    failing = {"bad1"};
    submit(command("good"));
    submit(command("bad", 2));
    for (const std::string other : {"good", "bad"}) {
        for (const std::string until : {"succeeded", "completed", "failed"}) {
            submit(after(command(fmt::format("{}-{}", other, until)), other, until));
        }
    }
    EXPECT_EQ(items("bad-failed").reason, "waits for job bad to fail");
    cluster.fail_over();
    const Starts expected{
        "bad-completed0",
        "bad-failed0",
        "bad0",
        "bad1",
        "good-completed0",
        "good-succeeded0",
        "good0"
    };
    EXPECT_EQ(take_starts(), expected);
    EXPECT_EQ(outcomes("bad-succeeded"), "stopped: stopped");
    EXPECT_EQ(items("bad-succeeded").reason, "it did not start, because job bad failed");
    EXPECT_EQ(items("good-failed").reason, "it did not start, because job good succeeded");
}

TEST_F(SubmissionControls, AFailureEndsAChainThatCanBeResumed) {
    failing = {"a0"};
    submit(command("a"));
    submit(command("other"));
    submit(after(after(command("b", 2), "other", "succeeded"), "a", "succeeded"));
    submit(after(command("c"), "b", "succeeded"));
    EXPECT_EQ(take_starts(), (Starts{"a0", "other0"}));
    EXPECT_EQ(items("c").reason, "it did not start, because job b was stopped");

    resume("b");
    EXPECT_EQ(outcomes("b"), "stopped: stopped stopped");
    failing.clear();
    for (const char* id : {"a", "b", "c"}) {
        resume(id);
    }
    EXPECT_EQ(take_starts(seconds(1)), Starts{"a0+"});
    EXPECT_EQ(take_starts(), (Starts{"b0", "b1", "c0"}));
    EXPECT_EQ(outcomes("c"), "complete: succeeded");
}

TEST_F(SubmissionControls, AJobThatHasNeverBegunAlwaysChecksItsPredecessors) {
    failing = {"a0"};
    submit(command("a"));
    submit(after(command("b"), "a", "succeeded"));
    EXPECT_EQ(take_starts(), Starts{"a0"});
    again("b");
    EXPECT_EQ(take_starts(), Starts{});
    EXPECT_EQ(items("b").reason, "it did not start, because job a failed");
    failing.clear();
    resume("a");
    again("b");
    EXPECT_EQ(take_starts(seconds(1)), Starts{"a0+"});
    EXPECT_EQ(take_starts(), Starts{"b0"});
}

TEST_F(SubmissionControls, AJobThatHasBegunNeedsNoPredecessor) {
    failing = {"a0", "b0"};
    submit(command("a"));
    submit(after(command("b"), "a", "failed"));
    EXPECT_EQ(take_starts(), (Starts{"a0", "b0"}));
    failing = {"b0"};
    resume("a");
    take_starts();
    resume("b");
    EXPECT_EQ(take_starts().size(), 1U);
    purge("a");
    again("b");
    EXPECT_EQ(take_starts().size(), 1U);
}

TEST_F(SubmissionControls, AJobThatHasBegunHeedsAPredecessorThatRunsAgain) {
    failing = {"b0"};
    submit(command("a", 2));
    submit(after(command("b"), "a", "succeeded"));
    take_starts();
    failing = {"a0"};
    again("a");
    resume("b");
    EXPECT_EQ(take_starts().size(), 2U);
    EXPECT_EQ(items("b").reason, "it did not start, because job a failed");
}

TEST_F(SubmissionControls, ASuccessOutlastsItsJob) {
    submit(command("single"));
    submit(command("array", 2));
    submit(command("stopped"));
    take_starts();
    server::testing::Operator(cluster).stop("stopped");
    submit(after(command("x"), "stopped", "succeeded"));
    EXPECT_EQ(take_starts(), Starts{"x0"});
    collect_garbage();
    ASSERT_EQ(cluster.snapshot().job("default", "single"), nullptr);
    ASSERT_EQ(cluster.snapshot().job("default", "array"), nullptr);
    submit(after(after(command("y"), "single", "succeeded"), "array", "succeeded"));
    EXPECT_EQ(take_starts(), Starts{"y0"});
}

TEST_F(SubmissionControls, APredecessorIsKeptWhileAJobWaitsForIt) {
    submit(command("a"));
    submit(after(command("b"), "a", "succeeded"), true);
    EXPECT_EQ(take_starts(), Starts{"a0"});
    EXPECT_EQ(items("b").reason, "it is on hold");
    collect_garbage();
    EXPECT_NE(cluster.snapshot().job("default", "a"), nullptr);
    cluster.fail_over();
    control("b", {.pause = false});
    EXPECT_EQ(take_starts(), Starts{"b0"});
    collect_garbage();
    EXPECT_EQ(cluster.snapshot().job("default", "a"), nullptr);
}

TEST_F(SubmissionControls, APurgedPredecessorEndsTheWait) {
    submit(command("busy", 2));
    submit(command("a"));
    submit(after(command("b"), "a", "succeeded"));
    submit(after(command("c"), "a", "completed"));
    purge("a");
    EXPECT_EQ(take_starts(), (Starts{"busy0", "busy1", "c0"}));
    EXPECT_EQ(items("b").reason, "it did not start, because job a no longer exists");
}

TEST_F(SubmissionControls, ADependencyOfAJobFileKeepsWaitingAfterAFailure) {
    failing = {"a0"};
    submit(command("a"));
    model::Job job = command("b");
    job.after.push_back({"job.a", ""});
    submit(job);
    EXPECT_EQ(take_starts(), Starts{"a0"});
    EXPECT_EQ(outcomes("b"), "pending: waiting");
}

TEST_F(SubmissionControls, AnArrayEndsWithoutItsCancelledItemsAndResumesThem) {
    submit(command("a", 4));
    cancel("a", {0, 3});
    EXPECT_EQ(outcomes("a"), "running: cancelled running running cancelled");
    cluster.fail_over();
    EXPECT_EQ(take_starts(), (Starts{"a0", "a1", "a2"}));
    EXPECT_EQ(outcomes("a"), "stopped: cancelled succeeded succeeded cancelled");
    resume("a");
    EXPECT_EQ(take_starts(), (Starts{"a0+", "a3"}));
    EXPECT_EQ(items("a").status, "complete");
}

TEST_F(SubmissionControls, ACancelledItemHoldsItsPlaceUntilItExitsAndItsExitCodeDoesNotCount) {
    model::Job job = command("a", 2);
    job.task_groups[0].max_parallel = 1;
    submit(job);
    const Uuid first = cluster.live("a").at(0);
    delay_stops();
    cancel("a", {0});
    EXPECT_EQ(outcomes("a"), "running: running waiting");
    cluster.end_alloc(*node, first, Status::Complete);
    reconnect();
    cluster.advance(minutes(1));
    EXPECT_EQ(outcomes("a"), "stopped: cancelled succeeded");
    purge("a");
    const state::Snapshot state = cluster.snapshot();
    EXPECT_EQ((*state::item_records(state).begin()).outcome, model::ItemOutcome::Cancelled);
}

TEST_F(SubmissionControls, CancellingSparesSuccessesAndEndsRetries) {
    failing = {"a1"};
    submit(with_retry(command("a", 2)));
    cluster.advance(seconds(10));
    EXPECT_EQ(outcomes("a"), "running: succeeded waiting");
    cancel("a", {0, 1});
    EXPECT_EQ(take_starts(), (Starts{"a0", "a1"}));
    EXPECT_EQ(outcomes("a"), "stopped: succeeded cancelled");
}

TEST_F(SubmissionControls, AnArrayWhoseItemsAreAllCancelledStopsWaiting) {
    submit(command("busy", 2));
    submit(command("queued", 2));
    submit(command("held", 2), true);
    for (const char* id : {"queued", "held"}) {
        cancel(id, {0, 1});
        EXPECT_EQ(outcomes(id), "stopped: cancelled cancelled");
        EXPECT_EQ(cluster.snapshot().job("default", id)->status, "dead") << id;
    }
}

TEST_F(SubmissionControls, ResumingARunningArrayRestoresItsCancelledItems) {
    submit(command("a", 4));
    cancel("a", {0, 3});
    resume("a");
    EXPECT_EQ(take_starts(), (Starts{"a0", "a0+", "a1", "a2", "a3"}));
    EXPECT_EQ(items("a").status, "complete");
}

TEST_F(SubmissionControls, ARequeuedItemStartsAgainOnlyAfterItHasExited) {
    for (const Status status : {Status::Complete, Status::Failed}) {
        const std::string id = status == Status::Failed ? "f" : "c";
        submit(command(id));
        const Uuid first = cluster.live(id).at(0);
        delay_stops();
        requeue(first);
        EXPECT_TRUE(cluster.live(id).empty());
        cluster.end_alloc(*node, first, status);
        reconnect();
        EXPECT_EQ(take_starts(), (Starts{id + "0", id + "0+"}));
        EXPECT_EQ(outcomes(id), "complete: succeeded");
    }
}

TEST_F(SubmissionControls, RequeueingNeitherUsesNorReturnsAnAttempt) {
    failing = {"a0"};
    submit(with_retry(command("a")));
    requeue(cluster.live("a").at(0));
    EXPECT_EQ(take_starts(seconds(16)), (Starts{"a0", "a0+", "a0++"}));
    requeue(cluster.live("a").at(0));
    EXPECT_EQ(take_starts(), Starts{"a0+++"});
    EXPECT_EQ(outcomes("a"), "failed: failed");
}

TEST_F(SubmissionControls, NewLimitsApplyToTheFailedAndUnstartedItemsOfTheSameRun) {
    failing = {"a1"};
    submit(submitted_array(6));
    EXPECT_EQ(take_starts(seconds(12)), (Starts{"a0", "a1", "a2", "a3"}));
    failing.clear();
    submit(with_memory(stored("a"), 20));
    cluster.restore(cluster.save());
    EXPECT_EQ(stored("a").version, 0U);
    EXPECT_EQ(outcomes("a"), "running: succeeded waiting running running waiting waiting");
    for (const Uuid& id : cluster.live("a")) {
        EXPECT_EQ(cluster.snapshot().alloc(id)->group().tasks[0].resources->memory_mb, 10);
    }
    EXPECT_EQ(take_starts().size(), 3U);
    std::vector<std::int64_t> memory;
    for (const JobItem& item : items("a").items) {
        memory.push_back(item.memory_mb);
    }
    EXPECT_EQ(memory, (std::vector<std::int64_t>{10, 20, 10, 10, 20, 20}));
    EXPECT_EQ(items("a").status, "complete");
}

TEST_F(SubmissionControls, AnItemThatFailsUnderItsOldLimitsRunsOnceMore) {
    failing = {"a0"};
    submit(submitted_array(2));
    submit(with_memory(stored("a"), 20));
    EXPECT_EQ(take_starts().size(), 3U);
    EXPECT_EQ(outcomes("a"), "failed: failed succeeded");
    EXPECT_EQ(items("a").items.at(0).memory_mb, 20);
}

TEST_F(SubmissionControls, AnArrayHaltsAtItsFailureLimitUntilItIsResumed) {
    failing = {"a0", "a1"};
    model::Job job = submitted_array(5, 2);
    job.task_groups[0].max_parallel = 1;
    submit(job);
    EXPECT_EQ(take_starts(), (Starts{"a0", "a1"}));
    EXPECT_EQ(outcomes("a"), "failed: failed failed stopped stopped stopped");
    failing = {"a4"};
    resume("a");
    EXPECT_EQ(take_starts().size(), 5U);

    // The limit is not a part of the work, so changing it repeats no success.
    failing.clear();
    submit(submitted_array(5));
    EXPECT_EQ(take_starts(), Starts{"a4+"});
    EXPECT_EQ(items("a").status, "complete");
}

TEST(SubmissionHistories, AnArrayEndsAndNoItemRunsTwiceAtOnce) {
    constexpr std::uint32_t kItems = 8;
    for (std::uint64_t seed = 0; seed < 60; ++seed) {
        SCOPED_TRACE(seed);
        Rng draw(seed);
        SubmissionLab lab;
        lab.failing = {"a2", "a5"};
        lab.cluster.log_delay = [&] { return milliseconds(std::int64_t{1} << draw.below(12)); };
        lab.cluster.watch = [](const state::Snapshot& state) {
            std::set<std::uint32_t> running;
            for (const state::AllocView alloc : state.allocs_of_job("default", "a")) {
                EXPECT_TRUE(alloc.client_terminal() || running.insert(alloc.name_index()).second);
            }
        };
        model::Job job = SubmissionLab::with_retry(SubmissionLab::submitted_array(kItems));
        job.task_groups[0].max_parallel = static_cast<std::int64_t>(draw.below(3));
        lab.submit(job);
        for (int step = 0; step < 12; ++step) {
            const auto live = lab.cluster.live("a");
            const std::uint64_t action = draw.below(8);
            if (action < 3) {
                lab.cancel("a", {static_cast<std::uint32_t>(draw.below(kItems))});
            } else if (action < 6 && !live.empty()) {
                lab.requeue(live.at(draw.below(live.size())));
            } else if (action == 6) {
                const auto memory_mb = static_cast<std::int64_t>(10 + draw.below(2));
                lab.submit(SubmissionLab::with_memory(lab.stored("a"), memory_mb));
            } else {
                lab.cluster.fail_over();
            }
            lab.cluster.advance(milliseconds(static_cast<std::int64_t>(draw.below(9000))));
        }
        lab.cluster.advance(minutes(10));
        const JobItems items = lab.items("a");
        EXPECT_EQ(lab.cluster.snapshot().job("default", "a")->status, "dead");
        EXPECT_EQ(items.succeeded + items.failed + items.cancelled, kItems) << lab.outcomes("a");
        const char* const status = items.failed > 0      ? "failed"
                                   : items.cancelled > 0 ? "stopped"
                                                         : "complete";
        EXPECT_EQ(items.status, status);
    }
}

}  // namespace
}  // namespace nl::server
