// Tests that outages become problems and notices in time, and clear by themselves.
#include "server/verdicts/outages.h"

#include "overlay/callers.h"
#include "overlay/jobs.h"
#include "server/backups/backup_jobs.h"
#include "server/network/attachment.h"
#include "server/network/leases.h"
#include "server/notifications/condition_watch.h"
#include "server/verdicts/evidence.h"
#include "server/verdicts/state_conditions.h"
#include "server/verdicts/verdicts.h"
#include "state/commands/eval.h"
#include "state/queries/network.h"
#include "state/testing/world.h"

#include <gtest/gtest.h>

namespace nl::server {
namespace {

class Outages : public ::testing::Test {
protected:
    Outages() {
        for (std::uint64_t n = 1; n <= 2; ++n) {
            model::Node node = state::testing::node(n);
            node.attributes[overlay::kReadyAttribute] = "true";
            world_.apply(state::commands::NodeRegister{node, {}});
        }
    }

    template <class Record>
    void put(const std::string& name, const Record& record) {
        state::commands::NetworkWrite write;
        write.values[overlay::key_of<Record>(name)] = encode(record);
        world_.apply(write);
    }
    void report_node(std::uint64_t n, std::vector<Uuid> unreachable) {
        put(state::testing::node(n).id.str(),
            overlay::Report{
                .public_key = fmt::format("{:32}", n),
                .ready = true,
                .unreachable = std::move(unreachable)
            });
    }
    void enable_network() {
        const overlay::Cidr range{overlay::parse_address("10.72.0.0"), 13};
        put("", overlay::Config{.range = range, .port = overlay::kDefaultPort});
        state::commands::NetworkWrite write;
        NetworkLeases leases;
        for (std::uint64_t n = 1; n <= 2; ++n) {
            report_node(n, {});
            leases.lease_subnet(
                range, overlay::key_of<overlay::Node>(state::testing::node(n).id.str()), write
            );
        }
        world_.apply(write);
    }
    Uuid run_web(const std::string& private_address) {
        const Uuid alloc = world_.place("web", 1, 1).front();
        model::AllocStatus status;
        status.alloc_id = alloc;
        status.client_status = model::AllocClientStatus::Running;
        status.task_states["server"] = {.state = "running", .started_at = world_.time};
        status.network_status = model::AllocNetworkStatus{.private_address = private_address};
        world_.apply(state::commands::AllocClientUpdate{{status}, {}});
        return alloc;
    }
    void add_web() {
        model::Job job = state::testing::job("web");
        job.task_groups[0].networks.emplace_back().mode = "bridge";
        world_.add_job(job);
    }
    void stop(const Uuid& alloc, bool has_failed = false) {
        model::AllocStatus status;
        status.alloc_id = alloc;
        status.client_status =
            has_failed ? model::AllocClientStatus::Failed : model::AllocClientStatus::Lost;
        status.task_states["server"] = {.state = "dead", .started_at = world_.time};
        status.task_states["server"].failed = has_failed;
        status.modify_time = world_.time.unix_ns;
        world_.apply(state::commands::AllocClientUpdate{{status}, {}});
    }
    model::Verdict verdict(const std::string& job = "web") {
        const state::Snapshot snapshot = world_.store.snapshot();
        return job_verdict(snapshot, *snapshot.job("default", job), world_.time);
    }
    /// Lets time pass, and returns the texts of the notices.
    std::vector<std::string> watch_for(Duration span) {
        std::vector<std::string> out;
        for (const Instant end = now_ + span; now_ < end; now_ = now_ + ConditionWatch::kInterval) {
            world_.time = world_.time + ConditionWatch::kInterval;
            const auto open = state_conditions(world_.store.snapshot(), operations_, world_.time);
            for (const Notice& notice : watch_.check(open, now_, world_.time)) {
                out.push_back(fmt::format("{} {}", to_string(notice.kind), notice.text));
            }
        }
        return out;
    }

