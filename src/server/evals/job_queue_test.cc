// Tests the queue through the leader and the scheduler, in virtual time.
#include "server/evals/job_queue.h"

#include "server/nodes/node_evals.h"
#include "server/testing/cluster.h"
#include "server/testing/operator.h"
#include "server/verdicts/verdicts.h"
#include "state/commands/children.h"
#include "state/commands/eval.h"
#include "state/commands/quota.h"
#include "state/commands/records.h"
#include "state/commands/settings.h"
#include "state/features.h"
#include "state/queries/external_dependencies.h"
#include "state/queries/quotas.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <string>
#include <vector>

namespace nl::server {
namespace {

/// A cluster whose nodes have slots of 100 MiB. Jobs run until they are told how long to take.
class Queueing : public ::testing::Test {
protected:
    using Names = std::vector<std::string>;
    using Status = model::AllocClientStatus;

    Queueing() {
        cluster.fate = [this](const model::Allocation& alloc, const model::Job& job) {
            started.push_back(job.id);
            gang_envs.push_back(alloc.gang_env);
            const auto known = takes.find(job.id);
            return server::testing::FakeFate{
                .ends_after = known == takes.end() ? std::nullopt : std::optional(known->second),
                .ends_with = Status::Complete
            };
        };
        cluster.lead();
        apply(state::commands::ClusterMetaSet{.feature_level = state::kFeatureLevel});
        model::Namespace other;
        other.name = "other";
        apply(state::commands::NamespaceUpsert{{other}});
    }

    /// The queue must see by itself every change that lets a job start.
    void TearDown() override { EXPECT_EQ(cluster.status().placed_by_retry, 0U); }

    template <class Body>
    void apply(const Body& body) {
        EXPECT_TRUE(cluster.command(body).has_value());
    }
    model::Node node(std::int64_t slots) {
        const std::uint64_t number = cluster.nodes().size() + 1;
        return sched::testing::make_node(
            Uuid::derived(Uuid{}, number), fmt::format("n{}", number), 100'000, slots * 100
        );
    }
    model::Node gpu_node(int cards) {
        model::Node out = node(100);
        model::NodeDeviceResource device{.vendor = "acme", .type = "gpu", .name = "x"};
        for (int i = 0; i < cards; ++i) {
            device.instances.push_back({.id = fmt::format("card{}", i), .healthy = true});
        }
        out.node_resources->devices.push_back(std::move(device));
        return out;
    }
    static model::Job job(std::string id, std::int64_t slots = 1, std::int64_t count = 1) {
        model::Job out = sched::testing::make_job(std::move(id), "batch", count);
        out.task_groups[0].tasks[0].resources =
            model::Resources{.cpu = 10, .memory_mb = slots * 100};
        return out;
    }
    static model::Job with_gpus(model::Job out, std::int64_t count) {
        out.task_groups[0].tasks[0].resources->devices.push_back({.name = "gpu", .count = count});
        return out;
    }
    static model::Job with_priority(model::Job out, std::int64_t priority) {
        out.priority = priority;
        return out;
    }
    static model::Job in_other(model::Job out) {
        out.namespace_ = "other";
        return out;
    }
    static model::Job child(std::string id, std::int64_t limit = 0) {
        model::Job out = job(std::move(id));
        out.parent_id = "parent";
        out.dispatched = true;
        out.parameterized_job = model::ParameterizedJobConfig{.max_parallel = limit};
        return out;
    }
    static model::Job gang(std::string id, std::int64_t slots, std::int64_t count) {
        model::Job out = job(std::move(id), slots, count);
        out.gang = true;
        out.task_groups[0].reschedule_policy = model::ReschedulePolicy{
            .attempts = 1, .interval = hours(24), .delay = seconds(5), .delay_function = "constant"
        };
        return out;
    }
    void run(model::Job what, Duration time) {
        takes[what.id] = time;
        cluster.run_job(std::move(what));
    }
    /// The job declares how long it takes.
    void run_limited(model::Job what, Duration time) {
        what.task_groups[0].max_run_duration = time;
        run(std::move(what), time);
    }
    static model::Job service(std::string id, std::int64_t slots) {
        model::Job out = job(std::move(id), slots);
        out.type = "service";
        return out;
    }
    void add_parent(std::int64_t limit) {
        model::Job parent = job("parent");
        parent.parameterized_job = model::ParameterizedJobConfig{.max_parallel = limit};
        cluster.run_job(parent);
    }
    void set_quota(std::int64_t slots) {
        model::QuotaSpec quota;
        quota.name = "team";
        quota.limits.emplace_back().region_limit.ensure().memory_mb = slots * 100;
        apply(state::commands::QuotaUpsert{{quota}});
        model::Namespace ns;
        ns.name = "default";
        ns.quota = quota.name;
        apply(state::commands::NamespaceUpsert{{ns}});
    }
    void end(const std::string& id, Status status = Status::Complete) {
        const Uuid alloc = cluster.live(id).at(0);
        cluster.end_alloc(cluster.node_of(alloc), alloc, status);
    }
    std::int64_t starts(const std::string& id) const { return std::ranges::count(started, id); }
    std::vector<QueuedJob> listed(std::string id = "") {
        return cluster
            .queue({.namespaces = {"default", "other"}, .job_id = std::move(id), .limit = 1000})
            ->jobs;
    }
    std::int64_t evals(model::EvalStatus status) {
        const state::Snapshot state = cluster.snapshot();
        return std::ranges::count(state.evals(), status, &model::Evaluation::status);
    }
    model::Verdict verdict(const std::string& id) {
        const state::Snapshot state = cluster.snapshot();
        return job_verdict(state, *state.job("default", id), cluster.wall);
    }

