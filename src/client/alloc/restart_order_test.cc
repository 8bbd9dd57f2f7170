// A restart stops tasks as a stop does: after their shutdown delay, and the sidecars last.
#include "client/testing/world.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>

namespace nl::client {
namespace {

struct RestartOrder : ::testing::Test {
    RestartOrder() {
        model::Task main = testing::make_task("main");
        main.shutdown_delay = seconds(20);
        main.services.push_back({.name = "web", .provider = "nomad"});
        model::Task proxy = testing::make_task("proxy");
        proxy.lifecycle = model::TaskLifecycleConfig{.hook = "prestart", .sidecar = true};
        model::Task setup = testing::make_task("setup");
        setup.lifecycle = model::TaskLifecycleConfig{.hook = "prestart"};
        w.takes_its_time = true;
        w.connect();
        id = w.push(testing::make_job(
            "service", {main, proxy, setup}, testing::restart_policy(0, seconds(1))
        ));
        w.exit(id, "setup", 0);
    }
    /// Returns the tasks that have received a kill signal, in order.
    std::string signaled() const {
        std::string out;
        for (const DriverCall& call : w.calls) {
            out += std::holds_alternative<CallStop>(call.what) ? call.id.task + " " : "";
        }
        return out;
    }

    testing::World w;
    Uuid id;
};

TEST_F(RestartOrder, ServicesGoFirstThenTheMainTaskThenItsSidecar) {
    ASSERT_EQ(w.services.size(), 1U);
    w.call({.method = protocol::CallMethod::Restart, .alloc_id = id});
    EXPECT_TRUE(w.services.empty());
    w.advance(seconds(19));
    EXPECT_EQ(signaled(), "");
    w.advance(seconds(1));
    EXPECT_EQ(signaled(), "main ");
    w.exit(id, "main", 0);
    EXPECT_EQ(signaled(), "main proxy ");
    EXPECT_FALSE(w.runs(id, "main")) << "it needs its sidecar";
    EXPECT_TRUE(w.call_ends.empty());
    w.exit(id, "proxy", 0);
    EXPECT_TRUE(w.runs(id, "main") && w.runs(id, "proxy"));
    EXPECT_EQ(w.started.back().id.task, "main");
    ASSERT_EQ(w.call_ends.size(), 1U);
    EXPECT_EQ(w.call_ends[0].message, "");
    EXPECT_EQ(w.services.size(), 1U);
}

TEST_F(RestartOrder, APrestartTaskWaitsForTheOldInstances) {
    w.call({.method = protocol::CallMethod::Restart, .alloc_id = id, .all_tasks = true});
    w.advance(seconds(21));
    EXPECT_FALSE(w.runs(id, "setup"));
    w.exit(id, "main", 0);
    w.exit(id, "proxy", 0);
    EXPECT_TRUE(w.runs(id, "setup"));
    EXPECT_FALSE(w.runs(id, "main"));
    w.exit(id, "setup", 0);
    EXPECT_TRUE(w.runs(id, "main"));
}

TEST_F(RestartOrder, TheDelayCanBeSkipped) {
    w.call({.method = protocol::CallMethod::Restart, .alloc_id = id, .no_shutdown_delay = true});
    EXPECT_EQ(signaled(), "main ");
}

TEST_F(RestartOrder, AStopDuringTheDelayEndsTheAllocation) {
    w.call({.method = protocol::CallMethod::Restart, .alloc_id = id});
    w.advance(seconds(5));
    w.takes_its_time = false;
    w.push_stop(id);
    w.advance(seconds(30));
    EXPECT_EQ(signaled(), "main proxy ");
    EXPECT_EQ(w.reported[id].client_status, model::AllocClientStatus::Complete);
    EXPECT_EQ(w.call_ends.at(0).message, "the allocation stopped during its restart");
}

TEST_F(RestartOrder, AFailedStartIsTheAnswer) {
    w.takes_its_time = false;
    w.start_error = StartFailed{{ErrorCode::NotFound, "no such program"}, false};
    w.call({.method = protocol::CallMethod::Restart, .alloc_id = id, .no_shutdown_delay = true});
    EXPECT_THAT(w.call_ends.at(0).message, ::testing::HasSubstr("did not start again"));
}

TEST_F(RestartOrder, ARestartThatCannotFinishNamesWhatItWaitsFor) {
    w.call({.method = protocol::CallMethod::Restart, .alloc_id = id});
    w.advance(kRestartStartLimit + minutes(1));
    EXPECT_THAT(w.call_ends.at(0).message, ::testing::HasSubstr("still waits for task \"main\""));
}

TEST_F(RestartOrder, ARestartOutlastsItsSession) {
    w.call({.method = protocol::CallMethod::Restart, .alloc_id = id});
    w.feed(SessionDown{});
    w.connect();
    w.takes_its_time = false;
    w.advance(seconds(30));
    EXPECT_EQ(w.last_state(id, "main").restarts, 1);
    EXPECT_TRUE(w.call_ends.empty()) << "the call's number means nothing in the new session";
}

TEST_F(RestartOrder, AStoppingTaskTakesSignals) {
    const protocol::CallRequest signal{
        .method = protocol::CallMethod::Signal, .alloc_id = id, .task = "main", .signal = "SIGKILL"
    };
    w.call({.method = protocol::CallMethod::Restart, .alloc_id = id, .no_shutdown_delay = true});
    w.call(signal);
    EXPECT_EQ(w.call_ends.at(0).message, "");
    w.push_stop(id);
    w.advance(seconds(21));
    w.call(signal);
    EXPECT_EQ(w.call_ends.back().message, "");
    const DriverCall sent = w.calls.back();
    EXPECT_EQ(std::get<CallSignal>(sent.what).signal, 9);
    // A signal that arrives too late must not be taken for a stop that has failed.
    w.feed(DriverEvent{sent.ticket, sent.id, CallDone{fail(ErrorCode::NotFound, "gone")}});
    EXPECT_EQ(w.last_state(id, "main").state, "running");
}

struct GroupRestart : ::testing::Test {
    GroupRestart() {
        w.connect();
        service.name = "web";
        service.provider = "nomad";
        service.port_label = "80";
        service.address = "10.0.0.1";
        check.name = "up";
        check.type = "tcp";
        check.interval = seconds(5);
        check.timeout = seconds(2);
    }
    Uuid start(bool passes) {
        const Uuid id = w.push(job);
        w.advance(seconds(1));
        w.probe_ends(passes);
        return id;
    }

