// Tests task recovery after the machine or the task's runtime restarts.

#include "client/testing/world.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace nl::client {
namespace {

using model::AllocClientStatus;
using testing::make_job;
using testing::make_task;
using testing::restart_policy;
using testing::World;

void reboot(World& w) {
    w.crash();
    w.rebooted = true;
    w.directory_lacks = Bytes(env::kMadeSecrets);
    w.files.clear();
    w.boot();
    w.connect();
}

/// Files that were written and directories that were made for the task, in order.
std::vector<std::string> file_work(const World& w) {
    std::vector<std::string> out;
    for (const env::FileCall& call : w.files) {
        if (const auto* made = std::get_if<env::MakeTaskDir>(&call.work)) {
            out.emplace_back(made->only_missing ? "what is missing" : "directory");
        } else if (const auto* written = std::get_if<env::WriteTaskFile>(&call.work)) {
            out.push_back(written->path);
        } else if (const auto* fetched = std::get_if<env::FetchArtifact>(&call.work)) {
            out.push_back("artifact " + fetched->destination);
        }
    }
    return out;
}

TEST(Reboot, ATaskThatWentWithItsMachineBeginsAnewAndUsesUpNoRestart) {
    World w;
    w.connect();
    const Uuid id =
        w.push(make_job("service", {make_task("main")}, restart_policy(0, seconds(15))));
    w.ended[w.instance(id, "main")] = {143, 15, false, "", w.now.wall};
    reboot(w);
    // Perhaps it runs on another node by now.
    EXPECT_FALSE(w.runs(id, "main"));
    w.push_full_set({id});
    EXPECT_TRUE(w.runs(id, "main"));
    EXPECT_EQ(w.last_state(id, "main").restarts, 0);
    EXPECT_EQ(w.reported[id].client_status, AllocClientStatus::Running);
    // A later exit counts as the task's own failure.
    w.exit(id, "main", 1);
    EXPECT_EQ(w.reported[id].client_status, AllocClientStatus::Failed);
}

TEST(Reboot, ATaskBetweenTwoAttemptsWaitsForTheServersToo) {
    World w;
    w.connect();
    const Uuid id =
        w.push(make_job("service", {make_task("main")}, restart_policy(2, seconds(15))));
    w.exit(id, "main", 1);
    reboot(w);
    w.advance(minutes(1));
    EXPECT_FALSE(w.runs(id, "main"));
    w.push_full_set({id});
    w.advance(minutes(1));
    EXPECT_TRUE(w.runs(id, "main"));
}

TEST(Reboot, ATaskThatHasNeverStartedWaitsForTheServersToo) {
    World w;
    w.connect();
    model::Task task = make_task("main");
    task.artifacts.emplace_back().getter_source = "http://example.com/file";
    w.artifact_error = Error{ErrorCode::Unavailable, "no route"};
    const Uuid id = w.push(make_job("service", {task}, restart_policy(2, seconds(15))));
    w.artifact_error.reset();
    reboot(w);
    w.advance(minutes(1));
    EXPECT_FALSE(w.runs(id, "main"));
    w.push_full_set({id});
    EXPECT_TRUE(w.runs(id, "main"));
}

TEST(Reboot, ASignalWaitsUntilTheDriverHasFoundItsTask) {
    World w;
    w.connect();
    protocol::CallRequest request;
    request.method = protocol::CallMethod::Signal;
    request.signal = "SIGHUP";
    request.alloc_id =
        w.push(make_job("service", {make_task("main")}, restart_policy(0, seconds(15))));
    w.crash();
    w.held_recoveries.emplace();
    w.boot();
    w.connect();

    w.call(request);
    w.advance(minutes(1));
    ASSERT_EQ(w.call_ends.size(), 1U) << "but not for ever";
    EXPECT_EQ(w.call_ends[0].message, "Task not running");

    w.call(request);
    protocol::ServerToNode cancel;
    cancel.cancel.ensure().call = w.last_call;
    w.feed(FromServer{cancel});
    w.call(request);
    ASSERT_EQ(w.call_ends.size(), 1U);
    w.feed(w.held_recoveries->at(0));
    ASSERT_EQ(w.call_ends.size(), 2U);
    EXPECT_EQ(w.call_ends[1].call, w.last_call);
    EXPECT_EQ(w.call_ends[1].error, 0U);
    EXPECT_EQ(w.events(request.alloc_id, "main"), "Received, Task Setup, Started, Signaling");
}

TEST(Reboot, WorkThatWasDoneBeforeIsNotDoneAgain) {
    World w;
    w.connect();
    const Uuid id = w.push(make_job("batch", {make_task("main")}, restart_policy(3, seconds(1))));
    w.ended[w.instance(id, "main")] = {0, 0, false, "", w.now.wall};
    reboot(w);
    w.push_full_set({id});
    EXPECT_EQ(w.reported[id].client_status, AllocClientStatus::Complete);
    EXPECT_EQ(w.started.size(), 1U);
}

TEST(Reboot, SecretsAreWrittenAgainOnceTheirMemoryIsThere) {
    World w;
    w.connect();
    model::Task task = make_task("main");
    model::Template& word = task.templates.emplace_back();
    word.embedded_tmpl = "word";
    word.dest_path = "secrets/word";
    for (const char* place : {"local/data", "secrets/key"}) {
        model::TaskArtifact& artifact = task.artifacts.emplace_back();
        artifact.getter_source = "http://example.com/file";
        artifact.relative_dest = place;
    }
    const Uuid id = w.push(make_job("service", {task}, restart_policy(0, seconds(1))));
    w.ended[w.instance(id, "main")] = {143, 15, false, "", w.now.wall};
    reboot(w);
    w.push_full_set({id});
    ASSERT_TRUE(w.runs(id, "main"));
    EXPECT_THAT(
        file_work(w),
        ::testing::ElementsAre(
            "what is missing", "secrets/word", "directory", "artifact secrets/key"
        )
    );
}

TEST(Reboot, ANetworkIsLookedAtBeforeATaskStartsAgain) {
    World w;
    w.connect();
    auto job = make_job(
        "service", {make_task("main"), make_task("beside")}, restart_policy(3, seconds(0))
    );
    job->task_groups[0].networks.emplace_back().mode = "bridge";
    const Uuid id = w.push(job);
    ASSERT_EQ(w.networks.size(), 1U);
    ASSERT_EQ(w.started.size(), 2U);
    w.exit(id, "main", 1);
    EXPECT_EQ(w.networks.size(), 2U);
    EXPECT_EQ(w.started.size(), 3U);
    // Tasks in the old network move to the new one.
    w.network_made = true;
    w.exit(id, "main", 1);
    EXPECT_EQ(w.started.size(), 5U);
    EXPECT_THAT(
        w.events(id, "beside"),
        ::testing::HasSubstr("Restart Signaled, Terminated, Restarting, Started")
    );
    EXPECT_EQ(w.started.back().network.net_ns, "/run/netns/" + id.str());
    // The restart policy applies if the network cannot be inspected.
    w.network_error = Error{ErrorCode::Unavailable, "the engine is away"};
    w.exit(id, "main", 1);
    w.network_error.reset();
    EXPECT_FALSE(w.runs(id, "main"));
    EXPECT_EQ(w.reported[id].client_status, AllocClientStatus::Failed);
    EXPECT_THAT(
        w.events(id, "main"), ::testing::HasSubstr("Terminated, Restarting, Setup Failure")
    );
}

}  // namespace
}  // namespace nl::client