    /// Drains a backlog, and checks its order and what each job cost.
    void expect_orderly_drain(const std::function<model::Job(std::string)>& make) {
        constexpr std::size_t kJobs = 60;
        Names expected;
        for (std::size_t i = 0; i < kJobs; ++i) {
            expected.push_back(fmt::format("j{}", i));
            run(make(expected.back()), seconds(10) + milliseconds(static_cast<std::int64_t>(i)));
        }
        cluster.log_delay = [] { return milliseconds(2); };
        const Index before = cluster.snapshot().index();
        const std::size_t passes = cluster.scheduled;
        cluster.advance(minutes(11));
        // A node starts the allocations of one log entry in any order.
        const state::Snapshot state = cluster.snapshot();
        std::map<std::string, std::uint64_t> placed_at;
        for (const state::AllocView alloc : state.allocs()) {
            placed_at[alloc.job().id] = alloc.create_index().value;
        }
        EXPECT_EQ(started.size(), kJobs);
        EXPECT_TRUE(std::ranges::is_sorted(expected, {}, [&](const std::string& id) {
            return placed_at.at(id);
        }));
        EXPECT_EQ(evals(model::EvalStatus::Failed), 0);
        EXPECT_LE(state.index().value - before.value, 4 * kJobs);
        EXPECT_LE(cluster.scheduled - passes, 3 * kJobs);
    }

