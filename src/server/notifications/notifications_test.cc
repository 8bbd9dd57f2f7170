#include "server/notifications/notification_text.h"
#include "state/testing/world.h"
#include "wire/value_json.h"

#include <gtest/gtest.h>

namespace nl::server {
namespace {

using state::testing::World;

// ---- finding notices

struct Finding {
    World world;
    NoticeFinder finder;

    Finding() { finder.begin(world.store.snapshot()); }
    std::vector<std::string> in(std::vector<state::Effects> effects) {
        std::vector<std::string> out;
        for (const Notice& notice : finder.find(effects, world.store.snapshot())) {
            EXPECT_EQ(notice.index, effects.back().index);
            out.push_back(fmt::format("{}: {}", to_string(notice.kind), notice.text));
        }
        return out;
    }
};
using Lines = std::vector<std::string>;

TEST(Notices, AnAllocationThatFailsIsToldOnceAndWhy) {
    Finding found;
    found.world.add_node(1);
    found.world.add_job(state::testing::job("web", 1));
    const Uuid alloc = found.world.place("web", 1, 1).front();
    EXPECT_EQ(found.in({found.world.report(alloc, model::AllocClientStatus::Running)}), Lines{});
    const auto failed =
        found.in({found.world.report(alloc, model::AllocClientStatus::Failed, true)});
    ASSERT_EQ(failed.size(), 1U);
    EXPECT_TRUE(
        failed[0].starts_with("job-failed: job \"web\" failed on node \"node-1\", group \"web\"")
    ) << failed[0];
    EXPECT_EQ(
        found.in({found.world.report(alloc, model::AllocClientStatus::Failed, true)}), Lines{}
    );
}

TEST(Notices, NodesThatGoDown) {
    Finding found;
    EXPECT_EQ(found.in({found.world.add_node(1)}), Lines{});
    state::commands::NodeStatusUpdate lost;
    lost.nodes.push_back({.node_id = state::testing::node(1).id, .status = model::NodeStatus::Down}
    );
    const auto told = found.in({found.world.apply(lost)});
    ASSERT_EQ(told.size(), 1U);
    EXPECT_TRUE(told[0].starts_with("node-down: node \"node-1\" (")) << told[0];
    EXPECT_EQ(found.in({found.world.apply(lost)}), Lines{}) << "it is down already";
}

// ---- delivery

constexpr WallTime kBegin{1'700'000'000'000'000'000};

struct Plan {
    NotificationPlan plan;
    Duration passed{};
    std::uint64_t index{10};