    testing::World w;
    std::shared_ptr<model::Job> job = testing::make_job(
        "service", {testing::make_task("main")}, testing::restart_policy(0, seconds(1))
    );
    model::Service& service = job->task_groups[0].services.emplace_back();
    model::ServiceCheck& check = service.checks.emplace_back();
};

TEST_F(GroupRestart, KeepsItsAddressButGetsNoTraffic) {
    w.takes_its_time = true;
    const Uuid id = start(true);
    w.call({.method = protocol::CallMethod::Restart, .alloc_id = id});
    w.advance(seconds(3));
    ASSERT_EQ(w.services.size(), 1U);
    EXPECT_TRUE(w.services.begin()->second.unhealthy);
    w.exit(id, "main", 0);
    EXPECT_TRUE(w.call_ends.empty());
    w.probe_ends(true);
    EXPECT_FALSE(w.services.begin()->second.unhealthy);
    EXPECT_EQ(w.call_ends.at(0).message, "");
}

TEST_F(GroupRestart, OneTaskNeedsAFreshResultOfTheGroupsCheck) {
    w.call({.method = protocol::CallMethod::Restart, .alloc_id = start(true), .task = "main"});
    w.advance(seconds(5));
    w.probe_ends(false);
    w.advance(seconds(5));
    EXPECT_TRUE(w.call_ends.empty());
    w.probe_ends(true);
    EXPECT_EQ(w.call_ends.at(0).message, "");
}

TEST_F(GroupRestart, ASecondRestartBeginsAtOnceAndBothAwaitTheCheck) {
    const Uuid id = start(true);
    w.call({.method = protocol::CallMethod::Restart, .alloc_id = id});
    w.advance(seconds(2));
    w.probe_ends(false);
    w.call({.method = protocol::CallMethod::Restart, .alloc_id = id});
    w.advance(seconds(2));
    EXPECT_EQ(w.started.size(), 3U);
    EXPECT_TRUE(w.call_ends.empty());
    w.probe_ends(true);
    ASSERT_EQ(w.call_ends.size(), 2U);
    EXPECT_EQ(w.call_ends[0].message + w.call_ends[1].message, "");
}

TEST_F(GroupRestart, TheHealthyDeadlineEndsASecondRestartToo) {
    job->task_groups[0].update.ensure().healthy_deadline = seconds(10);
    const Uuid id = start(true);
    w.call({.method = protocol::CallMethod::Restart, .alloc_id = id});
    w.advance(seconds(2));
    w.probe_ends(false);
    w.call({.method = protocol::CallMethod::Restart, .alloc_id = id});
    w.advance(seconds(9));
    EXPECT_TRUE(w.call_ends.empty());
    w.advance(minutes(1));
    EXPECT_EQ(w.call_ends.size(), 2U);
}

TEST_F(GroupRestart, DoesNotWaitForACheckThatWasFailing) {
    w.call({.method = protocol::CallMethod::Restart, .alloc_id = start(false)});
    EXPECT_EQ(w.call_ends.at(0).message, "");
}

TEST_F(GroupRestart, DoesNotWaitForACheckThatDeploymentsIgnore) {
    job->task_groups[0].count = 2;
    check.on_update = "ignore";
    w.call({.method = protocol::CallMethod::Restart, .alloc_id = start(true)});
    EXPECT_EQ(w.call_ends.at(0).message, "");
}

TEST_F(GroupRestart, WaitsForTheGroupsDelayAndThenForItsChecks) {
    job->task_groups[0].count = 2;
    job->task_groups[0].shutdown_delay = seconds(7);
    const Uuid id = start(true);
    w.call({.method = protocol::CallMethod::Restart, .alloc_id = id});
    w.advance(seconds(6));
    EXPECT_TRUE(w.services.empty());
    EXPECT_EQ(w.started.size(), 1U);
    w.advance(seconds(2));
    EXPECT_EQ(w.started.size(), 2U);
    EXPECT_EQ(w.services.size(), 1U);
    EXPECT_TRUE(w.call_ends.empty());
    w.probe_ends(true);
    EXPECT_EQ(w.call_ends.at(0).message, "");
}

}  // namespace
}  // namespace nl::client