    server::testing::Cluster cluster;
    std::map<std::string, Duration> takes;
    Names started;
    std::vector<StringMap> gang_envs;
};

TEST_F(Queueing, ABacklogForMemoryDrainsInOrder) {
    cluster.add_node(node(4));
    expect_orderly_drain([](std::string id) { return job(std::move(id)); });
}

TEST_F(Queueing, ABacklogForAQuotaDrainsInOrder) {
    cluster.add_node(node(100));
    set_quota(4);
    expect_orderly_drain([](std::string id) { return job(std::move(id)); });
}

TEST_F(Queueing, ABacklogForDevicesDrainsInOrder) {
    cluster.add_node(gpu_node(4));
    expect_orderly_drain([](std::string id) { return with_gpus(job(std::move(id)), 1); });
}

TEST_F(Queueing, ABacklogForAPortDrainsInOrder) {
    cluster.add_node(node(100));
    expect_orderly_drain([](std::string id) {
        model::Job out = job(std::move(id));
        out.task_groups[0].networks.emplace_back().reserved_ports = {{.label = "p", .value = 7777}};
        return out;
    });
}

TEST_F(Queueing, ABacklogForTheLimitOfAllocationsDrainsInOrder) {
    model::Node limited = node(100);
    limited.node_max_allocs = 4;
    cluster.add_node(limited);
    expect_orderly_drain([](std::string id) { return job(std::move(id)); });
}

TEST_F(Queueing, ABacklogDrainsInOrderWhilePreemptionIsOn) {
    cluster.add_node(node(4));
    state::commands::SchedulerConfigSet change;
    change.config.preemption_config.ensure().batch_scheduler_enabled = true;
    apply(change);
    expect_orderly_drain([](std::string id) { return job(std::move(id)); });
}

TEST_F(Queueing, ABacklogOfDifferentSizesDrainsInOrder) {
    cluster.add_node(node(4));
    std::int64_t cpu = 10;
    expect_orderly_drain([&](std::string id) {
        model::Job out = job(std::move(id));
        out.task_groups[0].tasks[0].resources->cpu = ++cpu;
        return out;
    });
}

TEST_F(Queueing, ABacklogForAnotherDatacenterOrPoolCostsNothing) {
    cluster.add_node(node(1));
    for (int i = 0; i < 50; ++i) {
        model::Job elsewhere = job(fmt::format("far{}", i));
        if (i % 2 == 0) {
            elsewhere.datacenters = {"dc2"};
        } else {
            elsewhere.node_pool = "empty";
        }
        cluster.run_job(elsewhere);
    }
    const std::size_t passes = cluster.scheduled;
    run(job("near"), seconds(1));
    cluster.advance(seconds(5));
    EXPECT_EQ(started, Names{"near"});
    EXPECT_EQ(cluster.scheduled - passes, 1U);
}

TEST_F(Queueing, ANewNodeIsFilledAtOnce) {
    for (int i = 0; i < 100; ++i) {
        cluster.run_job(job(fmt::format("j{}", i)));
    }
    cluster.add_node(node(90));
    EXPECT_EQ(started.size(), 90U);
    EXPECT_EQ(listed().at(0).job_id, "j90");
}

TEST_F(Queueing, EveryWaitingJobHasABlockedEvaluationWithItsReason) {
    cluster.add_node(node(1));
    for (const char* id : {"a", "b", "c"}) {
        cluster.run_job(job(id));
    }
    const state::Snapshot state = cluster.snapshot();
    for (const model::Evaluation& eval : state.evals_of_job("default", "c")) {
        EXPECT_TRUE(eval.failed_tg_allocs.at("g").dimension_exhausted.contains("memory"));
        EXPECT_EQ(eval.blocked_eval.is_nil(), eval.status == model::EvalStatus::Blocked);
    }
    EXPECT_EQ(evals(model::EvalStatus::Blocked), 2);
    EXPECT_EQ(state.job_summary("default", "c")->summary.at("g").queued, 1);
    EXPECT_EQ(state::pending_batch_jobs(state, "default"), 2);
}

TEST_F(Queueing, AJobKeepsItsPlaceThroughEvaluationsAndLeaders) {
    cluster.add_node(node(1));
    for (const char* id : {"a", "b", "c", "d"}) {
        cluster.run_job(job(id));
    }
    cluster.run_job(job("b"));
    EXPECT_EQ(evals(model::EvalStatus::Blocked), 3);
    cluster.lose_leader();
    const Index before = cluster.snapshot().table_index(state::TableId::Evals);
    const std::size_t passes = cluster.scheduled;
    cluster.fail_over();
    EXPECT_EQ(cluster.snapshot().table_index(state::TableId::Evals), before);
    EXPECT_LE(cluster.scheduled - passes, 2U);
    end("a");
    end("b");
    EXPECT_EQ(started, (Names{"a", "b", "c"}));
}

TEST_F(Queueing, AServiceGoesBeforeOlderBatchWorkAndReservesAtOnce) {
    cluster.add_node(node(2));
    for (const char* id : {"a", "b", "c", "d"}) {
        cluster.run_job(job(id));
    }
    model::Job web = job("web", 2);
    web.type = "service";
    cluster.run_job(web);
    end("a");
    end("b");
    EXPECT_EQ(started, (Names{"a", "b", "web"}));
}

TEST_F(Queueing, AFailedServiceIsReplacedBeforeTheBacklog) {
    cluster.add_node(node(2));
    model::Job web = job("web");
    web.type = "service";
    web.task_groups[0].reschedule_policy = model::ReschedulePolicy{
        .delay = seconds(5), .delay_function = "constant", .unlimited = true
    };
    cluster.run_job(web);
    for (const char* id : {"a", "b", "c"}) {
        cluster.run_job(job(id));
    }
    end("web", Status::Failed);
    cluster.advance(seconds(6));
    end("a");
    EXPECT_EQ(starts("web"), 2);
    EXPECT_EQ(starts("c"), 0);
}

TEST_F(Queueing, TheNamespaceWithTheSmallerShareGoesFirst) {
    cluster.add_node(node(4));
    for (int i = 0; i < 20; ++i) {
        cluster.run_job(job(fmt::format("flood{}", i)));
    }
    for (const char* id : {"x", "y", "z"}) {
        cluster.run_job(in_other(job(id)));
    }
    EXPECT_EQ(listed("x").at(0).position, 1);
    EXPECT_EQ(listed("flood4").at(0).position, 2);
    EXPECT_EQ(listed("flood19").at(0).position, 19);
    started.clear();
    for (const char* id : {"flood0", "flood1", "flood2"}) {
        end(id);
    }
    EXPECT_EQ(started, (Names{"x", "y", "flood4"}));
}

TEST_F(Queueing, ShortJobsBackfillAReservationAndLongOnesWait) {
    cluster.add_node(node(4));
    run_limited(job("first", 2), minutes(10));
    run_limited(job("large", 4), minutes(1));
    run_limited(job("long"), minutes(20));
    run_limited(job("short"), minutes(5));
    EXPECT_EQ(started, (Names{"first", "short"}));
    EXPECT_TRUE(listed("large").at(0).reserved);
    EXPECT_EQ(listed("large").at(0).expected_start, (cluster.wall + minutes(10)).unix_ns);
    EXPECT_EQ(listed("long").at(0).waits_for, "capacity that is reserved for another job");
    cluster.advance(minutes(12));
    EXPECT_EQ(started, (Names{"first", "short", "large", "long"}));
}

TEST_F(Queueing, AnExtensionDelaysAReservationOnlyIfItOutlastsIt) {
    cluster.add_node(node(5));
    run_limited(job("first", 2), minutes(10));
    run_limited(job("large", 4), minutes(1));
    run_limited(job("long", 2), minutes(20));
    run_limited(job("short", 2), minutes(5));
    run_limited(job("beside"), minutes(5));
    ASSERT_EQ(started, (Names{"first", "short", "beside"}));
    const auto delays = [&](const char* id, Duration limit) {
        QueueQuery query;
        query.extension = ProposedExtension{"default", id, limit, cluster.now, cluster.wall};
        return cluster.queue(query)->extension_delays_holder;
    };
    EXPECT_FALSE(delays("short", minutes(9)));
    EXPECT_TRUE(delays("short", minutes(11)));
    EXPECT_TRUE(delays("first", Duration{}));
    EXPECT_FALSE(delays("beside", Duration{}));
    EXPECT_FALSE(delays("long", hours(24)));
}

TEST_F(Queueing, ALongJobRunsInWhatTheReservationLeaves) {
    cluster.add_node(node(5));
    run_limited(job("first", 3), minutes(10));
    run_limited(job("large", 4), minutes(1));
    run_limited(job("fits"), hours(1));
    run_limited(job("too-many"), hours(1));
    EXPECT_EQ(started, (Names{"first", "fits"}));
}

TEST_F(Queueing, WithoutEstimatesAJobOfEqualPriorityReservesOnlyAfterAWait) {
    cluster.add_node(node(2));
    run(job("first"), seconds(5));
    run(job("large", 2), seconds(1));
    for (int i = 0; i < 100; ++i) {
        run(job(fmt::format("small{}", i)), seconds(10));
    }
    cluster.advance(seconds(50));
    EXPECT_EQ(starts("large"), 0);
    EXPECT_GT(started.size(), 8U);
    cluster.advance(seconds(80));
    EXPECT_EQ(starts("large"), 1);
}

TEST_F(Queueing, AJobThatFoundNoNodeReservesOneThatOthersFilledFirst) {
    cluster.run_job(with_priority(job("a"), 90));
    cluster.run_job(with_priority(job("b"), 90));
    cluster.run_job(with_priority(job("large", 2), 70));
    cluster.add_node(node(2));
    EXPECT_EQ(listed("large").at(0).waits_for, "memory");
    cluster.run_job(job("small"));
    end("a");
    end("b");
    EXPECT_EQ(started, (Names{"a", "b", "large"}));
}

TEST_F(Queueing, AReservationHoldsDevices) {
    cluster.add_node(gpu_node(2));
    for (const char* id : {"a", "b", "c"}) {
        cluster.run_job(with_gpus(job(id), 1));
    }
    cluster.run_job(with_priority(with_gpus(job("large"), 2), 90));
    end("a");
    cluster.run_job(job("no-gpu"));
    end("b");
    EXPECT_EQ(started, (Names{"a", "b", "no-gpu", "large"}));
}

TEST_F(Queueing, AJobThatWaitsForItsQuotaReservesNoNodes) {
    cluster.add_node(node(4));
    set_quota(2);
    for (const char* id : {"a", "b", "c"}) {
        cluster.run_job(job(id));
    }
    cluster.run_job(with_priority(job("large", 2), 90));
    end("a");
    cluster.run_job(in_other(job("x", 3)));
    EXPECT_EQ(started, (Names{"a", "b", "x"}));
}

TEST_F(Queueing, AReservationBlocksNoServiceAndAHopelessJobHasNone) {
    cluster.add_node(node(4));
    cluster.run_job(with_priority(job("huge", 5), 99));
    cluster.run_job(job("a"));
    cluster.run_job(with_priority(job("large", 4), 90));
    cluster.run_job(job("held"));
    model::Job web = with_priority(job("web"), 10);
    web.type = "service";
    cluster.run_job(web);
    EXPECT_EQ(started, (Names{"a", "web"}));
    // The service has made the reservation impossible.
    cluster.advance(seconds(61));
    EXPECT_EQ(started, (Names{"a", "web", "held"}));
}

TEST_F(Queueing, AReservationThatDoesNotComeCloserIsSuspended) {
    cluster.add_node(node(2));
    // Many short runs keep the typical time short. One long run makes the end of the next credible.
    run(job("typical", 1, 100), seconds(1));
    cluster.advance(minutes(2));
    run(job("long", 2), hours(2));
    cluster.run_job(with_priority(job("endless"), 95));
    cluster.run_job(with_priority(job("large", 2), 90));
    cluster.run_job(job("small"));
    cluster.advance(hours(2) + minutes(29));
    EXPECT_FALSE(verdict("small").problem);
    cluster.advance(minutes(30));
    EXPECT_EQ(starts("small"), 0);
    EXPECT_EQ(verdict("small").cause, "queue-stalled");
    EXPECT_FALSE(verdict("large").problem);
    cluster.advance(minutes(2));
    EXPECT_EQ(starts("small"), 1);
}

TEST_F(Queueing, NothingIsReservedBehindWorkWithoutACredibleEnd) {
    cluster.add_node(node(2));
    cluster.run_job(job("endless"));
    cluster.run_job(with_priority(job("large", 2), 90));
    cluster.run_job(job("small"));
    EXPECT_EQ(starts("small"), 0);
    cluster.advance(seconds(31));
    EXPECT_EQ(starts("small"), 1);
    EXPECT_FALSE(listed("large").at(0).reserved);
}

TEST_F(Queueing, AShortJobPassesBlockersWithoutEstimates) {
    cluster.add_node(node(16));
    cluster.run_job(job("long", 9));
    cluster.run_job(service("web", 8));
    run_limited(job("dump"), minutes(10));
    EXPECT_EQ(started, (Names{"long", "dump"}));
}

TEST_F(Queueing, ThePipelineOfAControllerRunsPastAJobThatWaitsForIt) {
    cluster.add_node(node(16));
    for (const bool has_limit : {false, true}) {
        const std::string name = has_limit ? "limited" : "unlimited";
        model::Job controller = job(name);
        controller.task_groups[0].max_run_duration =
            has_limit ? std::optional(hours(24)) : std::nullopt;
        cluster.run_job(controller);
        run(job(name + "-large", 16), seconds(1));
        for (int i = 0; i < 50; ++i) {
            const std::string step = fmt::format("{}-step{}", name, i);
            run(job(step), seconds(5));
            ASSERT_EQ(starts(step), 1) << step;
            cluster.advance(seconds(7));
        }
        end(name);
        cluster.advance(seconds(5));
        EXPECT_EQ(starts(name + "-large"), 1);
    }
}

TEST_F(Queueing, ALargeJobOutlastsAStreamOfLongJobsWithoutEstimates) {
    cluster.add_node(node(4));
    for (int i = 0; i < 100; ++i) {
        run(job(fmt::format("small{}", i)), minutes(20 + ((i * 7) % 40)));
    }
    cluster.advance(minutes(10));
    run(with_priority(job("large", 4), 90), seconds(1));
    cluster.advance(hours(2));
    EXPECT_EQ(starts("large"), 1);
}

TEST_F(Queueing, AProposedJobMeetsTheReservationAndLearnsWhoseItIs) {
    cluster.add_node(node(8));
    run_limited(job("long", 3), minutes(10));
    cluster.run_job(with_priority(job("big", 8), 60));
    model::Job small = job("small");
    small.task_groups[0].max_run_duration = hours(1);
    small.create_index = cluster.snapshot().index().next();
    Rng rng(1);
    QueueQuery query;
    query.proposed = ProposedJob{
        std::make_shared<const model::Job>(small),
        job_evaluation(small, "job-register", cluster.wall, rng),
        cluster.now,
        cluster.wall
    };
    const auto hidden = cluster.queue(query);
    ASSERT_NE(hidden->turn, nullptr);
    EXPECT_EQ(hidden->turn->reservations.size(), 1U);
    EXPECT_EQ(hidden->jobs.at(0).held_by, "");
    query.readable = {"default"};
    EXPECT_EQ(cluster.queue(query)->jobs.at(0).held_by, "big");
}

TEST_F(Queueing, AnUpdateIsPlacedWhenItFitsInPlaceOfItsPredecessor) {
    cluster.add_node(node(20));
    cluster.run_job(service("web", 10));
    cluster.run_job(service("filler", 8));
    cluster.run_job(service("web", 14));
    EXPECT_EQ(starts("web"), 1);
    server::testing::Operator(cluster).stop("filler");
    cluster.advance(seconds(1));
    EXPECT_EQ(starts("web"), 2);
}

TEST_F(Queueing, AMissedChangeIsMadeUpForByTheRetryAndCounted) {
    cluster.add_node(node(1));
    cluster.run_job(job("a"));
    cluster.run_job(job("b"));
    // The pass after the change fails, as if the queue had not looked.
    const state::Snapshot before = cluster.snapshot();
    const auto evals_of_b = before.evals_of_job("default", "b");
    const model::Evaluation blocked =
        *std::ranges::find(evals_of_b, model::EvalStatus::Blocked, &model::Evaluation::status);
    cluster.tamper = [&](model::Plan& plan) {
        model::Plan failed;
        failed.eval_id = plan.eval_id;
        failed.job = plan.job;
        failed.eval = blocked;
        plan = std::move(failed);
    };
    end("a");
    cluster.tamper = nullptr;
    EXPECT_EQ(starts("b"), 0);
    cluster.advance(kQueueRetryInterval * 2);
    EXPECT_EQ(starts("b"), 1);
    EXPECT_EQ(cluster.status().placed_by_retry, 1U);
    cluster.fail_over();
}

TEST_F(Queueing, RetriesOfAJobThatNeverFitsBecomeRare) {
    cluster.add_node(node(1));
    cluster.run_job(service("huge", 2));
    const std::size_t passes = cluster.scheduled;
    const Index evals_before = cluster.snapshot().table_index(state::TableId::Evals);
    cluster.advance(minutes(59));
    EXPECT_GE(cluster.scheduled - passes, 4U);
    EXPECT_LE(cluster.scheduled - passes, 6U);
    EXPECT_EQ(cluster.snapshot().table_index(state::TableId::Evals), evals_before);
}

TEST_F(Queueing, NamespacesTakeTurnsOnOneDeviceAlsoAfterALeaderChange) {
    cluster.add_node(gpu_node(1));
    for (int i = 0; i < 5; ++i) {
        run(with_gpus(job(fmt::format("a{}", i)), 1), seconds(10));
    }
    run(in_other(with_gpus(job("b0"), 1)), seconds(4));
    run(in_other(with_gpus(job("b1"), 1)), seconds(4));
    cluster.advance(seconds(11));
    cluster.fail_over();
    cluster.advance(seconds(10));
    EXPECT_EQ(started, (Names{"a0", "b0", "b1", "a1"}));
}

TEST_F(Queueing, AJobThatCannotFitBesideTheServicesStaysAProblem) {
    cluster.add_node(node(8));
    cluster.run_job(service("web", 5));
    cluster.run_job(job("nightly", 4));
    cluster.run_job(job("other"));
    EXPECT_TRUE(verdict("nightly").problem);
    end("other");
    EXPECT_TRUE(verdict("nightly").problem);
}

TEST_F(Queueing, AScheduledRunThatWaitsPastItsNextLaunchIsAProblem) {
    cluster.add_node(node(1));
    cluster.run_job(job("endless"));
    model::Job parent = job("parent");
    parent.periodic = model::PeriodicConfig{.spec = "*/10 * * * *"};
    cluster.run_job(parent);
    model::Job launch = job("parent/periodic-1");
    launch.parent_id = "parent";
    cluster.run_job(launch);
    cluster.advance(minutes(9));
    EXPECT_FALSE(verdict(launch.id).problem);
    cluster.advance(minutes(2));
    EXPECT_EQ(verdict(launch.id).cause, "queue-stalled");
}

TEST_F(Queueing, APausedArrayStartsNoItemsAndHoldsNobodyUp) {
    cluster.add_node(node(1));
    run(job("array", 1, 3), seconds(10));
    state::commands::ChildrenControl pause{
        .namespace_ = "default", .parent_id = "array", .pause = true
    };
    apply(pause);
    cluster.advance(seconds(15));
    cluster.fail_over();
    run(job("alike"), seconds(1));
    cluster.advance(seconds(30));
    EXPECT_EQ(started, (Names{"array", "alike"}));
    EXPECT_EQ(listed("array").at(0).waits_for, kWaitsForOwnResume);
    pause.pause = false;
    apply(pause);
    cluster.advance(seconds(30));
    EXPECT_EQ(starts("array"), 3);
}

TEST_F(Queueing, AnAmendedArrayKeepsItsPlace) {
    cluster.add_node(node(1));
    run(job("array", 2, 3), seconds(10));
    run(job("array", 1, 3), seconds(10));
    run(job("later"), seconds(10));
    run(job("array", 1, 4), seconds(10));
    cluster.advance(minutes(1));
    EXPECT_EQ(started, (Names{"array", "array", "array", "array", "later"}));
}

TEST_F(Queueing, StoppingTheHolderFreesItsReservation) {
    cluster.add_node(node(2));
    cluster.run_job(job("a"));
    cluster.run_job(with_priority(job("large", 2), 90));
    cluster.run_job(job("small"));
    apply(state::commands::JobDeregister{.namespace_ = "default", .job_id = "large"});
    EXPECT_EQ(started, (Names{"a", "small"}));
}

TEST_F(Queueing, ABatchJobThatKeepsLosingConflictsJoinsTheQueue) {
    cluster.add_node(node(2));
    cluster.tamper = [](model::Plan& plan) {
        for (model::Placement& placement : plan.placements) {
            placement.node_id = Uuid::derived(Uuid{}, 99);
        }
    };
    cluster.run_job(job("a"));
    EXPECT_EQ(evals(model::EvalStatus::Failed), 0);
    EXPECT_EQ(evals(model::EvalStatus::Blocked), 1);
    cluster.tamper = nullptr;
    cluster.advance(kConflictRetryWait);
    EXPECT_EQ(started, Names{"a"});
}

TEST_F(Queueing, GangsTakeTurnsInsteadOfDeadlocking) {
    cluster.add_node(node(4));
    cluster.add_node(node(4));
    run(gang("one", 1, 6), minutes(1));
    run(gang("two", 1, 6), minutes(1));
    EXPECT_EQ(starts("one"), 6);
    EXPECT_EQ(starts("two"), 0);
    EXPECT_EQ(listed("two").at(0).allocations, 6);
    cluster.advance(minutes(3));
    EXPECT_EQ(starts("two"), 6);
    EXPECT_EQ(verdict("two").word, "finished");
}

TEST_F(Queueing, MembersLearnTheirRanksAndPeers) {
    cluster.add_node(node(4));
    model::Job train = gang("train", 1, 2);
    train.task_groups[0].networks.emplace_back().dynamic_ports = {{.label = "rendez-vous"}};
    model::TaskGroup chief = train.task_groups[0];
    chief.name = "chief";
    chief.count = 1;
    train.task_groups.push_back(chief);
    cluster.run_job(train);
    std::set<std::string> ranks;
    for (const StringMap& env : gang_envs) {
        ranks.insert(env.at("NOMAD_GANG_RANK"));
        EXPECT_EQ(env.at("NOMAD_GANG_SIZE"), "3");
        EXPECT_EQ(env.at("NOMAD_GANG_HOSTS"), "10.0.0.1,10.0.0.1,10.0.0.1");
        const std::string& peers = env.at("NOMAD_GANG_ADDRS_rendez_vous");
        EXPECT_EQ(std::ranges::count(peers, ':'), 3);
        EXPECT_EQ(peers, gang_envs.front().at("NOMAD_GANG_ADDRS_rendez_vous"));
    }
    EXPECT_EQ(ranks, (std::set<std::string>{"0", "1", "2"}));
}

TEST_F(Queueing, AFailedMemberRestartsTheGangUntilItsAttemptsAreUsedUp) {
    cluster.add_node(node(4));
    cluster.run_job(gang("train", 1, 3));
    end("train");
    end("train", Status::Failed);
    EXPECT_EQ(cluster.live("train").size(), 3U) << "the next attempt keeps the capacity";
    cluster.advance(seconds(6));
    end("train", Status::Failed);
    cluster.advance(minutes(1));
    EXPECT_EQ(starts("train"), 6);
    EXPECT_EQ(verdict("train").word, "failed");
}

TEST_F(Queueing, ALostNodeRestartsTheGangWithoutUsingAnAttempt) {
    server::testing::FakeNode& first = cluster.add_node(node(1));
    cluster.add_node(node(1));
    model::Job train = gang("train", 1, 2);
    train.task_groups[0].reschedule_policy->attempts = 0;
    run(train, minutes(5));
    cluster.silence(first);
    cluster.advance(minutes(2));
    EXPECT_TRUE(cluster.live("train").empty());
    cluster.add_node(node(1));
    cluster.advance(minutes(6));
    EXPECT_EQ(starts("train"), 4);
    EXPECT_EQ(verdict("train").word, "finished");
}

TEST_F(Queueing, AStoppedChildCountsUntilItHasExited) {
    cluster.add_node(node(2));
    add_parent(1);
    cluster.run_job(child("a", 1));
    apply(state::commands::JobRegister{.job = std::make_shared<model::Job>(child("b", 1))});
    // Without an evaluation, nothing stops its allocation.
    apply(state::commands::JobDeregister{.namespace_ = "default", .job_id = "a"});
    cluster.advance(seconds(5));
    EXPECT_EQ(started, Names{"a"});
    end("a");
    cluster.advance(seconds(1));
    EXPECT_EQ(started, (Names{"a", "b"}));
}

TEST_F(Queueing, AnItemThatEndsOnAnIneligibleNodeFreesItsProperty) {
    const model::Node first = node(2);
    cluster.add_node(first);
    model::Job array = job("array", 1, 2);
    array.constraints.push_back(
        {.l_target = "${node.datacenter}", .r_target = "1", .operand = "distinct_property"}
    );
    cluster.run_job(array);
    cluster.add_node(node(2));
    apply(state::commands::NodeEligibilityUpdate{
        .node_id = first.id, .eligibility = model::NodeEligibility::Ineligible
    });
    cluster.advance(seconds(5));
    ASSERT_EQ(starts("array"), 1);
    end("array");
    cluster.advance(seconds(1));
    EXPECT_EQ(starts("array"), 2);
}

TEST_F(Queueing, APausedParentStartsNoChildren) {
    cluster.add_node(node(1));
    add_parent(0);
    cluster.run_job(child("a"));
    cluster.run_job(child("b"));
    state::commands::ChildrenControl pause{
        .namespace_ = "default", .parent_id = "parent", .pause = true
    };
    apply(pause);
    end("a");
    cluster.run_job(child("c"));
    cluster.fail_over();
    run(job("unrelated"), seconds(1));
    cluster.advance(seconds(5));
    EXPECT_EQ(started, (Names{"a", "unrelated"}));
    EXPECT_EQ(listed("c").at(0).waits_for, kWaitsForResume);
    EXPECT_FALSE(verdict("c").problem);
    pause.pause = false;
    apply(pause);
    end("b");
    EXPECT_EQ(started, (Names{"a", "unrelated", "b", "c"}));
}

TEST_F(Queueing, WaitingIsAProblemOnlyIfTheQueueCannotMove) {
    cluster.add_node(node(2));
    model::Job web = job("web", 2);
    web.type = "service";
    cluster.run_job(web);
    cluster.run_job(job("behind-service", 2));
    EXPECT_TRUE(verdict("behind-service").problem);
    cluster.add_node(node(2));
    cluster.run_job(job("queued"));
    cluster.run_job(job("huge", 3));
    EXPECT_FALSE(verdict("queued").problem);
    EXPECT_EQ(verdict("queued").reason, "queued, waiting for memory");
    EXPECT_TRUE(verdict("huge").problem);
}

TEST_F(Queueing, ABacklogIsNoProblemOnceItsFirstNodeHasJoined) {
    for (const char* id : {"a", "b", "c", "d"}) {
        cluster.run_job(job(id));
    }
    model::Job elsewhere = job("elsewhere");
    elsewhere.datacenters = {"dc2"};
    cluster.run_job(elsewhere);
    EXPECT_TRUE(verdict("d").problem);
    cluster.add_node(node(1));
    EXPECT_FALSE(verdict("d").problem);
    EXPECT_TRUE(verdict("elsewhere").problem);
}

TEST_F(Queueing, SteeringAnArrayKeepsItsFinishedItems) {
    cluster.add_node(node(4));
    model::Job array = job("array", 1, 20);
    run(array, seconds(10));
    cluster.advance(seconds(15));
    array.priority = 80;
    array.task_groups[0].count = 24;
    cluster.run_job(array);
    cluster.advance(seconds(10));
    for (const std::int64_t limit : {1, 3}) {
        array.task_groups[0].max_parallel = limit;
        cluster.run_job(array);
        cluster.advance(seconds(20));
        EXPECT_EQ(std::ssize(cluster.live("array")), limit);
    }
    cluster.advance(minutes(2));
    EXPECT_EQ(starts("array"), 24);
    EXPECT_EQ(verdict("array").word, "finished");
    // A finished job runs again when it is changed.
    array.priority = 50;
    cluster.run_job(array);
    EXPECT_GT(starts("array"), 24);
}

TEST_F(Queueing, ALowerCountDropsTheItemsThatHaveNotStarted) {
    cluster.add_node(node(4));
    run(job("array", 1, 20), seconds(10));
    cluster.advance(seconds(15));
    server::testing::Operator(cluster).scale("array", 8);
    EXPECT_TRUE(listed().empty());
    cluster.advance(minutes(1));
    EXPECT_EQ(starts("array"), 8);
    EXPECT_EQ(cluster.snapshot().job("default", "array")->version, 0U);
    EXPECT_EQ(verdict("array").word, "finished");
}

TEST_F(Queueing, ACountBelowTheStartedItemsLosesNoWork) {
    cluster.add_node(node(4));
    for (const bool grows_again : {false, true}) {
        const std::string id = grows_again ? "regrown" : "shrunk";
        run(job(id, 1, 10), seconds(10));
        cluster.advance(seconds(15));
        server::testing::Operator(cluster).scale(id, 6);
        const std::uint32_t count = grows_again ? 10 : 6;
        server::testing::Operator(cluster).scale(id, count);
        cluster.advance(minutes(1));
        const state::Snapshot state = cluster.snapshot();
        std::set<std::uint32_t> done;
        for (const state::AllocView alloc : state.allocs_of_job("default", id)) {
            if (alloc.client_status() == Status::Complete && !alloc.server_terminal()) {
                done.insert(alloc.name_index());
            }
        }
        EXPECT_EQ(std::distance(done.begin(), done.lower_bound(count)), count);
        EXPECT_EQ(verdict(id).word, "finished");
        EXPECT_EQ(
            state::dependency_job_state(state, "default", id), state::DependencyJobState::Succeeded
        );
    }
}

TEST_F(Queueing, AStoppedJobHasNothingQueued) {
    for (const bool is_workflow : {false, true}) {
        model::Job array = job(is_workflow ? "workflow" : "array", 1, 3);
        array.on_failure = is_workflow ? "stop" : "";
        cluster.run_job(array);
        const auto queued = [&] {
            return cluster.snapshot().job_summary("default", array.id)->summary.at("g").queued;
        };
        EXPECT_EQ(queued(), 3);
        server::testing::Operator(cluster).stop(array.id);
        EXPECT_EQ(queued(), 0);
    }
}

TEST_F(Queueing, AJobWhoseTimeToLiveEndsInTheQueueIsStopped) {
    model::Job waiting = job("a");
    waiting.ttl = minutes(1);
    cluster.run_job(waiting);
    cluster.advance(minutes(2));
    EXPECT_TRUE(listed().empty());
    const state::Snapshot state = cluster.snapshot();
    const auto submitted = state.job_version("default", "a", 0);
    EXPECT_EQ(run_verdict(state, *submitted, cluster.wall, false).status, "stopped");
}

TEST_F(Queueing, ALaterStepKeepsThePlaceOfItsRun) {
    cluster.add_node(node(1));
    for (const char* id : {"a", "b", "c", "d"}) {
        model::Job flow = job(id);
        model::TaskGroup second = flow.task_groups[0];
        second.name = "second";
        second.after.push_back({.name = "g"});
        flow.task_groups.push_back(second);
        run(flow, seconds(10));
    }
    cluster.advance(minutes(2));
    ASSERT_EQ(started.size(), 8U);
    // One other job may take the slot before the next step is known to be due.
    EXPECT_EQ(std::ranges::count(started.begin(), started.begin() + 3, "a"), 2);
    EXPECT_EQ(std::ranges::count(started.begin(), started.begin() + 4, "b"), 2);
}

TEST_F(Queueing, AStepStopsAsSoonAsTooManyItemsHaveFailed) {
    cluster.add_node(node(4));
    model::Job array = job("array", 1, 40);
    array.on_failure = "stop";
    array.task_groups[0].max_parallel = 1;
    array.task_groups[0].max_failed = "2";
    cluster.run_job(array);
    for (int i = 0; i < 3; ++i) {
        end("array", Status::Failed);
    }
    // The item that took the last failed one's place is stopped.
    EXPECT_LE(starts("array"), 4);
    EXPECT_TRUE(cluster.live("array").empty());
    EXPECT_EQ(verdict("array").word, "failed");
}

}  // namespace
}  // namespace nl::server