    explicit Plan(std::vector<NotificationRules> rules = {{.receiver = "ops"}}, bool leads = true)
        : plan(std::move(rules)) {
        if (leads) {
            plan.lead({}, Index(index), now(), wall());
        }
    }
    Instant now() const { return Instant{1} + passed; }
    WallTime wall() const { return kBegin + passed; }
    void add(const std::string& job, NoticeKind kind = NoticeKind::JobFailed) {
        const bool of_job = kind != NoticeKind::NodeDown;
        plan.add(
            {.kind = kind,
             .namespace_ = of_job ? "default" : "",
             .job_id = of_job ? job : "",
             .object = job,
             .text = job + " failed",
             .index = Index(++index),
             .time = wall()},
            now(),
            wall()
        );
    }
    /// "ops web x3" for each message that is due now.
    Lines take() {
        Lines out;
        for (const Notification& one : plan.take_due(now())) {
            out.push_back(fmt::format(
                "{} {} x{}",
                one.receiver,
                one.job_id.empty() ? std::string(to_string(one.kind)) : one.job_id,
                one.count
            ));
        }
        return out;
    }
    void end(DeliveryResult how = DeliveryResult::Sent, const std::string& receiver = "ops") {
        plan.ended(receiver, how, now(), wall());
    }
};

TEST(NotificationPlan, AResolutionAllowsOneMoreMessage) {
    Plan p;
    const auto next = [&p] {
        p.passed = p.passed + seconds(2);
        const Lines sent = p.take();
        p.end();
        return sent.size();
    };
    p.add("web");
    EXPECT_EQ(next(), 1U);
    Notice resolved;
    resolved.namespace_ = "default";
    resolved.job_id = "web";
    resolved.is_resolved = resolved.is_of_condition = true;
    p.plan.add(resolved, p.now(), p.wall());
    EXPECT_EQ(next(), 1U);
    p.add("web");
    EXPECT_EQ(next(), 1U);
    p.add("web");
    EXPECT_EQ(next(), 0U);
}

TEST(NotificationPlan, RepeatedOnesBecomeOneMessage) {
    Plan p;
    p.add("web");
    EXPECT_EQ(p.take(), Lines{}) << "what happens together is gathered";
    p.passed = NotificationPlan::kGather;
    EXPECT_EQ(p.take(), Lines{"ops web x1"});
    EXPECT_EQ(p.take(), Lines{}) << "one at a time";
    p.end();
    for (int i = 0; i < 30; ++i) {
        p.passed = p.passed + seconds(1);
        p.add("web");
    }
    p.add("api");
    p.passed = p.passed + seconds(2);
    EXPECT_EQ(p.take(), Lines{"ops api x1"});
    p.end();
    EXPECT_EQ(p.take(), Lines{});
    p.passed = minutes(6);
    EXPECT_EQ(p.take(), Lines{"ops web x30"});
}

TEST(NotificationPlan, FiltersByKindNamespaceAndJob) {
    const Notice web{NoticeKind::JobFailed, "prod-1", "web", "", "", {}, {}};
    const Notice node{NoticeKind::NodeDown, "", "", "n", "", {}, {}};
    NotificationRules rules{.receiver = "ops"};
    EXPECT_TRUE(rules.wants(web));
    EXPECT_TRUE(rules.wants(node));
    rules.namespaces = {"prod-*"};
    EXPECT_TRUE(rules.wants(web));
    EXPECT_FALSE(rules.wants(node)) << "a team hears of its own jobs";
    rules.jobs = {"api"};
    EXPECT_FALSE(rules.wants(web));
    rules.kinds = {NoticeKind::NodeDown};
    EXPECT_TRUE(rules.wants(node));
    EXPECT_FALSE(rules.wants(web));
}

TEST(NotificationPlan, AReceiverThatIsAwayLosesNothingAndHoldsUpNobody) {
    Plan p({{.receiver = "away"}, {.receiver = "ops"}});
    p.add("web");
    p.passed = seconds(1);
    EXPECT_EQ(p.take(), (Lines{"away web x1", "ops web x1"}));
    p.end(DeliveryResult::Away, "away");
    p.end();
    int tries = 0;
    // Ten minutes without a response.
    for (; p.passed < minutes(10); p.passed = p.passed + seconds(1)) {
        for (const std::string& one : p.take()) {
            if (one.starts_with("away")) {
                EXPECT_EQ(one, "away web x1");
                ++tries;
                p.end(DeliveryResult::Away, "away");
            }
        }
    }
    EXPECT_GT(tries, 4);
    EXPECT_LT(tries, 12) << "tries grow rarer";
    p.passed = p.passed + NotificationPlan::kRetryMax;
    EXPECT_EQ(p.take(), Lines{"away web x1"});
    p.end(DeliveryResult::Sent, "away");
    EXPECT_EQ(p.plan.waiting("away").messages, 0U);
}

TEST(NotificationPlan, AReceiverIsLeftAloneForAsLongAsItAsks) {
    Plan p;
    p.add("web");
    p.passed = seconds(1);
    EXPECT_EQ(p.take().size(), 1U);
    p.plan.ended("ops", DeliveryResult::Away, p.now(), p.wall(), minutes(10));
    p.passed = p.passed + minutes(10) - seconds(1);
    EXPECT_EQ(p.take(), Lines{});
    p.passed = p.passed + seconds(1);
    EXPECT_EQ(p.take(), Lines{"ops web x1"});
}

TEST(NotificationPlan, WhatNobodyTakesIsDroppedInTheEnd) {
    Plan p({{.receiver = "ops", .give_up = minutes(1)}});
    p.add("web");
    p.passed = seconds(1);
    EXPECT_EQ(p.take().size(), 1U);
    p.end(DeliveryResult::Away);
    p.passed = minutes(2);
    EXPECT_EQ(p.take().size(), 1U);
    p.end(DeliveryResult::Away);
    EXPECT_EQ(p.plan.waiting("ops").dropped, 1U);
    EXPECT_EQ(p.plan.next_deadline(), Instant::max());
}

TEST(NotificationPlan, AThousandJobsAreNoThousandMessages) {
    Plan p;
    for (int i = 0; i < 1000; ++i) {
        p.add(fmt::format("job-{}", i));
    }
    std::size_t messages = 0;
    std::uint64_t told = 0;
    for (p.passed = seconds(1); p.passed < minutes(4); p.passed = p.passed + seconds(1)) {
        for (const Notification& one : p.plan.take_due(p.now())) {
            ++messages;
            told += one.count;
            EXPECT_LE(one.notices.size(), NotificationPlan::kShownMax);
            p.end();
        }
    }
    EXPECT_EQ(messages, NotificationPlan::kOwnMax + 1);
    EXPECT_EQ(told, 1000U);
}

TEST(NotificationPlan, TheNextLeaderGoesOnWhereTheLastOneEnded) {
    Plan first;
    Plan second({{.receiver = "ops"}}, false);
    for (const char* job : {"web", "api"}) {
        first.add(job);
        second.add(job);
    }
    EXPECT_EQ(second.plan.take_due(second.now() + hours(1)).size(), 0U) << "only a leader sends";
    ASSERT_TRUE(first.plan.take_record()) << "where it began";
    first.passed = seconds(1);
    const Lines sent = first.take();
    ASSERT_EQ(sent.size(), 1U);
    first.end();
    const auto record = first.plan.take_record();
    ASSERT_TRUE(record);
    EXPECT_FALSE(first.plan.take_record()) << "nothing has changed since";
    // The record is stored as text.
    const SentRecord read = SentRecord::parse(record->items());
    EXPECT_EQ(read.receivers, record->receivers);

    second.passed = seconds(2);
    second.plan.lead(read, Index(second.index), second.now(), second.wall());
    second.passed = seconds(3);
    const Lines rest = second.take();
    ASSERT_EQ(rest.size(), 1U);
    EXPECT_NE(rest, sent) << "what was sent is not sent again, and what was not is";
    second.end();
    second.passed = hours(1);
    EXPECT_EQ(second.take(), Lines{});
}

TEST(NotificationPlan, ANewReceiverHearsNothingOld) {
    Plan old({{.receiver = "ops"}}, false);
    old.add("web");
    SentRecord record;
    record.receivers["other"].through = Index(1);
    old.plan.lead(record, Index(old.index), old.now(), old.wall());
    old.passed = hours(1);
    EXPECT_EQ(old.take(), Lines{});
    ASSERT_TRUE(old.plan.take_record());
}

// ---- rendering

Notification hostile() {
    Notification out = example_notification(NoticeKind::JobFailed, kBegin);
    out.namespace_ = "default";
    out.job_id = "${upper(\"x\")}";
    out.notices[0].text = "job \"${upper(\"x\")}\" failed: \"\r\nBcc: a@b.c\"";
    return out;
}

TEST(NotificationText, UsersTextStaysText) {
    const auto text = render(hostile(), {}, "global");
    ASSERT_TRUE(text) << text.error().message;
    EXPECT_EQ(text->title, "job \"${upper(\"x\")}\" failed: \"  Bcc: a@b.c\"");
    const auto body = wire::parse_json(text->body);
    ASSERT_TRUE(body) << text->body;
    EXPECT_EQ(*body->as_map()->at("job").as_string(), "${upper(\"x\")}");
    const auto written =
        render(hostile(), {.title = "<${title}>", .text = {}, .body = {}}, "global");
    ASSERT_TRUE(written);
    EXPECT_EQ(written->title, "<" + text->title + ">") << "a value is not a template";
}

TEST(NotificationText, AProblemThatHasComeAndGoneIsTitledAsResolved) {
    Notification both = example_notification(NoticeKind::NodeDown, kBegin);
    both.notices.push_back(both.notices.front());
    both.notices.back().is_resolved = true;
    both.notices.back().text = "resolved: it is back";
    both.count = 2;
    EXPECT_EQ(render(both, {}, "global")->title, "resolved: it is back");
}

TEST(NotificationText, Templates) {
    const NotificationTemplates templates{
        .title = "[${region}] ${kind}",
        .text = "%{ for n in notices }- ${n.text}\n%{ endfor }",
        .body = "{\"message\": ${jsonencode(text)}}"
    };
    const auto text = render(hostile(), templates, "eu");
    ASSERT_TRUE(text) << text.error().message;
    EXPECT_EQ(text->title, "[eu] job-failed");
    EXPECT_EQ(*wire::parse_json(text->body)->as_map()->at("message").as_string(), text->text);
    const auto wrong = render(hostile(), {.title = "${nothing}", .text = {}, .body = {}}, "eu");
    ASSERT_FALSE(wrong);
    EXPECT_TRUE(wrong.error().message.starts_with("title:1,")) << wrong.error().message;
}

}  // namespace
}  // namespace nl::server
