// Tests the items of `job submit -here` next to services, through the leader, in virtual time.

#include "model/runs/node_faults.h"
#include "model/runs/submitter.h"
#include "server/evals/queue_report.h"
#include "server/nodes/node_evals.h"
#include "server/runs/job_items.h"
#include "server/testing/cluster.h"
#include "server/testing/operator.h"
#include "server/verdicts/state_conditions.h"
#include "state/commands/quota.h"
#include "state/commands/records.h"
#include "state/commands/settings.h"
#include "state/queries/reservations.h"

#include <gtest/gtest.h>

#include <map>
#include <set>
#include <string>
#include <vector>

namespace nl::server {
namespace {

/// Each node has two cores of 1000 MHz, and 1000 MiB.
class SharedMachine : public ::testing::Test {
protected:
    using Status = model::AllocClientStatus;
    using PerCore = std::map<std::int64_t, std::int64_t>;

    SharedMachine() {
        cluster.fate = [this](const model::Allocation& alloc, const model::Job& job) {
            if (job.type != "batch") {
                return server::testing::FakeFate{};
            }
            const std::string node = cluster.snapshot().node(alloc.node_id)->name;
            if (faulty.contains(node) && job.id != "other") {
                ++failed_starts;
                return server::testing::FakeFate{
                    .ends_after = milliseconds(50), .node_fault = "no mount"
                };
            }
            ++starts;
            return server::testing::FakeFate{.ends_after = item_time, .ends_with = item_status};
        };
        cluster.lead();
    }

    /// The queue must see by itself every change that lets a job start.
    void TearDown() override { EXPECT_EQ(cluster.status().placed_by_retry, 0U); }

    void add_node(const std::string& name) {
        const Uuid id = Uuid::derived(Uuid{}, cluster.nodes().size() + 1);
        model::Node node = sched::testing::make_node(id, name, 2000, 1000);
        node.node_resources->cpu->total_cpu_cores = 2;
        node.node_resources->cpu->reservable_cpu_cores = {0, 1};
        node.attributes["driver.user"] = "1";
        node.drivers[model::kUserDriver] = {.detected = true, .healthy = true};
        node.attributes[model::kItemCoresAttribute] = "true";
        cluster.add_node(node);
    }
    void start_one_node() { add_node("a"); }
    static model::Job sweep(std::string id, std::int64_t count, const model::Resources& each) {
        model::Job job = sched::testing::make_job(std::move(id), "batch", count);
        model::TaskGroup& group = job.task_groups[0];
        group.tasks[0].driver = model::kUserDriver;
        group.tasks[0].resources = each;
        group.reschedule_policy = model::ReschedulePolicy{};
        if (count > 1) {
            group.each = Value(Value::List(static_cast<std::size_t>(count), Value("input")));
        }
        return job;
    }
    static model::Job sweep(std::int64_t count) {
        return sweep("sweep", count, {.cores = 1, .memory_mb = 10});
    }
    static model::Job service(const model::Resources& resources) {
        model::Job job = sched::testing::make_job("web", "service", 1);
        job.task_groups[0].tasks[0].resources = resources;
        job.task_groups[0].reschedule_policy = model::ReschedulePolicy{};
        job.task_groups[0].migrate = model::MigrateStrategy{
            .max_parallel = 1,
            .health_check = "task_states",
            .min_healthy_time = seconds(1),
            .healthy_deadline = minutes(1)
        };
        return job;
    }
    void run(model::Job job) {
        cluster.run_job(std::move(job));
        cluster.advance(seconds(5));
    }
    std::vector<model::Allocation> running(const std::string& job) {
        std::vector<model::Allocation> out;
        const state::Snapshot state = cluster.snapshot();
        for (const state::AllocView alloc : state.allocs_of_job("default", job)) {
            if (alloc.holds_resources()) {
                out.push_back(alloc.expand());
            }
        }
        return out;
    }
    /// Returns the number of the job's items on each core that they share with other jobs.
    PerCore items_per_core(const std::string& job) {
        PerCore out;
        for (const model::Allocation& alloc : running(job)) {
            if (const auto& item = alloc.allocated_resources->tasks.at("t").cpu->item_cores) {
                for (const std::int64_t core : item->cores) {
                    ++out[core];
                }
            }
        }
        return out;
    }
    void crash_service() {
        const model::Allocation alloc = running("web").at(0);
        cluster.end_alloc(cluster.nodes().at(alloc.node_id), alloc.id, Status::Failed);
        cluster.advance(seconds(5));
    }
    std::string waits_for(const std::string& job) {
        const auto report = cluster.queue({.namespaces = {"default"}, .job_id = job, .limit = 1});
        return report->jobs.empty() ? "" : report->jobs[0].waits_for;
    }
    JobItems items() {
        const state::Snapshot state = cluster.snapshot();
        const auto job = state.job("default", "sweep");
        return job_items(state, *job, job->status == "dead", ListedItems::All);
    }

