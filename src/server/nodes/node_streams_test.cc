// Tests node sessions and the messages sent to them, against a store.

#include "server/nodes/node_streams.h"

#include "state/commands/records.h"
#include "state/commands/settings.h"
#include "state/testing/world.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace nl::server {
namespace {

namespace commands = state::commands;

struct Servers {
    state::testing::World world;
    Rng rng{7};
    Heartbeats heartbeats{{}, Rng(8)};
    /// Whether tasks may read more than their namespace's services and their job's variables.
    bool all_visible = false;
    NodeStreams streams{{
        .servers = {"10.0.0.1:4647"},
        .open_variable = [](const state::Snapshot&,
                            const state::VariableRow& row) -> Result<model::VariableDecrypted> {
            model::VariableDecrypted out;
            out.path = row.meta.path;
            return out;
        },
        .may_see =
            [this](
                const state::Snapshot&,
                const state::AllocView& alloc,
                const std::string& task,
                const policy::Object& object
            ) {
                const policy::Workload me{
                    alloc.namespace_(), alloc.job_id(), alloc.task_group(), task
                };
                return all_visible || policy::may_see(*policy::Acl::compile({}), &me, object);
            },
    }};

    template <class Step>
    NodeStreams::Output step(const Step& what) {
        const state::Snapshot snapshot = world.store.snapshot();
        what(NodeStreams::Now{snapshot, Instant{1}, world.time, rng, heartbeats});
        return streams.take_output();
    }
    NodeStreams::Output hello(
        SessionId session, const model::Node& node, std::uint64_t process_id = 0
    ) {
        streams.opened(session);
        return step([&](const NodeStreams::Now& at) {
            protocol::NodeToServer frame;
            frame.hello.ensure().protocol = protocol::kNodeProtocolVersion;
            frame.hello->node = node;
            frame.hello->process_id = process_id;
            streams.frame(session, std::move(frame), at);
        });
    }
    /// Opens a watch and returns its first update.
    protocol::WatchUpdate watch(SessionId session, protocol::WatchRequest request) {
        const NodeStreams::Output out = step([&](const NodeStreams::Now& at) {
            protocol::NodeMore frame;
            frame.watch = request;
            streams.more(session, std::move(frame), at);
        });
        EXPECT_EQ(out.send_more.size(), 1U);
        return out.send_more.empty() ? protocol::WatchUpdate{} : *out.send_more.front().frame.watch;
    }
    void add_service(const std::string& ns, const std::string& name) {
        model::ServiceRegistration row;
        row.id = "_nomad-" + ns + "-" + name;
        row.service_name = name;
        row.namespace_ = ns;
        world.apply(commands::ServiceUpsert{{row}});
    }
    void add_variable(const std::string& ns, const std::string& path) {
        commands::VariableApply command;
        command.op = commands::VariableOp::Set;
        command.variable.meta.namespace_ = ns;
        command.variable.meta.path = path;
        world.apply(command);
    }
};

constexpr SessionId kFirst{1};
constexpr SessionId kSecond{2};

TEST(NodeStreams, AWrongSecretDisturbsNoNode) {
    Servers s;
    s.world.add_node(1);
    const model::Node node = *s.world.store.snapshot().node(state::testing::id_of(1001));
    EXPECT_TRUE(s.hello(kFirst, node).refuse.empty());
    model::Node stranger = node;
    stranger.secret_id = state::testing::id_of(66);
    const NodeStreams::Output out = s.hello(kSecond, stranger);
    ASSERT_EQ(out.refuse.size(), 1U);
    EXPECT_EQ(out.refuse[0].session, kSecond);
    EXPECT_EQ(out.refuse[0].reason.code, ErrorCode::PermissionDenied);
    // A session with the correct secret replaces the older session.
    const NodeStreams::Output again = s.hello(SessionId{3}, node);
    ASSERT_EQ(again.refuse.size(), 1U);
    EXPECT_EQ(again.refuse[0].session, kFirst);
}

TEST(NodeStreams, OfTwoAgentsWithTheIdOfAnEmptyNodeTheNewerOneStays) {
    Servers s;
    s.world.add_node(1);
    const model::Node node = *s.world.store.snapshot().node(state::testing::id_of(1001));
    EXPECT_TRUE(s.hello(kFirst, node, 1).refuse.empty());
    EXPECT_EQ(s.hello(kSecond, node, 2).refuse.at(0).session, kFirst);
    EXPECT_EQ(s.hello(SessionId{3}, node, 1).refuse.at(0).session, SessionId{3});
}

TEST(NodeStreams, AnAgentBeforeTheOldestReleaseIsRejectedWithOneEvent) {
    Servers s;
    s.world.add_node(1);
    model::Node node = *s.world.store.snapshot().node(state::testing::id_of(1001));
    node.attributes["nomad_lite.version"] = "0.6.0";
    const NodeStreams::Output out = s.hello(kFirst, node);
    EXPECT_TRUE(out.refuse.at(0).reason.message.contains("runs nomad-lite 0.6.0"));
    ASSERT_EQ(out.commands.size(), 1U);
    ASSERT_TRUE(s.world.store.apply(s.world.index.next(), out.commands[0].second).result);
    EXPECT_TRUE(s.hello(kSecond, node).commands.empty());
    node.attributes["nomad_lite.version"] = "0.10.0";
    EXPECT_TRUE(s.hello(SessionId{3}, node).refuse.empty());
}

TEST(NodeStreams, ASecondAgentWithTheIdOfANodeInUseIsRejected) {
    Servers s;
    s.world.add_node(1);
    s.world.add_job(state::testing::job("web"));
    s.world.place("web", 1, 1);
    const model::Node node = *s.world.store.snapshot().node(state::testing::id_of(1001));
    EXPECT_TRUE(s.hello(kFirst, node, 1).refuse.empty());
    const NodeStreams::Output out = s.hello(kSecond, node, 2);
    ASSERT_EQ(out.refuse.size(), 1U);
    EXPECT_EQ(out.refuse[0].session, kSecond);
    EXPECT_TRUE(out.refuse[0].reason.message.contains("copied"));
    EXPECT_EQ(out.commands.size(), 1U) << "a node event";
    EXPECT_TRUE(s.hello(SessionId{3}, node, 2).commands.empty()) << "only once";
    // The first agent may replace its own session, and a restarted agent is accepted.
    EXPECT_EQ(s.hello(SessionId{4}, node, 1).refuse.at(0).session, kFirst);
    s.streams.closed(SessionId{4});
    EXPECT_TRUE(s.hello(SessionId{5}, node, 3).refuse.empty());
}

TEST(NodeStreams, AnAgentIsCalledACopyOnlyIfTheOriginalIsAliveOnAnotherHost) {
    Servers s;
    model::Node node = state::testing::node(1);
    node.http_addr = "10.0.0.2:4646";
    s.world.apply(commands::NodeRegister{node, {}});
    s.world.add_job(state::testing::job("web"));
    s.world.place("web", 1, 1);
    node = *s.world.store.snapshot().node(node.id);
    ASSERT_TRUE(s.hello(kFirst, node, 1).refuse.empty());
    std::uint64_t sessions = 1;
    const auto is_called_copy = [&](const char* address, std::uint64_t process_id) {
        node.http_addr = address;
        const NodeStreams::Output out = s.hello(SessionId{++sessions}, node, process_id);
        return out.refuse.at(0).reason.message.starts_with(protocol::kClonedNodeError);
    };
    const auto beat = [&] {
        s.step([&](const NodeStreams::Now& at) {
            protocol::NodeToServer frame;
            frame.heartbeat.ensure();
            s.streams.frame(kFirst, std::move(frame), at);
        });
    };
    EXPECT_FALSE(is_called_copy("10.0.0.2:5646", 3));
    EXPECT_FALSE(is_called_copy("10.0.0.3:4646", 2));
    beat();
    EXPECT_FALSE(is_called_copy("10.0.0.3:4646", 2));
    beat();
    EXPECT_TRUE(is_called_copy("10.0.0.3:4646", 2));
    EXPECT_FALSE(is_called_copy("10.0.0.2:5646", 3)) << "on the same host";
    EXPECT_FALSE(is_called_copy("10.0.0.4:4646", 4)) << "the original, after a crash";
}

TEST(NodeStreams, AReconnectWritesOnlyWhatIsNewToTheLog) {
    Servers s;
    s.world.add_node(1);
    s.world.add_job(state::testing::job("web"));
    const Uuid alloc = s.world.place("web", 1, 1).front();
    model::AllocStatus status{
        .alloc_id = alloc, .client_status = model::AllocClientStatus::Running
    };
    status.task_states["server"].state = "running";
    status.task_states["server"].events.emplace_back().type = "Started";
    s.world.apply(commands::AllocClientUpdate{{status}, {}});
    const model::Node node = *s.world.store.snapshot().node(state::testing::id_of(1001));
    const auto report = [&](SessionId session, std::int64_t restarts) {
        status.task_states["server"].restarts = restarts;
        status.modify_time = 77;
        return s.step([&](const NodeStreams::Now& at) {
            s.streams.frame(session, {.statuses = protocol::StatusBatch{1, {status}}}, at);
        });
    };
    EXPECT_TRUE(s.hello(kFirst, node).commands.empty());
    const NodeStreams::Output same = report(kFirst, 0);
    EXPECT_TRUE(same.commands.empty());
    ASSERT_EQ(same.send.size(), 1U);
    EXPECT_TRUE(same.send[0].frame.status_ack);

    const NodeStreams::Output other = report(kFirst, 1);
    ASSERT_EQ(other.commands.size(), 1U);
    EXPECT_TRUE(other.send.empty()) << "not before it is durable";
    // A report that equals the current state is still a change if an in-flight command overwrites
    // it.
    s.hello(kSecond, node);
    EXPECT_TRUE(report(kSecond, 0).send.empty());
    s.world.apply(*decode<commands::AllocClientUpdate>(other.commands[0].second.body.bytes));
    const NodeStreams::Output next = s.step([&](const NodeStreams::Now& at) {
        s.streams.finished(other.commands[0].first, s.world.index, at);
    });
    EXPECT_EQ(next.commands.size(), 1U);
}

TEST(Heartbeats, ANodeThatIsReadyAgainKeepsTheTimeThatItWasTold) {
    Heartbeats beats({}, Rng(1));
    const Instant start{1};
    for (std::uint64_t n = 0; n < 20'000; ++n) {
        beats.heard(state::testing::id_of(n), start + hours(1));
    }
    const Uuid node = state::testing::id_of(7);
    const Duration ttl = beats.heard(node, start);
    beats.expect(node, start);
    EXPECT_TRUE(beats.take_missed(start + ttl).empty());
}

TEST(NodeStreams, ATasksWatchesShowWhatTheTaskMaySee) {
    Servers s;
    s.world.add_node(1);
    s.world.add_job(state::testing::job("web"));
    const Uuid alloc = s.world.place("web", 1, 1).front();
    for (const char* ns : {"default", "other"}) {
        s.add_service(ns, "db");
        s.add_variable(ns, "nomad/jobs/web");
        s.add_variable(ns, "nomad/jobs/db");
        s.add_variable(ns, "app");
    }
    s.hello(kFirst, *s.world.store.snapshot().node(state::testing::id_of(1001)));
    std::uint64_t number = 0;
    const auto ask = [&](protocol::WatchKind kind, const std::string& ns, const std::string& name) {
        protocol::WatchRequest request;
        request.watch = ++number;
        request.kind = kind;
        request.namespace_ = ns;
        request.name = name;
        request.alloc_id = alloc;
        request.task = "server";
        return s.watch(kFirst, request);
    };
    EXPECT_EQ(
        decode<protocol::ServiceAnswer>(ask(protocol::WatchKind::Service, "default", "db").data)
            ->services.size(),
        1U
    );
    const protocol::WatchUpdate foreign = ask(protocol::WatchKind::Service, "other", "db");
    EXPECT_NE(foreign.error, 0U);
    EXPECT_TRUE(foreign.message.starts_with("Permission denied. ")) << foreign.message;
    EXPECT_NE(ask(protocol::WatchKind::Services, "other", "").error, 0U);
    const auto paths = [&](const std::string& ns, const std::string& prefix) {
        std::string out;
        const auto response = decode<protocol::VariableListAnswer>(
            ask(protocol::WatchKind::VariableList, ns, prefix).data
        );
        for (const auto& row : response->variables) {
            out += row.path + " ";
        }
        return out;
    };
    EXPECT_EQ(paths("default", ""), "nomad/jobs/web ");
    EXPECT_EQ(paths("default", "nomad/jobs"), "nomad/jobs/web ");
    EXPECT_EQ(paths("other", ""), "");
    EXPECT_EQ(ask(protocol::WatchKind::Variable, "default", "nomad/jobs/web").error, 0U);
    EXPECT_NE(ask(protocol::WatchKind::Variable, "default", "nomad/jobs/db").error, 0U);
    EXPECT_NE(ask(protocol::WatchKind::Variable, "other", "nomad/jobs/web").error, 0U);

    // A policy change takes effect immediately.
    s.all_visible = true;
    model::ACLPolicy policy;
    policy.name = "web";
    const state::Effects effects = s.world.apply(commands::AclPolicyUpsert{{policy}});
    const NodeStreams::Output out =
        s.step([&](const NodeStreams::Now& at) { s.streams.state_changed({effects}, at); });
    EXPECT_TRUE(std::ranges::any_of(out.send_more, [&](const NodeSendMore& one) {
        return one.frame.watch->watch == foreign.watch && one.frame.watch->error == 0;
    }));
}

TEST(NodeStreams, TasksOfAnAllocationThatIsBackAreAnsweredAgain) {
    Servers s;
    s.world.add_node(1);
    s.world.add_job(state::testing::job("web"));
    const Uuid alloc = s.world.place("web", 1, 1).front();
    s.add_variable("default", "nomad/jobs/web");
    s.hello(kFirst, *s.world.store.snapshot().node(state::testing::id_of(1001)));
    const auto report = [&](model::AllocClientStatus status) {
        commands::AllocClientUpdate command;
        command.reports.emplace_back();
        command.reports.back().alloc_id = alloc;
        command.reports.back().client_status = status;
        return s.world.apply(command);
    };
    report(model::AllocClientStatus::Failed);
    protocol::WatchRequest request;
    request.watch = 1;
    request.kind = protocol::WatchKind::Variable;
    request.namespace_ = "default";
    request.name = "nomad/jobs/web";
    request.alloc_id = alloc;
    request.task = "server";
    ASSERT_NE(s.watch(kFirst, request).error, 0U);

    const state::Effects effects = report(model::AllocClientStatus::Pending);
    const NodeStreams::Output out =
        s.step([&](const NodeStreams::Now& at) { s.streams.state_changed({effects}, at); });
    ASSERT_EQ(out.send_more.size(), 1U);
    EXPECT_EQ(out.send_more[0].frame.watch->error, 0U);
}

}  // namespace
}  // namespace nl::server