    state::testing::World world_;
    OperationList operations_;
    ConditionWatch watch_;
    Instant now_;
};

TEST_F(Outages, AServiceWithoutAnInstanceIsReportedOnceAndThenResolved) {
    add_web();
    EXPECT_TRUE(watch_for(minutes(2)).empty()) << "it has never started";
    stop(run_web(""));
    const Uuid next = world_.place("web", 2, 1).front();
    EXPECT_TRUE(watch_for(seconds(20)).empty());
    EXPECT_FALSE(verdict().problem);
    EXPECT_GT(verdict().until, world_.time.unix_ns);

    const auto sent = watch_for(seconds(25));
    ASSERT_EQ(sent.size(), 1U);
    EXPECT_TRUE(sent[0].starts_with("service-down job \"web\" has no reachable instance"))
        << sent[0];
    EXPECT_EQ(verdict().cause, "no-instance");
    EXPECT_TRUE(watch_for(minutes(10)).empty());

    world_.report(next, model::AllocClientStatus::Running);
    EXPECT_FALSE(verdict().problem);
    EXPECT_EQ(
        watch_for(seconds(30)),
        std::vector<std::string>{"service-down resolved: the outage of job \"web\" has ended"}
    );
}

TEST_F(Outages, AServiceWithoutAnInstanceRanksFirst) {
    add_web();
    stop(run_web(""), true);
    EXPECT_EQ(verdict().word, "failing");
    EXPECT_EQ(verdict().rank, 0);
}

TEST_F(Outages, ANewLeaderReportsAnOutageAgainOrElseItsEnd) {
    const auto elect = [&] {
        StringMap items;
        watch_.save(items);
        watch_ = {};
        watch_.load(items, now_);
    };
    add_web();
    stop(run_web(""));
    ASSERT_EQ(watch_for(minutes(1)).size(), 1U);
    elect();
    ASSERT_EQ(watch_for(minutes(1)).size(), 1U);
    elect();
    run_web("");
    EXPECT_EQ(
        watch_for(seconds(30)),
        std::vector<std::string>{"service-down resolved: the outage of job \"web\" has ended"}
    );
    elect();
    EXPECT_TRUE(watch_for(minutes(1)).empty());
}

TEST_F(Outages, AJobIsNotHealthyWhileItsOnlyNodeIsNotConnected) {
    add_web();
    run_web("");
    const auto record = [&](const char* message) {
        state::commands::NodeEventsAdd command;
        command.events.push_back({state::testing::node(1).id, {.message = message}});
        world_.apply(command);
    };
    record("Node connection lost");
    EXPECT_EQ(verdict().word, "unreachable");
    EXPECT_TRUE(verdict().reason.contains(state::testing::node(1).name)) << verdict().reason;
    record("Node connection restored");
    EXPECT_FALSE(verdict().problem) << verdict().reason;
}

TEST_F(Outages, ARestartIsNotAnOutageAtOnce) {
    add_web();
    stop(run_web(""));
    model::AllocStatus status;
    status.alloc_id = run_web("");
    world_.time = world_.time + hours(1);
    status.client_status = model::AllocClientStatus::Pending;
    status.task_states["server"].state = "pending";
    status.task_states["server"].last_restart = world_.time;
    status.modify_time = world_.time.unix_ns;
    world_.apply(state::commands::AllocClientUpdate{{status}, {}});
    EXPECT_FALSE(verdict().problem) << verdict().reason;
    world_.time = world_.time + minutes(1);
    EXPECT_EQ(verdict().cause, "no-instance");
}

TEST_F(Outages, ACommandInAHintDoesNotRunIntoTheNextSentence) {
    const verdicts::StatusRule rule{
        verdicts::Cause::NoRoom, verdicts::Word::Waiting, "", "{hint} More: nomad-lite top"
    };
    const verdicts::Evidence evidence{.hint = {.help = "Move it: nomad-lite volume move a b"}};
    EXPECT_EQ(
        verdict_of(rule, evidence, {"", ""}).help,
        "Move it: nomad-lite volume move a b. More: nomad-lite top"
    );
}

TEST_F(Outages, ADownNodeNamesTheCommandThatRemovesIt) {
    model::Node node = state::testing::node(1);
    node.status = model::NodeStatus::Down;
    EXPECT_TRUE(
        node_verdict(node).help.ends_with("nomad-lite node remove " + node.id.str().substr(0, 8))
    );
}

TEST_F(Outages, ACallerWithoutAnAddressIsReportedAndReplacedOnce) {
    add_web();
    const Uuid old = run_web("");
    enable_network();
    Rng rng(1);
    EXPECT_FALSE(verdict().problem);
    EXPECT_TRUE(restarts_for_attachment(world_.store.snapshot(), world_.time, rng).empty());

    put("default/job:web", overlay::Caller{{"default/db"}});
    EXPECT_EQ(verdict().cause, "cut-off");
    EXPECT_TRUE(verdict().reason.contains("cannot reach the service \"db\"")) << verdict().reason;
    const auto restarts = restarts_for_attachment(world_.store.snapshot(), world_.time, rng);
    ASSERT_EQ(restarts.size(), 1U);
    world_.apply(state::commands::EvalUpsert{restarts});
    EXPECT_TRUE(restarts_for_attachment(world_.store.snapshot(), world_.time, rng).empty());

    stop(old);
    run_web("10.72.0.9");
    EXPECT_FALSE(verdict().problem) << verdict().reason;
}

TEST_F(Outages, ABrokenLinkIsOneProblemUntilItWorksAgain) {
    enable_network();
    EXPECT_TRUE(link_problems(world_.store.snapshot()).empty());
    report_node(1, {state::testing::node(2).id});
    report_node(2, {state::testing::node(1).id});
    const auto problems = link_problems(world_.store.snapshot());
    ASSERT_EQ(problems.size(), 1U);
    EXPECT_TRUE(problems[0].verdict.help.contains("UDP port 4649")) << problems[0].verdict.help;
    EXPECT_EQ(watch_for(ConditionWatch::kInterval).size(), 1U);

    report_node(1, {});
    report_node(2, {});
    EXPECT_TRUE(link_problems(world_.store.snapshot()).empty());
    const auto sent = watch_for(seconds(30));
    ASSERT_EQ(sent.size(), 1U);
    EXPECT_TRUE(sent[0].starts_with("link-broken resolved")) << sent[0];
}

TEST_F(Outages, AStalledOperationNamesItsCauseAndHowToCancelIt) {
    model::Operation& move = operations_.operations.emplace_back();
    move.type = model::kMoveOperation;
    move.target_name = "{n2}";
    move.volumes.push_back({.original = {.namespace_ = "default", .id = "1234", .name = "data"}});
    move.problem = "node \"{n2}\" is down";
    move.problem_time = world_.time.unix_ns;
    EXPECT_TRUE(watch_for(seconds(10)).empty());
    EXPECT_FALSE(operation_problem(move, world_.time)->verdict.problem);
    EXPECT_EQ(
        watch_for(seconds(20)),
        std::vector<std::string>{"operation-stalled the move of \"data\" to node \"{n2}\" has "
                                 "stalled: node \"{n2}\" is down"}
    );
    EXPECT_TRUE(operation_problem(move, world_.time)->verdict.help.ends_with("move -cancel 1234"));
    move.problem.clear();
    EXPECT_FALSE(operation_problem(move, world_.time));
    EXPECT_EQ(watch_for(seconds(30)).size(), 1U);
}

TEST_F(Outages, AFailedBackupNeedsNoAttentionAfterALaterOneHasSucceeded) {
    model::BackupOrder order;
    order.action = model::kBackUp;
    order.type = "host";
    order.name = "db";
    order.node_id = state::testing::node(1).id.str();
    const auto run = [&](const std::string& suffix, model::AllocClientStatus status) {
        const std::string id = backup_job_prefix("host", "db") + suffix;
        world_.add_job(backup_job(world_.store.snapshot(), "default", id, order));
        world_.report(
            world_.place(id, 1, 1).front(), status, status == model::AllocClientStatus::Failed
        );
        model::Evaluation eval = state::testing::eval(world_.evals, id);
        eval.status = model::EvalStatus::Complete;
        world_.apply(state::commands::EvalUpsert{{eval}});
        return id;
    };
    run("1", model::AllocClientStatus::Complete);
    const std::string failed = run("2", model::AllocClientStatus::Failed);
    EXPECT_TRUE(verdict(failed).help.ends_with("nomad-lite volume backup db"));
    // The volume has been restored on another node.
    order.node_id = state::testing::node(2).id.str();
    run("3", model::AllocClientStatus::Complete);
    EXPECT_FALSE(verdict(failed).problem) << verdict(failed).reason;

    order.action = model::kArchiveWal;
    const std::string archiver = run("4", model::AllocClientStatus::Failed);
    EXPECT_TRUE(verdict(archiver).problem);
    run("5", model::AllocClientStatus::Running);
    EXPECT_FALSE(verdict(archiver).problem) << verdict(archiver).reason;
}

}  // namespace
}  // namespace nl::server
