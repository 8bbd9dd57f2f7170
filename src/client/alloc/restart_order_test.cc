// A restart stops tasks as a stop does: after their shutdown delay, and the sidecars last.
#include "client/testing/world.h"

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
    w.exit(id, "proxy", 0);
    EXPECT_TRUE(w.runs(id, "main") && w.runs(id, "proxy"));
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
}

}  // namespace
}  // namespace nl::client
