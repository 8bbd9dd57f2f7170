// Runs `job restart -rolling` on every combination of up to three instances, with the leader, the
// state and the scheduler. sim/lives/job_restarts.cc covers all forms, with real nodes.

#include "server/updates/restarts.h"

#include "server/nodes/catalogue_feed.h"
#include "server/testing/operator.h"
#include "server/verdicts/verdicts.h"
#include "state/commands/records.h"
#include "state/commands/settings.h"
#include "state/features.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>
#include <string>
#include <vector>

namespace nl::server {
namespace {

/// The letters are the states of the instances: serves, hangs, loops, dead and unreachable.
constexpr std::string_view kInstanceStates = "shldu";

class RollingRestart {
public:
    RollingRestart(const std::string& states, const std::string& type, bool starts_first) {
        cluster.lead();
        EXPECT_TRUE(
            cluster.command(state::commands::ClusterMetaSet{.feature_level = state::kFeatureLevel})
        );
        const bool is_system = type == "system";
        for (std::size_t n = 1; n <= (is_system ? states.size() : 2 * states.size()); ++n) {
            cluster.add_node(
                sched::testing::make_node(Uuid::derived(Uuid{}, n), std::to_string(n), 8000, 8192)
            );
        }
        model::Job job = sched::testing::make_job("web", type, is_system ? 1 : std::ssize(states));
        model::TaskGroup& group = job.task_groups[0];
        group.disconnect = model::DisconnectStrategy{.lost_after = hours(1), .replace = false};
        group.services.emplace_back().name = "web";
        group.services[0].checks.emplace_back().name = "up";
        if (!is_system) {
            job.constraints.push_back({.r_target = "true", .operand = "distinct_hosts"});
            group.reschedule_policy = model::ReschedulePolicy{};
            group.migrate = model::MigrateStrategy{
                .max_parallel = 1, .min_healthy_time = seconds(2), .healthy_deadline = seconds(6)
            };
            group.update = model::UpdateStrategy{
                .max_parallel = 1,
                .health_check = "checks",
                .min_healthy_time = seconds(2),
                .healthy_deadline = seconds(6),
                .canary = starts_first ? 1 : 0
            };
        }
        cluster.run_job(job);
        cluster.advance(seconds(15));
        const std::vector<Uuid> allocs = cluster.live("web");
        EXPECT_EQ(allocs.size(), states.size());
        for (std::size_t i = 0; i < allocs.size(); ++i) {
            bring_about(states[i], allocs[i]);
        }
        cluster.advance(states.contains('u') ? seconds(45) : seconds(1));
    }

    /// Returns the restart's evaluation after its end.
    model::Evaluation restart() {
        const state::Snapshot before = cluster.snapshot();
        const model::Evaluation eval = restart_evaluation(
            before,
            *before.job("default", "web"),
            Uuid::derived(Uuid{}, ++restarts_ + 100),
            cluster.wall
        );
        EXPECT_TRUE(cluster.command(state::commands::EvalUpsert{{eval}}));
        int silent_seconds = 0;
        for (int second = 0; second < 150; ++second) {
            cluster.advance(seconds(1));
            const state::Snapshot now = cluster.snapshot();
            if (now.eval(eval.id)->status != model::EvalStatus::Pending) {
                EXPECT_LE(silent_seconds, 5) << "a pause does not say what it waits for";
                return *now.eval(eval.id);
            }
            silent_seconds += now.eval(eval.id)->status_description.starts_with("Waiting") ? 0 : 1;
        }
        const state::Snapshot last = cluster.snapshot();
        std::string allocs;
        for (const state::AllocView alloc : last.allocs_of_job("default", "web")) {
            allocs += fmt::format(
                "\n{} from index {}: {}/{}, migrate={}, replaced={}",
                alloc.name(),
                alloc.create_index(),
                model::to_string(alloc.desired_status()),
                model::to_string(alloc.client_status()),
                alloc.details().desired_transition.migrate.value_or(false),
                !alloc.details().next_allocation.is_nil()
            );
        }
        ADD_FAILURE() << "restart " << restarts_
                      << " does not end: " << last.eval(eval.id)->status_description << allocs;
        return eval;
    }

    /// Counts by what the nodes run, and not by what the servers believe.
    std::int64_t serving(const state::Snapshot& snapshot) {
        std::int64_t count = 0;
        for (const state::AllocView alloc : snapshot.allocs_of_job("default", "web")) {
            const auto& tasks = cluster.nodes().at(alloc.node_id()).tasks;
            const bool is_ready = tasks.contains(alloc.id()) && (alloc.job().type == "system" ||
                                                                 tasks.at(alloc.id()).was_healthy);
            count += is_ready && !alloc.terminal() && !broken_.contains(alloc.id()) ? 1 : 0;
        }
        return count;
    }

    testing::Cluster cluster;

private:
    void bring_about(char state, const Uuid& id) {
        testing::FakeNode& node = cluster.node_of(id);
        if (state != 's') {
            broken_.insert(id);
        }
        if (state == 'l') {
            cluster.fail_try(node, id);
        } else if (state == 'd') {
            cluster.end_alloc(node, id, model::AllocClientStatus::Failed);
        } else if (state == 'u') {
            cluster.silence(node);
        } else if (state == 'h') {
            model::AllocStatus report;
            report.alloc_id = id;
            report.client_status = model::AllocClientStatus::Running;
            report.task_states = cluster.snapshot().alloc(id)->task_states();
            report.task_states.begin()->second.trouble.ensure().checks.push_back(
                {.service = "web", .check = "up"}
            );
            EXPECT_TRUE(cluster.command(state::commands::AllocClientUpdate{{report}}));
            const model::ServiceRegistration service{
                .id = id.str(),
                .service_name = "web",
                .namespace_ = "default",
                .node_id = node.node.id,
                .job_id = "web",
                .alloc_id = id,
                .unhealthy = true
            };
            EXPECT_TRUE(cluster.command(state::commands::ServiceUpsert{{service}}));
        }
    }

