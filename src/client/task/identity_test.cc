#include "client/testing/world.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

namespace nl::client {
namespace {

using testing::make_job;
using testing::make_task;
using testing::restart_policy;
using testing::World;

model::Task with_identities() {
    model::Task task = make_task("main");
    task.identity.ensure().name = "default";
    task.identity->file = true;
    model::WorkloadIdentity aws;
    aws.name = "aws";
    aws.audience = {"sts"};
    aws.env = true;
    aws.file = true;
    aws.filepath = "local/aws.jwt";
    aws.ttl = hours(1);
    aws.change_mode = "signal";
    aws.change_signal = "SIGHUP";
    task.identities.push_back(aws);
    return task;
}

/// The servers sign what is asked for.
void sign(World& w, const std::string& mark) {
    std::vector<protocol::WatchRequest> asked;
    for (const auto& [id, request] : w.watches) {
        if (request.kind == protocol::WatchKind::Identity) {
            asked.push_back(request);
        }
    }
    for (const protocol::WatchRequest& request : asked) {
        protocol::IdentityAnswer answer;
        answer.token = request.name + mark;
        if (request.name == "aws") {
            answer.expires_at = w.now.wall + hours(1);
        }
        protocol::ServerMore frame;
        frame.watch.ensure().watch = request.watch;
        frame.watch->data = encode(answer);
        w.feed(FromServerMore{frame});
    }
}

TEST(Identity, TokensAreThereBeforeTheTaskStartsAndAreRenewedAtHalfOfTheirLife) {
    World w;
    w.connect();
    const Uuid id = w.push(make_job("service", {with_identities()}, restart_policy(1, seconds(1))));
    EXPECT_FALSE(w.runs(id, "main"));
    ASSERT_EQ(w.watches.size(), 2U);
    sign(w, "-1");
    ASSERT_TRUE(w.runs(id, "main"));
    EXPECT_TRUE(w.watches.empty());
    EXPECT_EQ(w.task_files.at("secrets/nomad_token"), "default-1");
    EXPECT_EQ(w.task_files.at("local/aws.jwt"), "aws-1");
    EXPECT_EQ(w.started[0].env.at("NOMAD_TOKEN_aws"), "aws-1");
    EXPECT_FALSE(w.started[0].env.contains("NOMAD_TOKEN"));

    w.advance(minutes(29));
    EXPECT_TRUE(w.watches.empty());
    w.advance(minutes(2));
    ASSERT_EQ(w.watches.size(), 1U);
    sign(w, "-2");
    EXPECT_EQ(w.task_files.at("local/aws.jwt"), "aws-2");
    EXPECT_THAT(w.events(id, "main"), ::testing::EndsWith("Started, Signaling"));
    EXPECT_EQ(w.started.size(), 1U);

    // The next run of the task has what is there.
    w.exit(id, "main", 1);
    w.advance(seconds(3));
    ASSERT_EQ(w.started.size(), 2U);
    EXPECT_EQ(w.started[1].env.at("NOMAD_TOKEN_aws"), "aws-2");
}

TEST(Identity, ARenewalDuringTheStartRestartsOnlyATaskThatHasTheTokenInAVariable) {
    for (const bool is_in_environment : {true, false}) {
        model::Task task = with_identities();
        task.identities[0].change_mode = "restart";
        task.identities[0].env = is_in_environment;
        World w;
        w.connect();
        w.holds_starts = true;
        w.push(make_job("service", {task}, restart_policy(1, seconds(1))));
        sign(w, "-1");
        w.advance(minutes(31));
        sign(w, "-2");
        w.holds_starts = false;
        w.feed(w.held_start.value());
        w.advance(seconds(3));
        ASSERT_EQ(w.started.size(), is_in_environment ? 2U : 1U);
        if (is_in_environment) {
            EXPECT_EQ(w.started[1].env.at("NOMAD_TOKEN_aws"), "aws-2");
        }
    }
}

TEST(Identity, ARestartedAgentRenewsWhenItIsDueAndStoresNoToken) {
    World w;
    w.connect();
    const Uuid id = w.push(make_job("service", {with_identities()}, restart_policy(0, seconds(1))));
    sign(w, "-1");
    ASSERT_TRUE(w.runs(id, "main"));
    for (const auto& [key, record] : w.state) {
        EXPECT_EQ(record.find("aws-1"), std::string::npos) << key;
    }
    w.advance(minutes(20));
    w.crash();
    w.watches.clear();
    w.boot();
    w.connect();
    EXPECT_TRUE(w.watches.empty());
    // 40 minutes are left: half of them from now.
    w.advance(minutes(19));
    EXPECT_TRUE(w.watches.empty());
    w.advance(minutes(2));
    ASSERT_EQ(w.watches.size(), 1U);
    sign(w, "-2");
    EXPECT_EQ(w.task_files.at("local/aws.jwt"), "aws-2");
    EXPECT_THAT(w.events(id, "main"), ::testing::EndsWith("Started, Signaling"));
}

TEST(Identity, WhatTheServersRefuseFailsTheTaskInWords) {
    World w;
    w.connect();
    const Uuid id = w.push(make_job("batch", {with_identities()}, restart_policy(0, seconds(1))));
    protocol::ServerMore frame;
    frame.watch.ensure().watch = w.watches.begin()->first;
    frame.watch->error = static_cast<std::uint64_t>(ErrorCode::PermissionDenied) + 1;
    frame.watch->message = "Permission denied";
    w.feed(FromServerMore{frame});
    EXPECT_EQ(w.events(id, "main"), "Received, Task Setup, Task hook failed, Not Restarting");
}

TEST(Secrets, AreReadBeforeEachStartAndGoIntoConfigurationAndEnvironment) {
    World w;
    w.connect();
    model::Task task = make_task("main");
    task.secrets.push_back({.name = "db", .provider = "nomad", .path = "nomad/jobs/example/db"});
    task.config["command"] = Value("run-${secret.db.user}");
    task.env["PASSWORD"] = "${secret.db.password}";
    const Uuid id = w.push(make_job("service", {task}, restart_policy(2, seconds(1))));
    EXPECT_FALSE(w.runs(id, "main"));
    protocol::VariableAnswer answer;
    answer.found = true;
    answer.variable.items = {{"user", "u"}, {"password", "p1"}};
    w.tell(protocol::WatchKind::Variable, answer);
    ASSERT_EQ(w.started.size(), 1U);
    EXPECT_EQ(w.started[0].config.at("command"), Value("run-u"));
    EXPECT_EQ(w.started[0].env.at("PASSWORD"), "p1");
    EXPECT_TRUE(w.watches.empty());
    w.exit(id, "main", 1);
    w.advance(seconds(3));
    answer.variable.items["password"] = "p2";
    w.tell(protocol::WatchKind::Variable, answer);
    ASSERT_EQ(w.started.size(), 2U);
    EXPECT_EQ(w.started[1].env.at("PASSWORD"), "p2");
}

TEST(Secrets, OneThatIsNotThereIsTriedAgainByTheRestartPolicy) {
    World w;
    w.connect();
    model::Task task = make_task("main");
    task.secrets.push_back({.name = "db", .provider = "nomad", .path = "nomad/jobs/example"});
    const Uuid id = w.push(make_job("service", {task}, restart_policy(2, seconds(1))));
    w.tell(protocol::WatchKind::Variable, protocol::VariableAnswer{});
    EXPECT_EQ(w.events(id, "main"), "Received, Task Setup, Task hook failed, Restarting");
    w.advance(seconds(3));
    protocol::VariableAnswer answer;
    answer.found = true;
    w.tell(protocol::WatchKind::Variable, answer);
    EXPECT_TRUE(w.runs(id, "main"));
}

TEST(Secrets, AFailedTryLeavesNoWatchOfTheOthersOpen) {
    World w;
    w.connect();
    model::Task task = make_task("main");
    task.secrets.push_back({.name = "db", .provider = "nomad", .path = "nomad/jobs/example"});
    task.secrets.push_back({.name = "mail", .provider = "nomad", .path = "nomad/jobs"});
    const Uuid id = w.push(make_job("service", {task}, restart_policy(2, seconds(1))));
    ASSERT_EQ(w.watches.size(), 2U);
    w.tell(protocol::WatchKind::Variable, protocol::VariableAnswer{});
    EXPECT_EQ(w.events(id, "main"), "Received, Task Setup, Task hook failed, Restarting");
    EXPECT_TRUE(w.watches.empty());
    w.advance(seconds(3));
    EXPECT_EQ(w.watches.size(), 2U);
}

// ---- data of the allocation before

Uuid push_replacement(World& w, bool migrate, const Uuid& previous) {
    auto job = make_job("service", {make_task("main")}, restart_policy(0, seconds(1)));
    job->task_groups[0].ephemeral_disk.ensure().migrate = migrate;
    job->task_groups[0].ephemeral_disk->sticky = true;
    job->task_groups[0].ephemeral_disk->size_mb = 300;
    Rng ids(3);
    protocol::PushedAlloc pushed;
    pushed.alloc.id = Uuid::random(ids);
    pushed.alloc.namespace_ = "default";
    pushed.alloc.previous_allocation = previous;
    pushed.alloc.task_group = "web";
    pushed.job = 1;
    const Uuid id = pushed.alloc.id;
    protocol::ServerToNode frame;
    frame.allocs.ensure().jobs.push_back(std::move(job));
    frame.allocs->changed.push_back(std::move(pushed));
    w.feed(FromServer{frame});
    return id;
}

const env::FetchAllocData* fetched(const World& w) {
    for (const env::FileCall& call : w.files) {
        if (const auto* fetch = std::get_if<env::FetchAllocData>(&call.work)) {
            return fetch;
        }
    }
    return nullptr;
}

TEST(Migration, WaitsForTheEndOnTheOtherNodeThenFetches) {
    World w;
    w.connect();
    Rng ids(5);
    const Uuid previous = Uuid::random(ids);
    const Uuid id = push_replacement(w, true, previous);
    EXPECT_FALSE(w.runs(id, "main"));
    protocol::AllocAnswer answer;
    answer.found = true;
    w.tell(protocol::WatchKind::Alloc, answer);
    EXPECT_FALSE(w.runs(id, "main"));
    EXPECT_EQ(fetched(w), nullptr);
    answer.gone = true;
    w.tell(protocol::WatchKind::Alloc, answer);
    ASSERT_NE(fetched(w), nullptr);
    EXPECT_EQ(fetched(w)->from, previous);
    EXPECT_EQ(fetched(w)->max_bytes, 0U) << "a disk that exceeds its size moves too";
    EXPECT_TRUE(w.runs(id, "main"));
    EXPECT_TRUE(w.watches.empty());
}

TEST(Migration, WithoutItOnlyTheEndIsWaitedFor) {
    World w;
    w.connect();
    Rng ids(5);
    const Uuid id = push_replacement(w, false, Uuid::random(ids));
    protocol::AllocAnswer answer;
    answer.found = true;
    w.tell(protocol::WatchKind::Alloc, answer);
    EXPECT_FALSE(w.runs(id, "main"));
    answer.gone = true;
    w.tell(protocol::WatchKind::Alloc, answer);
    EXPECT_TRUE(w.runs(id, "main"));
    EXPECT_EQ(fetched(w), nullptr);
}

TEST(Migration, OfNothingIsNotWaitedFor) {
    World w;
    w.connect();
    Rng ids(5);
    const Uuid id = push_replacement(w, true, Uuid::random(ids));
    w.tell(protocol::WatchKind::Alloc, protocol::AllocAnswer{});
    EXPECT_TRUE(w.runs(id, "main"));
    EXPECT_EQ(fetched(w), nullptr);
}

TEST(Migration, AnAllocationThatIsStoppedWhileItWaitsEnds) {
    World w;
    w.connect();
    Rng ids(5);
    const Uuid id = push_replacement(w, true, Uuid::random(ids));
    w.push_stop(id);
    EXPECT_TRUE(w.watches.empty());
    EXPECT_EQ(w.reported[id].client_status, model::AllocClientStatus::Complete);
}

}  // namespace
}  // namespace nl::client
