// Expensive templates must not keep a node from its other work.

#include "client/templates/template_runner.h"

#include "client/testing/world.h"

#include <gtest/gtest.h>

#include <string>

namespace nl::client {
namespace {

using testing::World;

/// Returns a template that takes more than kTemplateStepsPerTick steps, but little time.
std::string expensive(const std::string& output) {
    return fmt::format(
        "{{{{$s := sprig_repeat {} `a`}}}}{{{{range 200}}}}{{{{$_ := eq $s ``}}}}{{{{end}}}}{}",
        kTemplateStepsPerTick * expr::kTemplateBytesPerStep / 200,
        output
    );
}

/// The templates are written to local/ID0, local/ID1 and so on.
std::shared_ptr<model::Job> job_with_templates(
    const std::string& id, const std::string& text, int count
) {
    model::Task task = testing::make_task("main");
    for (int i = 0; i < count; ++i) {
        model::Template& file = task.templates.emplace_back();
        file.embedded_tmpl = text;
        file.dest_path = fmt::format("local/{}{}", id, i);
    }
    auto job = testing::make_job("service", {task}, testing::restart_policy(2, seconds(1)));
    job->id = id;
    return job;
}

void tick_after(World& w, Duration delay) {
    w.now.instant = w.now.instant + delay;
    w.feed(Tick{});
}

TEST(ExpensiveTemplates, OneIsRenderedPerTickAndTheTaskWaitsForAll) {
    World w;
    w.connect();
    const Uuid id = w.push(job_with_templates("slow", expensive("ok"), 3));
    for (std::size_t rendered = 1; rendered < 3; ++rendered) {
        EXPECT_EQ(w.task_files.size(), rendered);
        EXPECT_FALSE(w.runs(id, "main"));
        EXPECT_LE(w.node->next_deadline(), w.now.instant);
        tick_after(w, milliseconds(1));
    }
    EXPECT_EQ(w.task_files.at("local/slow2"), "ok");
    EXPECT_TRUE(w.runs(id, "main"));
}

TEST(ExpensiveTemplates, AHeartbeatDoesNotWaitForOne) {
    World w;
    w.connect();
    tick_after(w, seconds(2));
    w.push(job_with_templates("slow", expensive("ok"), 3));
    tick_after(w, seconds(1));
    EXPECT_EQ(w.heartbeats, 1);
    EXPECT_EQ(w.task_files.size(), 1U);
    tick_after(w, milliseconds(1));
    EXPECT_EQ(w.task_files.size(), 2U);
}

TEST(ExpensiveTemplates, AHeartbeatDoesNotWaitForATickBehindOtherEvents) {
    World w;
    w.connect();
    w.now.instant = w.now.instant + seconds(5);
    w.push(job_with_templates("other", "cheap", 1));
    EXPECT_EQ(w.heartbeats, 1);
}

TEST(ExpensiveTemplates, AllocationsTakeTurns) {
    World w;
    w.connect();
    const Uuid slow = w.push(job_with_templates("slow", expensive("ok"), 10));
    const Uuid other = w.push(job_with_templates("other", "cheap", 1));
    tick_after(w, milliseconds(1));
    tick_after(w, milliseconds(1));
    EXPECT_TRUE(w.runs(other, "main"));
    EXPECT_FALSE(w.runs(slow, "main"));
}

TEST(ExpensiveTemplates, AChangeOfSeveralFilesRestartsTheTaskOnce) {
    World w;
    w.connect();
    const auto tell_key = [&w](const std::string& key) {
        protocol::VariableAnswer response{.found = true, .variable = {}};
        response.variable.items["key"] = key;
        w.tell(protocol::WatchKind::Variable, response);
        w.advance(minutes(1));
    };
    w.push(job_with_templates("slow", expensive("{{with nomadVar `v`}}{{.key}}{{end}}"), 2));
    tell_key("old");
    ASSERT_EQ(w.started.size(), 1U);
    tell_key("new");
    EXPECT_EQ(w.task_files.at("local/slow1"), "new");
    EXPECT_EQ(w.started.size(), 2U);
}

}  // namespace
}  // namespace nl::client
