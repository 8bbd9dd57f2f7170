// With render_templates, each start of a task reads its templates' sources again.

#include "client/testing/world.h"

#include <gtest/gtest.h>

#include <string>

namespace nl::client {
namespace {

struct TemplateSource : ::testing::Test {
    void start(bool renders_again, const std::string& destination = "local/out") {
        model::Task task = testing::make_task("main");
        task.templates.push_back(
            {.source_path = "local/in", .dest_path = destination, .change_mode = "restart"}
        );
        auto policy = testing::restart_policy(10, seconds(1));
        policy.render_templates = renders_again;
        w.task_files["local/in"] = "one";
        w.connect();
        id = w.push(testing::make_job("service", {task}, policy));
    }
    void restart() {
        w.call({.method = protocol::CallMethod::Restart, .alloc_id = id});
        w.advance(minutes(1));
    }

    testing::World w;
    Uuid id;
};

TEST_F(TemplateSource, AChangedSourceIsRenderedWithoutAFurtherRestart) {
    start(true);
    w.task_files["local/in"] = "{{print `two`}}";
    restart();
    EXPECT_EQ(w.task_files.at("local/out"), "two");
    EXPECT_EQ(w.started.size(), 2U);
}

TEST_F(TemplateSource, TheTaskWaitsForWhatTheNewSourceReads) {
    start(true);
    w.task_files["local/in"] = "{{with nomadVar `v`}}{{.key}}{{end}}";
    restart();
    EXPECT_FALSE(w.runs(id, "main"));
    protocol::VariableAnswer response{.found = true, .variable = {}};
    response.variable.items["key"] = "two";
    w.tell(protocol::WatchKind::Variable, response);
    w.advance(minutes(1));
    EXPECT_EQ(w.task_files.at("local/out"), "two");
    EXPECT_EQ(w.started.size(), 2U);
}

TEST_F(TemplateSource, AVanishedSourceKeepsItsLastContent) {
    start(true);
    w.task_files.erase("local/in");
    restart();
    EXPECT_EQ(w.task_files.at("local/out"), "one");
    EXPECT_TRUE(w.runs(id, "main"));
}

TEST_F(TemplateSource, ItIsReadOnlyOnceWithoutTheSetting) {
    start(false);
    w.task_files["local/in"] = "two";
    restart();
    EXPECT_EQ(w.task_files.at("local/out"), "one");
}

TEST_F(TemplateSource, ASourceThatIsItsOwnDestinationIsNotReadAgain) {
    start(true, "local/in");
    w.task_files["local/in"] = "{{ rendered text that does not parse";
    restart();
    EXPECT_TRUE(w.runs(id, "main"));
}

TEST_F(TemplateSource, ItsOwnOutputIsNoTemplateUnderAnotherName) {
    start(true, "local/alias");
    w.task_files["local/in"] = "{{print `{{`}}";
    restart();
    w.task_files["local/in"] = w.task_files.at("local/alias");
    restart();
    EXPECT_TRUE(w.runs(id, "main"));
}

}  // namespace
}  // namespace nl::client
