// Tests that every kind of condition reaches the overview and notifications alike.
#include "api/verdicts/conditions.h"

#include "api/testing/cluster_rig.h"
#include "base/value_access.h"
#include "server/notifications/condition_watch.h"
#include "wire/value_json.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <iterator>

namespace nl::api {
namespace {

class Conditions : public ::testing::Test {
protected:
    std::vector<server::Notice> watch_for(Duration span, Duration step) {
        std::vector<server::Notice> out;
        for (const Instant end = rig_.now + span; rig_.now < end;) {
            rig_.now = rig_.now + step;
            rig_.wall = rig_.wall + step;
            const auto open = open_conditions(rig_.context());
            std::ranges::move(watch_.check(open, rig_.now, rig_.wall), std::back_inserter(out));
        }
        return out;
    }
    Value::List listed() {
        return list_at(*wire::parse_json(rig_.ask("GET", "/v1/overview").body), {"Problems"});
    }

    testing::ClusterRig rig_;
    server::ConditionWatch watch_;
};

TEST_F(Conditions, EveryKindIsListedNotifiedRemindedOfAndResolved) {
    for (const server::ConditionRule& rule : server::condition_rules()) {
        SCOPED_TRACE(rule.name);
        const server::Condition condition = server::make_condition(
            rule.kind,
            {.namespace_ = rule.subject == "job" ? "default" : "",
             .id = "it",
             .reason = "it is {broken}",
             .help = "Repair {it}."}
        );
        rig_.cluster.reported = std::make_shared<std::vector<server::Condition>>(1, condition);
        // An operation is listed only while its record exists, and an outage as its job's status.
        if (rule.kind != server::ConditionKind::OperationStalled && server::is_listed(condition)) {
            const Value::List problems = listed();
            ASSERT_EQ(problems.size(), 1U);
            EXPECT_EQ(text_at(problems[0], {"Verdict", "Reason"}), "it is {broken}");
            EXPECT_EQ(text_at(problems[0], {"Verdict", "Help"}), "Repair {it}.");
        }

        auto sent = watch_for(rule.delay + hours(2), hours(1));
        ASSERT_EQ(sent.size(), 1U);
        EXPECT_TRUE(sent[0].text.ends_with("it is {broken}")) << sent[0].text;
        EXPECT_EQ(sent[0].help, "Repair {it}.");
        sent = watch_for(hours(48), hours(1));
        ASSERT_EQ(sent.size(), 2U);
        EXPECT_TRUE(sent[1].text.starts_with("reminder: ")) << sent[1].text;

        rig_.cluster.reported = nullptr;
        EXPECT_TRUE(listed().empty());
        sent = watch_for(minutes(1), server::ConditionWatch::kInterval);
        ASSERT_EQ(sent.size(), 1U);
        EXPECT_TRUE(sent[0].is_resolved && sent[0].kind == rule.notice) << sent[0].text;
    }
}

TEST_F(Conditions, ShortDropsOfALinkDoNotAddUp) {
    const auto notices_of = [this](server::ConditionKind kind, int down, int up, int times) {
        const server::Condition condition =
            server::make_condition(kind, {.id = "it", .reason = "it is away", .help = "Wait."});
        watch_ = {};
        std::size_t count = 0;
        for (int i = 0; i < times; ++i) {
            rig_.cluster.reported = std::make_shared<std::vector<server::Condition>>(1, condition);
            count += watch_for(seconds(down), server::ConditionWatch::kInterval).size();
            rig_.cluster.reported = nullptr;
            count += watch_for(seconds(up), server::ConditionWatch::kInterval).size();
        }
        return count;
    };
    using enum server::ConditionKind;
    for (const server::ConditionKind kind : {NoQuorum, ServerDown}) {
        EXPECT_EQ(notices_of(kind, 9, 9, 10), 0U);
        EXPECT_EQ(notices_of(kind, 12, 3, 4), 1U);
        EXPECT_EQ(notices_of(kind, 9, 6, 10), 1U);
    }
    // A server or a service in a crash loop may be up most of the time.
    EXPECT_EQ(notices_of(ServerDown, 3, 9, 30), 1U);
    EXPECT_EQ(notices_of(ServiceDown, 3, 9, 10), 1U);
}

TEST_F(Conditions, AFollowerThatStoresNothingIsUnhealthy) {
    rig_.cluster.peers[2].stores_entries = false;
    rig_.cluster.peers[2].last_index = Index(7);
    ASSERT_EQ(listed().size(), 1U);
    EXPECT_EQ(text_at(listed()[0], {"Verdict", "Cause"}), "server-disk-full");
    const Response response = rig_.ask("GET", "/v1/operator/autopilot/health");
    const Value health = *wire::parse_json(response.body);
    EXPECT_EQ(response.status, 429);
    EXPECT_EQ(int_at(health, {"FailureTolerance"}), 0);
    EXPECT_EQ(int_at(list_at(health, {"Servers"}).at(2), {"LastIndex"}), 7);
}

TEST_F(Conditions, AServerReportsItsOwnFullDiskAndMissingLeader) {
    EXPECT_TRUE(own_conditions(rig_.context()).empty());
    rig_.cluster.is_disk_full = true;
    ASSERT_EQ(listed().size(), 1U);
    EXPECT_EQ(text_at(listed()[0], {"Verdict", "Cause"}), "server-disk-full");
    rig_.cluster.leader = {};
    const auto own = own_conditions(rig_.context());
    ASSERT_EQ(own.size(), 2U);
    EXPECT_TRUE(std::ranges::all_of(own, is_own_condition));
    EXPECT_FALSE(own[0].notice.text.contains("stopped")) << own[0].notice.text;
}

}  // namespace
}  // namespace nl::api
