#include "client/node.h"

#include "client/testing/world.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace nl::client {
namespace {

using model::AllocClientStatus;
using testing::make_job;
using testing::make_task;
using testing::restart_policy;
using testing::World;

model::Task with_lifecycle(model::Task task, const std::string& hook, bool sidecar) {
    task.lifecycle.ensure().hook = hook;
    task.lifecycle->sidecar = sidecar;
    return task;
}

TEST(Node, SaysHelloOnceFactsAndDriversAreKnown) {
    World w;
    EXPECT_EQ(w.hellos, 0);
    w.connect();
    EXPECT_EQ(w.hellos, 1);
}

TEST(Node, AnEndThatOvertakesItsStartIsAStartAndAnEnd) {
    World w;
    w.ends_first = true;
    w.connect();
    const Uuid id = w.push(make_job("batch", {make_task("main")}, restart_policy(3, seconds(15))));
    EXPECT_EQ(w.reported[id].client_status, AllocClientStatus::Complete);
    EXPECT_EQ(w.events(id, "main"), "Received, Task Setup, Started, Terminated");
    EXPECT_NE(w.last_state(id, "main").started_at, WallTime{});
}

TEST(Node, ABatchTaskRunsToItsGoodEnd) {
    World w;
    w.connect();
    const Uuid id = w.push(make_job("batch", {make_task("main")}, restart_policy(3, seconds(15))));
    ASSERT_TRUE(w.reported.contains(id));
    EXPECT_EQ(w.reported[id].client_status, AllocClientStatus::Running);
    EXPECT_EQ(w.events(id, "main"), "Received, Task Setup, Started");
    EXPECT_EQ(w.started.at(0).env.at("NOMAD_JOB_ID"), "example");
    EXPECT_EQ(w.started.at(0).task_dir, "/allocs/" + id.str() + "/main");
    w.exit(id, "main", 0);
    EXPECT_EQ(w.reported[id].client_status, AllocClientStatus::Complete);
    EXPECT_EQ(w.events(id, "main"), "Received, Task Setup, Started, Terminated");
    EXPECT_EQ(w.last_state(id, "main").state, "dead");
    EXPECT_FALSE(w.last_state(id, "main").failed);
    EXPECT_TRUE(w.running.empty());
}

TEST(Node, AFailingTaskIsRestartedAsThePolicySaysAndThenFails) {
    World w;
    w.connect();
    const Uuid id = w.push(make_job("batch", {make_task("main")}, restart_policy(2, seconds(10))));
    for (int i = 0; i < 2; ++i) {
        w.exit(id, "main", 1);
        EXPECT_FALSE(w.runs(id, "main"));
        EXPECT_EQ(w.last_state(id, "main").state, "pending");
        // The delay has up to a quarter of jitter, never less.
        w.advance(milliseconds(9'999));
        EXPECT_FALSE(w.runs(id, "main"));
        w.advance(milliseconds(2'502));
        EXPECT_TRUE(w.runs(id, "main"));
    }
    w.exit(id, "main", 1);
    w.advance(minutes(5));
    EXPECT_FALSE(w.runs(id, "main"));
    EXPECT_EQ(w.reported[id].client_status, AllocClientStatus::Failed);
    EXPECT_EQ(w.reported[id].client_description, "Failed tasks");
    const model::TaskState& state = w.last_state(id, "main");
    EXPECT_EQ(state.restarts, 2);
    EXPECT_TRUE(state.failed);
    EXPECT_EQ(state.events.back().type, "Not Restarting");
    EXPECT_EQ(
        state.events.back().restart_reason,
        "Exceeded allowed attempts 2 in interval 30m0s and mode is \"fail\""
    );
    // Each run was an instance of its own, and each was forgotten by the driver.
    EXPECT_EQ(w.started.size(), 3U);
    EXPECT_TRUE(w.running.empty());
}

TEST(Node, AServiceTaskRunsAgainAfterAGoodEnd) {
    World w;
    w.connect();
    const Uuid id = w.push(make_job("service", {make_task("main")}, restart_policy(2, seconds(1))));
    w.exit(id, "main", 0);
    w.advance(seconds(2));
    EXPECT_TRUE(w.runs(id, "main"));
}

TEST(Node, AServiceTaskMayRunUntilItSucceeds) {
    World w;
    w.connect();
    model::Task seed = make_task("seed");
    model::Task web = make_task("web");
    web.after = {{"seed", ""}};
    seed.restart_policy = restart_policy(2, seconds(1), "until_success");
    auto job = make_job("service", {seed, web}, restart_policy(2, seconds(1), "delay"));
    job->task_groups[0].update.ensure().min_healthy_time = seconds(10);
    job->task_groups[0].update->healthy_deadline = seconds(60);
    const Uuid id = Uuid::parse("11111111-2222-3333-4444-555555555555").value();
    w.push_changed(id, job, [](auto& alloc) {
        Rng ids(5);
        alloc.deployment_id = Uuid::random(ids);
    });
    w.exit(id, "seed", 1);
    w.advance(seconds(2));
    EXPECT_TRUE(w.runs(id, "seed"));
    w.exit(id, "seed", 0);
    w.advance(seconds(20));
    EXPECT_FALSE(w.runs(id, "seed"));
    EXPECT_TRUE(w.runs(id, "web"));
    EXPECT_EQ(w.reported[id].client_status, AllocClientStatus::Running);
    ASSERT_TRUE(w.reported[id].deployment_status);
    EXPECT_EQ(w.reported[id].deployment_status->healthy, std::optional(true));
}

TEST(Node, AnAllocationThatSucceededAtOnceIsHealthy) {
    World w;
    w.connect();
    auto job =
        make_job("service", {make_task("seed")}, restart_policy(2, seconds(1), "until_success"));
    job->task_groups[0].update.ensure().min_healthy_time = seconds(10);
    job->task_groups[0].update->healthy_deadline = seconds(60);
    const Uuid id = Uuid::parse("11111111-2222-3333-4444-555555555555").value();
    w.push_changed(id, job, [](auto& alloc) {
        Rng ids(5);
        alloc.deployment_id = Uuid::random(ids);
    });
    w.exit(id, "seed", 0);
    EXPECT_EQ(w.reported[id].client_status, AllocClientStatus::Complete);
    ASSERT_TRUE(w.reported[id].deployment_status);
    EXPECT_EQ(w.reported[id].deployment_status->healthy, std::optional(true));
}

TEST(Node, StoppingKillsWithTheSignalAndTheTimeoutWithinTheLimit) {
    World w;
    w.connect();
    model::Task task = make_task("main");
    task.kill_signal = "SIGTERM";
    task.kill_timeout = minutes(10);
    const Uuid id = w.push(make_job("batch", {task}, restart_policy(2, seconds(1))));
    w.push_stop(id);
    const auto stop = std::ranges::find_if(w.calls, [](const DriverCall& c) {
        return std::holds_alternative<CallStop>(c.what);
    });
    ASSERT_NE(stop, w.calls.end());
    EXPECT_EQ(std::get<CallStop>(stop->what).signal, 15);
    EXPECT_EQ(std::get<CallStop>(stop->what).timeout, seconds(30));
    EXPECT_EQ(w.events(id, "main"), "Received, Task Setup, Started, Killing, Terminated, Killed");
    EXPECT_EQ(w.reported[id].client_status, AllocClientStatus::Complete);
}

TEST(Node, ShutdownDelayComesBeforeTheKill) {
    World w;
    w.connect();
    model::Task task = make_task("main");
    task.shutdown_delay = seconds(4);
    const Uuid id = w.push(make_job("service", {task}, restart_policy(2, seconds(1))));
    w.push_stop(id);
    EXPECT_TRUE(w.runs(id, "main"));
    w.advance(seconds(3));
    EXPECT_TRUE(w.runs(id, "main"));
    w.advance(seconds(2));
    EXPECT_FALSE(w.runs(id, "main"));
    EXPECT_EQ(
        w.events(id, "main"),
        "Received, Task Setup, Started, Waiting for shutdown delay, Killing, Terminated, Killed"
    );
}

TEST(Node, TasksRunInTheOrderOfTheirLifecycle) {
    World w;
    w.connect();
    const Uuid id = w.push(make_job(
        "batch",
        {make_task("main"),
         with_lifecycle(make_task("init"), "prestart", false),
         with_lifecycle(make_task("proxy"), "prestart", true),
         with_lifecycle(make_task("hello"), "poststart", false),
         with_lifecycle(make_task("cleanup"), "poststop", false)},
        restart_policy(0, seconds(1))
    ));
    EXPECT_TRUE(w.runs(id, "init"));
    EXPECT_TRUE(w.runs(id, "proxy"));
    EXPECT_FALSE(w.runs(id, "main"));
    w.exit(id, "init", 0);
    EXPECT_TRUE(w.runs(id, "main"));
    EXPECT_TRUE(w.runs(id, "hello"));
    EXPECT_FALSE(w.runs(id, "cleanup"));
    w.exit(id, "hello", 0);
    EXPECT_FALSE(w.runs(id, "cleanup"));
    w.exit(id, "main", 0);
    EXPECT_FALSE(w.runs(id, "proxy"));
    EXPECT_TRUE(w.runs(id, "cleanup"));
    EXPECT_THAT(w.events(id, "proxy"), ::testing::HasSubstr("Main Tasks Dead"));
    EXPECT_EQ(w.reported[id].client_status, AllocClientStatus::Running);
    w.exit(id, "cleanup", 0);
    EXPECT_EQ(w.reported[id].client_status, AllocClientStatus::Complete);
}

TEST(Node, AFailedPrestartTaskFailsTheAllocationBeforeItsMainTasksRun) {
    World w;
    w.connect();
    const Uuid id = w.push(make_job(
        "batch",
        {make_task("main"), with_lifecycle(make_task("init"), "prestart", false)},
        restart_policy(0, seconds(1))
    ));
    w.exit(id, "init", 1);
    EXPECT_EQ(w.reported[id].client_status, AllocClientStatus::Failed);
    EXPECT_EQ(w.started.size(), 1U);
    EXPECT_EQ(w.events(id, "main"), "Sibling Task Failed");
}

TEST(Node, TheLeadersEndEndsTheOthers) {
    World w;
    w.connect();
    model::Task leader = make_task("leader");
    leader.leader = true;
    const Uuid id =
        w.push(make_job("batch", {leader, make_task("other")}, restart_policy(0, seconds(1))));
    w.exit(id, "leader", 0);
    EXPECT_FALSE(w.runs(id, "other"));
    EXPECT_EQ(
        w.events(id, "other"),
        "Received, Task Setup, Started, Leader Task Dead, Killing, Terminated, Killed"
    );
    EXPECT_EQ(w.reported[id].client_status, AllocClientStatus::Complete);
}

TEST(Node, ARestartOfTheAgentFindsItsTasksAgain) {
    World w;
    w.connect();
    const Uuid id = w.push(make_job("service", {make_task("main")}, restart_policy(2, seconds(1))));
    ASSERT_TRUE(w.runs(id, "main"));
    w.crash();
    w.boot();
    w.connect();
    EXPECT_TRUE(w.runs(id, "main"));
    EXPECT_EQ(w.started.size(), 1U);
    EXPECT_EQ(w.node->alloc_status(id)->client_status, AllocClientStatus::Running);
    w.exit(id, "main", 1);
    EXPECT_EQ(w.last_state(id, "main").restarts, 1);
}

TEST(Node, AnEndThatCameWhileTheAgentWasDownIsFound) {
    World w;
    w.connect();
    const Uuid id = w.push(make_job("batch", {make_task("main")}, restart_policy(0, seconds(1))));
    w.ended[w.instance(id, "main")] = {3, 0, false, "", w.now.wall};
    w.crash();
    w.boot();
    w.connect();
    EXPECT_EQ(w.reported[id].client_status, AllocClientStatus::Failed);
    EXPECT_THAT(w.events(id, "main"), ::testing::HasSubstr("Terminated, Not Restarting"));
}

TEST(Node, ATaskThatTheDriverLostIsStartedAgainWhenTheServersWantItStill) {
    World w;
    w.connect();
    const auto restart = restart_policy(2, seconds(1));
    const Uuid wanted = w.push(make_job("service", {make_task("main")}, restart));
    const Uuid moved = w.push(make_job("service", {make_task("main")}, restart));
    const Uuid everywhere = w.push(make_job("system", {make_task("main")}, restart));
    w.crash();
    w.running.clear();
    w.boot();
    // Perhaps it runs on another node by now.
    w.connect();
    EXPECT_FALSE(w.runs(wanted, "main"));
    EXPECT_TRUE(w.runs(everywhere, "main"));
    EXPECT_EQ(
        w.node->alloc_status(wanted)->task_states.at("main").events.back().message,
        "failed to restore task; will not run until server is contacted"
    );
    w.push_full_set({wanted, everywhere});
    EXPECT_TRUE(w.runs(wanted, "main"));
    EXPECT_FALSE(w.node->alloc_status(moved));
    EXPECT_EQ(w.started.size(), 5U);
    EXPECT_EQ(
        w.events(wanted, "main"), "Received, Task Setup, Started, Failed Restoring Task, Started"
    );
}

TEST(Node, TasksSayThatTheirNodeIsBack) {
    World w;
    w.connect();
    const Uuid id = w.push(make_job("service", {make_task("main")}, restart_policy(2, seconds(1))));
    w.feed(SessionDown{"test"});
    w.connect();
    w.push_full_set({id}, AllocClientStatus::Unknown);
    EXPECT_EQ(w.events(id, "main"), "Received, Task Setup, Started, Reconnected");
    EXPECT_EQ(w.reported[id].client_status, AllocClientStatus::Running);
    // Until the servers have taken that in, they say it again.
    w.push_full_set({id}, AllocClientStatus::Unknown);
    EXPECT_EQ(w.events(id, "main"), "Received, Task Setup, Started, Reconnected");
}

model::Task with_schedule(model::Task task, const std::string& start, const std::string& end) {
    model::TaskScheduleCron& cron = task.schedule.ensure().cron.ensure();
    cron.start = start;
    cron.end = end;
    cron.timezone = "UTC";
    return task;
}

TEST(Node, ATaskWithAScheduleRunsInItsHours) {
    World w;
    // Tuesday, 14 November 2023, 22:13:20.
    ASSERT_EQ(w.now.wall.unix_ns, 1'700'000'000'000'000'000);
    w.connect();
    const Uuid id = w.push(make_job(
        "service",
        {with_schedule(make_task("main"), "30 22 * * * *", "0 23"), make_task("other")},
        restart_policy(0, seconds(1))
    ));
    EXPECT_FALSE(w.runs(id, "main"));
    EXPECT_TRUE(w.runs(id, "other"));
    EXPECT_EQ(w.events(id, "main"), "Received, Pausing");
    EXPECT_EQ(w.last_state(id, "main").paused, "scheduled_pause");
    EXPECT_EQ(w.last_state(id, "main").events[1].message, "Pausing due to schedule");
    w.advance(minutes(17));
    EXPECT_TRUE(w.runs(id, "main"));
    EXPECT_EQ(w.last_state(id, "main").paused, "");
    // An agent that comes back within them goes on, and sees their end.
    w.crash();
    w.boot();
    w.connect();
    w.advance(minutes(29));
    EXPECT_TRUE(w.runs(id, "main"));
    w.advance(minutes(1));
    EXPECT_FALSE(w.runs(id, "main"));
    EXPECT_EQ(
        w.events(id, "main"), "Received, Pausing, Running, Task Setup, Started, Pausing, Terminated"
    );
    EXPECT_EQ(w.last_state(id, "main").restarts, 0);
    EXPECT_EQ(w.reported[id].client_status, AllocClientStatus::Running);
    w.advance(hours(24));
    EXPECT_EQ(w.started.size(), 3U);
    w.push_stop(id);
    EXPECT_EQ(w.reported[id].client_status, AllocClientStatus::Complete);
}

TEST(Node, ATaskRestsAndRunsAsItIsTold) {
    World w;
    w.connect();
    const Uuid id = w.push(make_job(
        "service",
        {make_task("main"), with_schedule(make_task("night"), "0 1 * * * *", "0 2")},
        restart_policy(0, seconds(1))
    ));
    protocol::CallRequest request;
    request.method = protocol::CallMethod::Pause;
    request.alloc_id = id;
    const auto tell = [&](const std::string& task, const std::string& state) {
        request.task = task;
        request.schedule_state = state;
        w.call(request);
        return w.call_ends.back().message;
    };
    EXPECT_EQ(tell("main", "pause"), "");
    EXPECT_FALSE(w.runs(id, "main"));
    EXPECT_EQ(w.last_state(id, "main").paused, "force_pause");
    EXPECT_EQ(w.events(id, "main"), "Received, Task Setup, Started, Pausing, Terminated");
    EXPECT_EQ(w.last_state(id, "main").restarts, 0);
    // An agent that comes back keeps to what was said.
    w.crash();
    w.boot();
    w.connect();
    w.advance(hours(1));
    EXPECT_FALSE(w.runs(id, "main"));
    EXPECT_EQ(tell("main", "scheduled"), "");
    EXPECT_TRUE(w.runs(id, "main"));
    EXPECT_EQ(w.last_state(id, "main").paused, "");
    // Outside its hours it runs when somebody wants it to, until it is to follow them again.
    EXPECT_FALSE(w.runs(id, "night"));
    EXPECT_EQ(tell("night", "run"), "");
    EXPECT_TRUE(w.runs(id, "night"));
    w.advance(hours(30));
    EXPECT_TRUE(w.runs(id, "night"));
    EXPECT_EQ(tell("night", "scheduled"), "");
    EXPECT_FALSE(w.runs(id, "night"));
    EXPECT_EQ(w.last_state(id, "night").paused, "scheduled_pause");
    EXPECT_EQ(tell("night", "sleep"), "Not a valid task schedule state");
    EXPECT_EQ(tell("other", "run"), "Task not found");
    w.push_stop(id);
    EXPECT_EQ(w.reported[id].client_status, AllocClientStatus::Complete);
    EXPECT_EQ(tell("main", "run"), "Task not running");
}

TEST(Node, ADamagedRecordCostsItsTaskOnly) {
    World w;
    w.connect();
    const Uuid first =
        w.push(make_job("service", {make_task("main")}, restart_policy(2, seconds(1))));
    const Uuid second =
        w.push(make_job("service", {make_task("main")}, restart_policy(2, seconds(1))));
    w.crash();
    w.state["alloc/" + first.str()] = "\x03nonsense";
    w.boot();
    EXPECT_FALSE(w.node->alloc_status(first).has_value());
    EXPECT_EQ(w.node->alloc_status(second)->client_status, AllocClientStatus::Running);
}

TEST(Node, AnAllocationThatTheServersForgotIsStoppedAndRemoved) {
    World w;
    w.connect();
    const Uuid id = w.push(make_job("service", {make_task("main")}, restart_policy(2, seconds(1))));
    w.push_full_set({});
    EXPECT_TRUE(w.running.empty());
    EXPECT_TRUE(w.state.empty());
    EXPECT_FALSE(w.node->alloc_status(id).has_value());
    EXPECT_TRUE(std::holds_alternative<env::RemoveAllocDir>(w.files.back().work));
}

TEST(Node, OldFinishedAllocationsAreCollected) {
    World w;
    w.crash();
    w.gc_max_allocs = 2;
    w.boot();
    w.connect();
    std::vector<Uuid> ids;
    for (int i = 0; i < 4; ++i) {
        ids.push_back(w.push(make_job("batch", {make_task("main")}, restart_policy(0, seconds(1))))
        );
        w.exit(ids.back(), "main", 0);
    }
    EXPECT_EQ(w.node->allocs().size(), 2U);
    EXPECT_FALSE(w.node->alloc_status(ids[0]).has_value());
    EXPECT_TRUE(w.node->alloc_status(ids[3]).has_value());
}

TEST(Node, ACollectedAllocationWhoseEndTheServersMissedDoesNotRunAgain) {
    World w;
    w.crash();
    w.gc_max_allocs = 1;
    w.boot();
    w.connect();
    const auto job = make_job("batch", {make_task("main")}, restart_policy(0, seconds(1)));
    const Uuid first = w.push(job);
    const Uuid second = w.push(job);
    w.feed(SessionDown{"test"});
    w.exit(first, "main", 0);
    w.exit(second, "main", 0);
    ASSERT_FALSE(w.node->alloc_status(first).has_value());

    // The servers send what they hold before they have taken the node's report.
    w.hold_acks = true;
    w.connect();
    w.push(job, first);
    EXPECT_EQ(w.started.size(), 2U);
    EXPECT_EQ(w.reported.at(first).client_status, AllocClientStatus::Complete);
}

TEST(Node, TheEndOfACollectedAllocationIsReportedAfterARestart) {
    const auto job = make_job("batch", {make_task("main")}, restart_policy(0, seconds(1)));
    // Collected before the first restart, or only after it.
    for (const std::size_t kept : {0U, 1U}) {
        SCOPED_TRACE(kept);
        World w;
        w.crash();
        w.gc_max_allocs = kept;
        w.boot();
        w.connect();
        w.push_full_set({});
        const Uuid id = w.push(job);
        w.feed(SessionDown{"test"});
        w.exit(id, "main", 0);
        w.gc_max_allocs = 0;
        for (int restart = 0; restart < 2; ++restart) {
            w.crash();
            w.boot();
        }
        ASSERT_FALSE(w.node->alloc_status(id).has_value());

        w.hold_acks = true;
        w.connect();
        w.push(job, id);
        EXPECT_EQ(w.started.size(), 1U);
        EXPECT_EQ(w.reported.at(id).client_status, AllocClientStatus::Complete);

        protocol::ServerToNode ack;
        ack.status_ack.ensure().sequence = w.batches.back().sequence;
        w.feed(FromServer{ack});
        EXPECT_TRUE(w.state.empty());
    }
}

TEST(Node, StatusesAreBatchedOnlyWhileABatchIsInFlight) {
    World w;
    w.connect();
    w.hold_acks = true;
    const Uuid first =
        w.push(make_job("batch", {make_task("main")}, restart_policy(0, seconds(1))));
    const std::size_t sent = w.batches.size();
    w.push(make_job("batch", {make_task("main")}, restart_policy(0, seconds(1))));
    w.exit(first, "main", 0);
    EXPECT_EQ(w.batches.size(), sent);
    protocol::ServerToNode ack;
    ack.status_ack.ensure().sequence = w.batches.back().sequence;
    w.feed(FromServer{ack});
    ASSERT_EQ(w.batches.size(), sent + 1);
    EXPECT_EQ(w.batches.back().statuses.size(), 2U);
    // Lost with the session: said again on the next one.
    w.feed(SessionDown{"test"});
    w.hold_acks = false;
    w.reported.clear();
    w.connect();
    EXPECT_EQ(w.reported.at(first).client_status, AllocClientStatus::Complete);
}

TEST(Node, HeartbeatsEveryThirdOfTheTimeToLive) {
    World w;
    w.connect();
    w.advance(seconds(10));
    EXPECT_EQ(w.heartbeats, 3);
    w.feed(SessionDown{"test"});
    w.advance(seconds(10));
    EXPECT_EQ(w.heartbeats, 3);
}

TEST(Node, AShorterTimeToLiveCountsAtOnce) {
    World w;
    w.connect();
    w.feed(FromServer{{.registered = protocol::Registered{.heartbeat_ttl = minutes(10)}}});
    w.feed(FromServer{{.heartbeat_ack = protocol::HeartbeatAck{.heartbeat_ttl = seconds(9)}}});
    w.advance(seconds(4));
    EXPECT_EQ(w.heartbeats, 1);
}

TEST(Node, TheTimeWithoutServersBeginsWithTheSessionsEndNotWithARareHeartbeat) {
    World w;
    w.connect();
    w.feed(FromServer{{.registered = protocol::Registered{.heartbeat_ttl = minutes(10)}}});
    const auto job = make_job("service", {make_task("main")}, restart_policy(2, seconds(1)));
    job->task_groups[0].disconnect.ensure().stop_on_client_after = minutes(1);
    const Uuid id = w.push(job);
    w.advance(minutes(3));
    w.feed(SessionDown{"the leader fell"});
    w.advance(seconds(50));
    EXPECT_TRUE(w.runs(id, "main"));
    w.advance(seconds(10));
    EXPECT_FALSE(w.runs(id, "main"));
}

TEST(Node, AnUnknownVariableInTheDriversConfigurationStopsTheTask) {
    World w;
    w.connect();
    model::Task task = make_task("main");
    task.config["command"] = Value("${nope}");
    const Uuid id = w.push(make_job("service", {task}, restart_policy(2, seconds(1))));
    EXPECT_EQ(w.reported[id].client_status, AllocClientStatus::Failed);
    EXPECT_EQ(w.events(id, "main"), "Received, Task Setup, Failed Validation, Not Restarting");
    EXPECT_EQ(
        w.last_state(id, "main").events[2].validation_error,
        "Unknown variable; There is no variable named \"nope\"."
    );
}

TEST(Node, AStartErrorIsTriedAgainOnlyIfThatMayHelp) {
    World w;
    w.connect();
    w.start_error = StartFailed{{ErrorCode::NotFound, "no such file"}, false};
    const Uuid id = w.push(make_job("service", {make_task("main")}, restart_policy(2, seconds(1))));
    EXPECT_EQ(w.events(id, "main"), "Received, Task Setup, Driver Failure, Not Restarting");
    EXPECT_EQ(w.last_state(id, "main").events.back().restart_reason, "Error was unrecoverable");
    w.start_error->recoverable = true;
    const Uuid other =
        w.push(make_job("service", {make_task("main")}, restart_policy(2, seconds(1))));
    w.start_error.reset();
    w.advance(seconds(2));
    EXPECT_TRUE(w.runs(other, "main"));
}

TEST(Node, RestartAndSignalOnRequest) {
    World w;
    w.connect();
    const Uuid id =
        w.push(make_job("service", {make_task("main")}, restart_policy(2, seconds(60))));
    protocol::CallRequest request;
    request.method = protocol::CallMethod::Restart;
    request.alloc_id = id;
    w.call(request);
    ASSERT_EQ(w.call_ends.size(), 1U);
    EXPECT_EQ(w.call_ends[0].error, 0U);
    // At once: no delay is owed for what was asked.
    EXPECT_TRUE(w.runs(id, "main"));
    EXPECT_EQ(w.started.size(), 2U);
    EXPECT_EQ(
        w.events(id, "main"),
        "Received, Task Setup, Started, Restart Signaled, Terminated, Restarting, Started"
    );
    request.method = protocol::CallMethod::Signal;
    request.task = "main";
    request.signal = "SIGNONSENSE";
    w.call(request);
    EXPECT_THAT(w.call_ends[1].message, ::testing::HasSubstr("invalid signal"));
    request.signal = "SIGHUP";
    w.call(request);
    EXPECT_EQ(w.call_ends[2].error, 0U);
    EXPECT_EQ(std::get<CallSignal>(w.calls.back().what).signal, 1);
}

TEST(Node, ARestartOnRequestEndsTheDelayOfATaskThatFailed) {
    for (const bool all : {false, true}) {
        World w;
        w.connect();
        const Uuid id =
            w.push(make_job("service", {make_task("main")}, restart_policy(2, seconds(60))));
        w.exit(id, "main", 1);
        ASSERT_FALSE(w.runs(id, "main"));
        protocol::CallRequest request;
        request.method = protocol::CallMethod::Restart;
        request.alloc_id = id;
        request.all_tasks = all;
        w.call(request);
        EXPECT_EQ(w.call_ends.at(0).error, 0U);
        EXPECT_TRUE(w.runs(id, "main"));
        w.advance(seconds(120));
        EXPECT_EQ(w.started.size(), 2U);
    }
}

TEST(Node, ARestartRightAfterAnotherWaitsForTheTask) {
    for (const std::string task : {"main", ""}) {
        World w;
        w.connect();
        w.takes_its_time = true;
        const Uuid id =
            w.push(make_job("service", {make_task("main")}, restart_policy(2, seconds(60))));
        protocol::CallRequest request;
        request.method = protocol::CallMethod::Restart;
        request.alloc_id = id;
        request.task = task;
        w.call(request);
        w.call(request);
        w.call(request);
        w.exit(id, "main", 0);
        EXPECT_EQ(w.call_ends.size(), 1U);
        w.advance(seconds(1));
        EXPECT_EQ(w.started.size(), 2U);
        EXPECT_EQ(w.last_state(id, "main").restarts, 1);
        // It is up, and restarted once more for those who asked meanwhile.
        w.exit(id, "main", 0);
        w.advance(minutes(2));
        EXPECT_EQ(w.started.size(), 3U);
        EXPECT_EQ(w.last_state(id, "main").restarts, 2);
        EXPECT_TRUE(w.runs(id, "main"));
        EXPECT_EQ(w.call_ends.size(), 3U);
        for (const protocol::CallEnd& end : w.call_ends) {
            EXPECT_EQ(end.message, "");
        }
        w.takes_its_time = false;
        w.push_stop(id);
        request.task = "main";
        w.call(request);
        EXPECT_EQ(w.call_ends.back().message, "Task not running");
    }
}

TEST(Node, WhoLeavesStopsWhatRunsAndBeginsNothing) {
    World w;
    w.connect();
    const Uuid id =
        w.push(make_job("service", {make_task("main")}, restart_policy(2, seconds(60))));
    EXPECT_FALSE(w.node->all_ended());
    w.feed(Leave{});
    EXPECT_FALSE(w.runs(id, "main"));
    EXPECT_TRUE(w.node->all_ended());
    const Uuid late =
        w.push(make_job("service", {make_task("main")}, restart_policy(2, seconds(60))));
    EXPECT_FALSE(w.runs(late, "main"));
    EXPECT_TRUE(w.node->all_ended());
}

TEST(Node, AllTasksStartOverInTheirOrder) {
    World w;
    w.connect();
    const Uuid id = w.push(make_job(
        "service",
        {make_task("main"), with_lifecycle(make_task("init"), "prestart", false)},
        restart_policy(0, seconds(1))
    ));
    w.exit(id, "init", 0);
    ASSERT_TRUE(w.runs(id, "main"));
    protocol::CallRequest request;
    request.method = protocol::CallMethod::Restart;
    request.alloc_id = id;
    request.all_tasks = true;
    w.call(request);
    EXPECT_TRUE(w.call_ends.empty());
    EXPECT_TRUE(w.runs(id, "init"));
    EXPECT_FALSE(w.runs(id, "main"));
    w.exit(id, "init", 0);
    EXPECT_EQ(w.call_ends.at(0).error, 0U);
    EXPECT_TRUE(w.runs(id, "main"));
    EXPECT_EQ(w.last_state(id, "init").restarts, 1U);
    EXPECT_EQ(w.reported[id].client_status, AllocClientStatus::Running);
}

TEST(Node, ReadsAreCheckedAndHandedOn) {
    World w;
    w.connect();
    const Uuid id = w.push(make_job("service", {make_task("main")}, restart_policy(2, seconds(1))));
    protocol::CallRequest request;
    request.method = protocol::CallMethod::Logs;
    request.alloc_id = id;
    request.task = "other";
    w.call(request);
    EXPECT_EQ(w.call_ends.at(0).message, "unknown task name \"other\"");
    request.task = "main";
    w.call(request);
    ASSERT_EQ(w.reads.size(), 1U);
    w.feed(ReadEnded{w.reads[0].call, {}});
    EXPECT_EQ(w.call_ends.at(1).error, 0U);
    Rng other(1);
    request.alloc_id = Uuid::random(other);
    w.call(request);
    EXPECT_EQ(w.reads.size(), 2U) << "logs of an allocation that is gone may have been kept";
    request.method = protocol::CallMethod::FsStat;
    w.call(request);
    EXPECT_EQ(w.call_ends.at(2).message, "Unknown allocation \"" + request.alloc_id.str() + "\"");
}

TEST(Node, DeploymentHealthComesAfterTheMinimumTimeOrTheDeadline) {
    World w;
    w.connect();
    auto job = make_job("service", {make_task("main")}, restart_policy(0, seconds(1)));
    job->task_groups[0].update.ensure().min_healthy_time = seconds(10);
    job->task_groups[0].update->healthy_deadline = seconds(60);
    Rng ids(5);
    protocol::ServerToNode frame;
    protocol::PushedAlloc pushed;
    pushed.alloc.id = Uuid::random(ids);
    pushed.alloc.deployment_id = Uuid::random(ids);
    pushed.alloc.task_group = "web";
    pushed.job = 1;
    const Uuid id = pushed.alloc.id;
    frame.allocs.ensure().jobs.push_back(job);
    frame.allocs->changed.push_back(pushed);
    w.feed(FromServer{frame});
    w.advance(seconds(9));
    EXPECT_FALSE(w.reported[id].deployment_status);
    w.advance(seconds(2));
    ASSERT_TRUE(w.reported[id].deployment_status);
    EXPECT_EQ(w.reported[id].deployment_status->healthy, std::optional(true));
}

TEST(Node, WithoutADeploymentHealthMayComeLate) {
    World w;
    w.connect();
    auto job = make_job("service", {make_task("main")}, restart_policy(9, seconds(1), "delay"));
    job->task_groups[0].migrate = model::MigrateStrategy{
        .max_parallel = 1,
        .health_check = "task_states",
        .min_healthy_time = seconds(5),
        .healthy_deadline = seconds(10)
    };
    const Uuid id = w.push(job);
    for (int i = 0; i < 5; ++i) {
        w.advance(seconds(4));
        w.exit(id, "main", 1);
    }
    EXPECT_FALSE(w.reported[id].deployment_status) << "nobody is told of what may still change";
    w.advance(seconds(7));
    ASSERT_TRUE(w.reported[id].deployment_status);
    EXPECT_EQ(w.reported[id].deployment_status->healthy, std::optional(true));
}

TEST(Node, ANetworkOfItsOwnIsThereBeforeTheFirstTaskAndGoesAfterTheLast) {
    World w;
    w.connect();
    auto job = make_job("service", {make_task("main")}, restart_policy(0, seconds(1)));
    model::NetworkResource network;
    network.mode = "bridge";
    network.hostname = "web-${NOMAD_ALLOC_INDEX}";
    network.cni.ensure().args["dir"] = "${NOMAD_ALLOC_DIR}/main/local";
    job->task_groups[0].networks.push_back(network);
    const Uuid id = w.push(job);
    ASSERT_EQ(w.networks.size(), 1U);
    ASSERT_EQ(w.started.size(), 1U);
    EXPECT_EQ(w.started[0].network.net_ns, "/run/netns/" + id.str());
    EXPECT_EQ(w.started[0].network.mode, "bridge");
    EXPECT_EQ(w.started[0].network.hostname, "web-0");
    const auto& made = std::get<SetUpNetwork>(w.networks[0].what).network;
    EXPECT_EQ(made.hostname, "web-0");
    EXPECT_THAT(made.cni->args.at("dir"), ::testing::EndsWith("/" + id.str() + "/main/local"));
    EXPECT_EQ(w.reported[id].network_status->address, "172.26.64.2");
    // A restarted agent asks again and is answered the same; the task goes on.
    w.crash();
    w.boot();
    w.connect();
    ASSERT_EQ(w.networks.size(), 2U);
    EXPECT_TRUE(w.runs(id, "main"));
    w.push_stop(id);
    ASSERT_EQ(w.networks.size(), 3U);
    EXPECT_TRUE(std::holds_alternative<TearDownNetwork>(w.networks[2].what));
}

TEST(Node, WithoutItsNetworkAnAllocationFailsAndSaysWhy) {
    World w;
    w.connect();
    w.network_error = Error{ErrorCode::Unavailable, "no bridge"};
    auto job = make_job("service", {make_task("main")}, restart_policy(0, seconds(1)));
    job->task_groups[0].networks.push_back({.mode = "bridge"});
    const Uuid id = w.push(job);
    EXPECT_TRUE(w.started.empty());
    EXPECT_EQ(w.reported[id].client_status, model::AllocClientStatus::Failed);
    EXPECT_THAT(w.reported[id].client_description, ::testing::HasSubstr("no bridge"));
    EXPECT_TRUE(std::holds_alternative<TearDownNetwork>(w.networks.back().what));
}

}  // namespace
}  // namespace nl::client
