// Tests which allocations may apply changed templates, and when the rollout stops.

#include "model/allocation/rollout.h"
#include "sched/reconcile/availability.h"
#include "server/testing/cluster.h"
#include "state/commands/deployment.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <optional>

namespace nl::server {
namespace {

using model::AllocRollout;
using sched::testing::make_job;
using sched::testing::make_node;
using testing::Cluster;

class RolloutsTest : public ::testing::Test {
protected:
    void begin(const std::string& type, std::int64_t count, std::int64_t parallel) {
        cluster.lead();
        for (std::uint64_t n = 1; n <= 3; ++n) {
            cluster.add_node(make_node(Uuid::derived(Uuid{}, n), fmt::format("n{}", n), 4000, 8192)
            );
        }
        model::Job job = make_job("web", type, count);
        job.task_groups[0].update = model::UpdateStrategy{
            .stagger = seconds(30),
            .max_parallel = parallel,
            .health_check = "checks",
            .min_healthy_time = seconds(5),
            .healthy_deadline = minutes(1),
            .progress_deadline = minutes(2)
        };
        model::Template file;
        file.change_mode = "rollout";
        job.task_groups[0].tasks[0].templates.push_back(std::move(file));
        cluster.run_job(std::move(job));
        if (is_deployment_failed) {
            state::commands::DeploymentStatusSet failure;
            failure.update.deployment_id =
                cluster.snapshot().latest_deployment("default", "web")->id;
            failure.update.status = model::DeploymentStatus::Failed;
            ASSERT_TRUE(cluster.command(failure));
        }
        cluster.advance(minutes(2));
        ASSERT_EQ(cluster.live("web").size(), 3U);
        for (const Uuid& id : cluster.live("web")) {
            say(id, {.healthy = true});
        }
    }

    /// Reports a running allocation's rollout state, as its node would.
    void say(const Uuid& id, const AllocRollout& rollout) {
        const auto snapshot = cluster.snapshot();
        const auto alloc = snapshot.alloc(id);
        model::AllocStatus report;
        report.alloc_id = id;
        report.client_status = status.value_or(alloc->client_status());
        report.client_description = alloc->client_description();
        report.task_states = alloc->task_states();
        report.rollout = rollout;
        state::commands::AllocClientUpdate command;
        command.reports.push_back(std::move(report));
        ASSERT_TRUE(cluster.command(command));
    }
    /// New content comes to every node.
    WallTime change() {
        for (const Uuid& id : cluster.live("web")) {
            AllocRollout rollout = rollout_of(id);
            rollout.waiting = cluster.wall;
            say(id, rollout);
        }
        return cluster.wall;
    }
    void take(const Uuid& id) {
        AllocRollout rollout = rollout_of(id);
        rollout.taken = std::exchange(rollout.waiting, WallTime{});
        rollout.healthy.reset();
        say(id, rollout);
    }
    void judge(const Uuid& id, bool healthy) {
        AllocRollout rollout = rollout_of(id);
        rollout.healthy = healthy;
        say(id, rollout);
    }

    AllocRollout rollout_of(const Uuid& id) {
        const auto snapshot = cluster.snapshot();
        const auto& rollout = snapshot.alloc(id)->details().rollout;
        return rollout ? *rollout : AllocRollout{};
    }
    std::vector<Uuid> turns() {
        std::vector<Uuid> out = cluster.live("web");
        std::erase_if(out, [&](const Uuid& id) { return !model::has_turn(rollout_of(id)); });
        return out;
    }