    std::set<Uuid> broken_;
    std::uint64_t restarts_{};
};

/// The allocations' IDs decide their order, so the order of the letters adds nothing.
std::vector<std::string> instance_combinations() {
    std::vector<std::string> out{""};
    for (std::size_t i = 0; out[i].size() < 3; ++i) {
        const std::size_t first = out[i].empty() ? 0 : kInstanceStates.find(out[i].back());
        for (const char state : kInstanceStates.substr(first)) {
            out.push_back(out[i] + state);
        }
    }
    out.erase(out.begin());
    return out;
}

void expect_rolling_rules_hold(const std::string& type, bool starts_first, bool breaks) {
    for (const std::string& states : instance_combinations()) {
        if (states.find_first_not_of('d') == std::string::npos) {
            continue;
        }
        SCOPED_TRACE(
            fmt::format("{} {} starts_first={} breaks={}", type, states, starts_first, breaks)
        );
        RollingRestart web(states, type, starts_first);
        web.cluster.fate = [&](const auto&, const auto&) {
            return testing::FakeFate{.healthy = !breaks};
        };
        const std::int64_t at_first = web.serving(web.cluster.snapshot());
        std::int64_t fewest = at_first;
        web.cluster.watch = [&](const state::Snapshot& now) {
            fewest = std::min(fewest, web.serving(now));
        };
        const model::Evaluation first = web.restart();
        const bool is_repairable =
            !states.contains('d') && (type == "service" || !states.contains('u'));
        if (!breaks && is_repairable) {
            EXPECT_EQ(first.status, model::EvalStatus::Complete) << first.status_description;
            EXPECT_EQ(web.serving(web.cluster.snapshot()), std::ssize(states));
        } else {
            web.restart();
        }
        EXPECT_GE(fewest, at_first - 1) << "it breaks at most one batch";
        EXPECT_TRUE(fewest > 0 || at_first == 0 || states.size() == 1)
            << "the last serving instance stays";
    }
}

TEST(RollingRestarts, KeepTheRulesIfTheyCure) {
    expect_rolling_rules_hold("service", false, false);
    expect_rolling_rules_hold("service", true, false);
    expect_rolling_rules_hold("system", false, false);
}

TEST(RollingRestarts, KeepTheRulesIfTheyBreak) {
    expect_rolling_rules_hold("service", false, true);
    expect_rolling_rules_hold("service", true, true);
}

TEST(RollingRestarts, EndAtOnceBesideAnInstanceThatNothingReplaces) {
    RollingRestart web("sd", "service", false);
    const WallTime began = web.cluster.wall;
    const model::Evaluation ended = web.restart();
    EXPECT_EQ(ended.status, model::EvalStatus::Failed);
    EXPECT_THAT(ended.status_description, ::testing::HasSubstr("nothing is about to replace them"));
    EXPECT_LE(web.cluster.wall - began, seconds(6));
}

TEST(SystemJobs, AnInstanceOnADisconnectedNodeLeavesTheCatalog) {
    RollingRestart web("ss", "system", false);
    const Uuid id = web.cluster.live("web").at(0);
    const model::ServiceRegistration service{
        .id = id.str(),
        .service_name = "web",
        .namespace_ = "default",
        .node_id = web.cluster.node_of(id).node.id,
        .job_id = "web",
        .alloc_id = id
    };
    ASSERT_TRUE(web.cluster.command(state::commands::ServiceUpsert{{service}}));
    CatalogueFeed feed;
    feed.answer(SessionId{}, {}, web.cluster.snapshot());
    web.cluster.silence(web.cluster.node_of(id));
    web.cluster.advance(seconds(45));
    std::vector<state::Effects> effects(1);
    state::NodeChange& change = effects[0].nodes.emplace_back();
    change.id = service.node_id;
    change.before = model::NodeStatus::Ready;
    change.after = model::NodeStatus::Disconnected;
    feed.changed(effects, web.cluster.snapshot());
    const auto update = feed.take_news(web.cluster.snapshot(), Instant{} + hours(1));
    ASSERT_TRUE(update);
    const auto news = decode<protocol::CatalogueNews>(update->news);
    ASSERT_TRUE(news && !news->changed.empty());
    EXPECT_TRUE(news->changed[0].unhealthy);
}

TEST(SystemJobs, AnInstanceOnADisconnectedNodeIsNotHealthy) {
    RollingRestart web("su", "system", false);
    const state::Snapshot snapshot = web.cluster.snapshot();
    const auto verdict = job_verdict(snapshot, *snapshot.job("default", "web"), web.cluster.wall);
    EXPECT_EQ(verdict.cause, "node-away");
    EXPECT_THAT(verdict.help, ::testing::HasSubstr("node remove"));
    EXPECT_EQ(web.cluster.live("web").size(), 2U) << "nothing is stopped";
}

}  // namespace
}  // namespace nl::server
