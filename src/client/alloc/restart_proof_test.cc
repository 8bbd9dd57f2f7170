// A node records that a working instance was restarted on request, until it works again.
#include "client/testing/world.h"
#include "model/allocation/unproven_restart.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace nl::client {
namespace {

struct RestartProof : ::testing::Test {
    RestartProof() {
        w.connect();
        id = w.push(job);
        w.advance(minutes(1));
    }
    void restart() {
        w.call({.method = protocol::CallMethod::Restart, .alloc_id = id});
        w.advance(seconds(1));
    }
    void crash_and_start_again() {
        w.exit(id, "main", 1);
        w.advance(seconds(3));
    }
    bool is_unproven() {
        return std::ranges::any_of(w.last_state(id, "main").events, [](const auto& event) {
            return event.details.contains(model::kUnprovenRestartDetail);
        });
    }

    testing::World w;
    std::shared_ptr<model::Job> job = testing::make_job(
        "service", {testing::make_task("main")}, testing::restart_policy(100, seconds(1))
    );
    Uuid id;
};

TEST_F(RestartProof, TheRecordEndsWhenTheTaskHasKeptRunning) {
    restart();
    EXPECT_TRUE(is_unproven());
    w.advance(seconds(11));
    EXPECT_FALSE(is_unproven());
    crash_and_start_again();
    EXPECT_FALSE(is_unproven());
}

TEST_F(RestartProof, TheRecordOutlastsItsEventAndTheAgent) {
    restart();
    for (int i = 0; i < 8; ++i) {
        crash_and_start_again();
    }
    w.crash();
    w.boot();
    w.connect();
    crash_and_start_again();
    restart();
    EXPECT_TRUE(is_unproven());
}

TEST_F(RestartProof, ATaskThatWasCrashingGetsNoRecord) {
    crash_and_start_again();
    restart();
    crash_and_start_again();
    EXPECT_FALSE(is_unproven());
}

TEST_F(RestartProof, AnAllocationThatAUserStopsKeepsTheRecord) {
    w.push_changed(id, job, [](model::Allocation& alloc) {
        alloc.desired_status = model::AllocDesiredStatus::Stop;
        alloc.desired_transition = model::DesiredTransition{.migrate = true, .reschedule = false};
    });
    w.advance(minutes(1));
    EXPECT_TRUE(is_unproven());
}

TEST_F(RestartProof, AnyOtherStopLeavesNoRecord) {
    w.push_stop(id);
    w.advance(minutes(1));
    EXPECT_FALSE(is_unproven());
}

}  // namespace
}  // namespace nl::client