    Cluster cluster;
    /// If set, overrides the reported client status.
    std::optional<model::AllocClientStatus> status;
    /// An operator fails the first deployment, which therefore does not recover.
    bool is_deployment_failed = false;
};

TEST_F(RolloutsTest, GoesOneAfterTheOtherWhoeverLeads) {
    begin("service", 3, 1);
    change();
    for (int done = 0; done < 3; ++done) {
        cluster.advance(seconds(1));
        const auto now = turns();
        ASSERT_EQ(now.size(), 1U) << done;
        cluster.fail_over();
        cluster.advance(minutes(1));
        ASSERT_EQ(turns(), now) << done;
        take(now[0]);
        cluster.advance(minutes(1));
        ASSERT_TRUE(turns().empty()) << done;
        judge(now[0], true);
    }
    cluster.advance(minutes(1));
    EXPECT_TRUE(turns().empty());
    for (const Uuid& id : cluster.live("web")) {
        EXPECT_EQ(rollout_of(id).healthy, true);
    }
}

TEST_F(RolloutsTest, StopsAtTheFirstThatFailsUntilTheNextChange) {
    begin("service", 3, 2);
    change();
    cluster.advance(seconds(1));
    const auto first = turns();
    ASSERT_EQ(first.size(), 2U);
    take(first[0]);
    take(first[1]);
    judge(first[0], true);
    judge(first[1], false);
    cluster.advance(minutes(10));
    EXPECT_TRUE(turns().empty());
    cluster.fail_over();
    cluster.advance(minutes(10));
    EXPECT_TRUE(turns().empty());
    // The one that fails has nothing to lose.
    change();
    cluster.advance(seconds(1));
    EXPECT_EQ(turns(), std::vector<Uuid>{first[1]});
    take(first[1]);
    judge(first[1], true);
    cluster.advance(seconds(1));
    EXPECT_EQ(turns().size(), 2U);
}

TEST_F(RolloutsTest, ACorrectionReachesOneThatIsStillBeingTried) {
    begin("service", 3, 1);
    change();
    cluster.advance(seconds(1));
    const auto first = turns();
    ASSERT_EQ(first.size(), 1U);
    take(first[0]);
    change();
    cluster.advance(seconds(2));
    EXPECT_TRUE(turns().empty());
    cluster.advance(seconds(10));
    EXPECT_EQ(turns(), first);
}

TEST_F(RolloutsTest, OneThatDoesNotRunCountsUntilItIsFoundHealthy) {
    begin("service", 3, 1);
    const Uuid crashed = cluster.live("web")[0];
    status = model::AllocClientStatus::Pending;
    say(crashed, {});
    status.reset();
    for (const Uuid& id : cluster.live("web")) {
        if (id != crashed) {
            say(id, {.waiting = cluster.wall, .healthy = true});
        }
    }
    cluster.advance(minutes(1));
    EXPECT_TRUE(turns().empty());
    // Running is not enough, however much time passes.
    status = model::AllocClientStatus::Running;
    say(crashed, {});
    cluster.wall = cluster.wall + hours(1);
    cluster.advance(minutes(1));
    EXPECT_TRUE(turns().empty());
    say(crashed, {.healthy = true});
    cluster.advance(seconds(1));
    EXPECT_EQ(turns().size(), 1U);
}

TEST_F(RolloutsTest, WhatMayServeIsLeftWhereTooManyAreMissing) {
    begin("service", 3, 1);
    const std::vector<Uuid> all = cluster.live("web");
    // Two allocations restarted and their health is unknown. One of them crashes.
    status = model::AllocClientStatus::Pending;
    say(all[1], {});
    status.reset();
    say(all[0], {.waiting = cluster.wall});
    cluster.advance(minutes(1));
    EXPECT_TRUE(turns().empty());
    status = model::AllocClientStatus::Running;
    say(all[1], {.healthy = true});
    cluster.advance(seconds(1));
    EXPECT_EQ(turns(), std::vector<Uuid>{all[0]});
}

TEST_F(RolloutsTest, WhatIsMendedCountsWhateverItsDeploymentFound) {
    cluster.fate = [](const auto&, const auto&) { return testing::FakeFate{.healthy = false}; };
    is_deployment_failed = true;
    begin("service", 3, 1);
    const Uuid mended = cluster.live("web")[0];
    for (const Uuid& id : cluster.live("web")) {
        say(id, {.taken = cluster.wall, .healthy = true});
    }
    const auto snapshot = cluster.snapshot();
    const auto alloc = snapshot.alloc(mended);
    ASSERT_EQ(alloc->healthy(), false);
    EXPECT_TRUE(sched::is_available_alloc(snapshot, *alloc, alloc->group(), cluster.wall));
    change();
    cluster.advance(seconds(1));
    EXPECT_EQ(turns().size(), 1U);
}

TEST_F(RolloutsTest, StepsOfSystemJobsAreApart) {
    begin("system", 1, 1);
    change();
    cluster.advance(seconds(1));
    const auto first = turns();
    ASSERT_EQ(first.size(), 1U);
    take(first[0]);
    judge(first[0], true);
    cluster.advance(seconds(20));
    EXPECT_TRUE(turns().empty());
    cluster.advance(seconds(11));
    EXPECT_EQ(turns().size(), 1U);
}

TEST_F(RolloutsTest, ALostCommandIsGivenAgain) {
    begin("service", 3, 1);
    bool lost = false;
    cluster.lose = [&](const state::Command& command) {
        return command.type == state::CommandType::RolloutTurns && !std::exchange(lost, true);
    };
    change();
    cluster.advance(seconds(10));
    EXPECT_TRUE(lost);
    EXPECT_TRUE(turns().empty());
    cluster.advance(seconds(30));
    EXPECT_EQ(turns().size(), 1U);
}

}  // namespace
}  // namespace nl::server