    server::testing::Cluster cluster;
    std::optional<Duration> item_time;
    Status item_status = Status::Complete;
    std::set<std::string> faulty;
    int starts = 0;
    int failed_starts = 0;
};

TEST_F(SharedMachine, ViewsCountTheCoresOfItemsAndNameThemBeforeMemory) {
    start_one_node();
    run(service({.cpu = 300, .memory_mb = 100}));
    run(sweep("sweep", 5, {.cores = 1, .memory_mb = 400}));
    ASSERT_EQ(running("sweep").size(), 2U);
    const state::Snapshot now = cluster.snapshot();
    EXPECT_EQ(state::reserved_on_node(now, running("web").at(0).node_id).cpu, 2300);
    EXPECT_EQ(state::reserved_by(*now.alloc(running("sweep").at(0).id)).cpu, 1000);
    EXPECT_EQ(waits_for("sweep"), "CPU");
    const auto report = cluster.queue({.namespaces = {"default"}, .job_id = "sweep", .limit = 1});
    EXPECT_EQ(report->jobs.at(0).millicores, 1000);

    run(sweep("huge", 1, {.cores = 1, .memory_mb = 4000}));
    EXPECT_EQ(waits_for("huge"), "memory");
}

TEST_F(SharedMachine, ItemsNeitherNeedNorUseUpMhz) {
    start_one_node();
    run(service({.cpu = 1100, .memory_mb = 100}));
    run(sweep(5));
    EXPECT_EQ(items_per_core("sweep"), (PerCore{{0, 1}, {1, 1}}));
    model::Job report = sched::testing::make_job("report", "batch", 1);
    report.task_groups[0].tasks[0].resources->cpu = 900;
    run(report);
    EXPECT_EQ(running("report").size(), 1U);
}

TEST_F(SharedMachine, ACoreThatAJobReservesStaysOffLimits) {
    start_one_node();
    run(service({.cores = 1, .memory_mb = 100}));
    run(sweep(5));
    EXPECT_EQ(items_per_core("sweep"), (PerCore{{1, 1}}));
}

TEST_F(SharedMachine, FractionsArePackedApartFromWholeCores) {
    start_one_node();
    run(sweep("waits", 3, {.cores = 1, .memory_mb = 10, .millicores = 250}));
    run(sweep(5));
    run(sweep("more", 9, {.cores = 1, .memory_mb = 10, .millicores = 100}));
    EXPECT_EQ(items_per_core("waits"), (PerCore{{0, 3}}));
    EXPECT_EQ(items_per_core("sweep"), (PerCore{{1, 1}}));
    EXPECT_EQ(items_per_core("more"), (PerCore{{0, 2}}));
}

TEST_F(SharedMachine, QuotasCountTheCoresAndTheMhzOfItems) {
    start_one_node();
    const auto set_quota = [&](std::int64_t cores, std::int64_t cpu) {
        model::QuotaSpec quota;
        quota.name = "team";
        model::QuotaResources& limit = quota.limits.emplace_back().region_limit.ensure();
        limit.cores = cores;
        limit.cpu = cpu;
        EXPECT_TRUE(cluster.command(state::commands::QuotaUpsert{{quota}}));
        model::Namespace ns;
        ns.name = "default";
        ns.quota = "team";
        EXPECT_TRUE(cluster.command(state::commands::NamespaceUpsert{{ns}}));
        cluster.advance(seconds(5));
    };
    set_quota(1, 0);
    run(sweep("sweep", 9, {.cores = 1, .memory_mb = 10, .millicores = 250}));
    EXPECT_EQ(running("sweep").size(), 4U);
    set_quota(0, 1500);
    EXPECT_EQ(running("sweep").size(), 6U);
}

TEST_F(SharedMachine, ACrashedServiceKeepsItsRoomForAnHour) {
    start_one_node();
    run(service({.cpu = 100, .memory_mb = 600}));
    run(sweep("sweep", 5, {.cores = 1, .memory_mb = 300}));
    cluster.advance(hours(2));
    crash_service();
    EXPECT_EQ(running("sweep").size(), 1U);
    EXPECT_EQ(waits_for("sweep"), "room that is kept for the service web");
    cluster.fail_over();
    cluster.advance(minutes(59));
    EXPECT_EQ(running("sweep").size(), 1U);
    cluster.advance(minutes(1));
    EXPECT_EQ(running("sweep").size(), 2U);
}

TEST_F(SharedMachine, AServiceThatWasNeverHealthyKeepsNoRoom) {
    start_one_node();
    model::Job job = service({.cores = 1, .memory_mb = 100});
    job.task_groups[0].update = model::UpdateStrategy{
        .max_parallel = 1,
        .health_check = "task_states",
        .min_healthy_time = minutes(1),
        .healthy_deadline = minutes(5),
        .progress_deadline = minutes(10)
    };
    run(job);
    run(sweep(5));
    crash_service();
    EXPECT_EQ(running("sweep").size(), 2U);
}

// The condition's kind is that of the reminders and of the resolution.
TEST_F(SharedMachine, ALostNodeCountsAsDownUnlessAServiceWaitsForIt) {
    start_one_node();
    model::Job items = sweep(1);
    items.task_groups[0].disconnect = model::DisconnectStrategy{.replace = false};
    run(items);
    auto& node = cluster.nodes().begin()->second;
    const auto kind_when_lost = [&] {
        cluster.silence(node);
        cluster.advance(minutes(1));
        std::optional<NoticeKind> kind;
        for (const Condition& one : state_conditions(cluster.snapshot(), {}, cluster.wall)) {
            kind = one.kind == ConditionKind::Node ? one.notice.kind : kind;
        }
        cluster.wake(node);
        cluster.advance(minutes(1));
        return kind;
    };
    EXPECT_EQ(kind_when_lost(), NoticeKind::NodeDown);
    model::Job web = service({.cpu = 100, .memory_mb = 100});
    web.task_groups[0].disconnect = model::DisconnectStrategy{.lost_after = hours(1)};
    run(web);
    EXPECT_EQ(kind_when_lost(), NoticeKind::NodeDisconnected);
}

TEST_F(SharedMachine, AStoppedServiceKeepsNoRoom) {
    start_one_node();
    run(service({.cores = 1, .memory_mb = 100}));
    run(sweep(5));
    crash_service();
    EXPECT_EQ(running("sweep").size(), 1U);
    server::testing::Operator(cluster).stop("web");
    cluster.advance(seconds(5));
    EXPECT_EQ(running("sweep").size(), 2U);
}

TEST_F(SharedMachine, TheReleaseAfterAFailedOneFindsTheRoom) {
    start_one_node();
    run(service({.cpu = 100, .memory_mb = 600}));
    run(sweep("sweep", 5, {.cores = 1, .memory_mb = 300}));
    run(service({.cpu = 101, .memory_mb = 600}));
    crash_service();
    run(service({.cpu = 102, .memory_mb = 600}));
    EXPECT_EQ(running("web").size(), 1U);
    EXPECT_EQ(waits_for("sweep"), "memory");
}

TEST_F(SharedMachine, ALateMountUsesNoAttemptAndHoldsUpNoOtherJob) {
    start_one_node();
    faulty = {"a"};
    item_time = seconds(1);
    run(sweep(40));
    run(sweep("other", 1, {.cores = 2, .memory_mb = 10}));
    EXPECT_EQ(starts, 1);
    cluster.advance(minutes(2));
    cluster.fail_over();
    cluster.advance(seconds(5));
    EXPECT_EQ(items().waiting, 40);
    EXPECT_EQ(waits_for("sweep"), "a node that has its directory and account");
    EXPECT_LT(failed_starts, 30);
    faulty.clear();
    cluster.advance(minutes(2));
    EXPECT_EQ(items().succeeded, 40);
    EXPECT_EQ(items().items.at(0).attempts, 1);
    EXPECT_TRUE(cluster.snapshot().job_summary("default", "sweep")->node_faults.empty());
}

TEST_F(SharedMachine, AJobWaitsForABusyNodeHoweverLongAnotherIsFaulty) {
    start_one_node();
    add_node("b");
    faulty = {"b"};
    item_time = minutes(15);
    run(sweep(6));
    cluster.advance(minutes(50));
    EXPECT_EQ(items().succeeded, 6);
}

TEST_F(SharedMachine, AJobFailsAfterTenMinutesOfFaultsAndCanBeResumed) {
    start_one_node();
    add_node("b");
    faulty = {"a", "b"};
    item_time = seconds(1);
    run(sweep(20));
    cluster.advance(minutes(9));
    EXPECT_EQ(items().failed, 0);
    cluster.advance(minutes(2));
    EXPECT_EQ(items().status, "failed");
    EXPECT_EQ(items().failed, 20);
    faulty.clear();
    Rng rng(1);
    state::commands::JobRegister resume;
    resume.job = std::make_shared<const model::Job>(sweep(20));
    resume.eval = job_evaluation(*resume.job, "job-register", cluster.wall, rng);
    resume.resume = true;
    EXPECT_TRUE(cluster.command(resume));
    cluster.advance(seconds(30));
    EXPECT_EQ(items().succeeded, 20);
}

TEST_F(SharedMachine, AFaultNeitherUsesNorRenewsRetries) {
    start_one_node();
    item_time = seconds(1);
    item_status = Status::Failed;
    model::Job job = sweep(1);
    job.task_groups[0].reschedule_policy = model::ReschedulePolicy{
        .attempts = 2, .interval = hours(24), .delay = seconds(10), .delay_function = "constant"
    };
    run(job);
    faulty = {"a"};
    cluster.advance(minutes(1));
    faulty.clear();
    cluster.advance(minutes(5));
    EXPECT_GT(failed_starts, 0);
    EXPECT_EQ(starts, 3);
    EXPECT_EQ(items().status, "failed");
}

}  // namespace
}  // namespace nl::server
