// Services, checks, templates, limits and what else surrounds a running task, against a world
// without a disk, a clock or a network.

#include "client/node.h"
#include "client/testing/world.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace nl::client {
namespace {

using model::AllocClientStatus;
using testing::make_job;
using testing::make_task;
using testing::restart_policy;
using testing::World;

model::Service make_service(const std::string& name) {
    model::Service service;
    service.name = name;
    service.provider = "nomad";
    service.port_label = "8080";
    service.tags = {"v1", "${NOMAD_JOB_ID}"};
    service.canary_tags = {"canary"};
    return service;
}

model::ServiceCheck make_check(std::int64_t limit) {
    model::ServiceCheck check;
    check.name = "alive";
    check.type = "http";
    check.path = "/health";
    check.interval = seconds(10);
    check.timeout = seconds(2);
    if (limit > 0) {
        check.check_restart.ensure().limit = limit;
        check.check_restart->grace = seconds(5);
    }
    return check;
}

model::Template make_template(const std::string& text, const std::string& to) {
    model::Template out;
    out.embedded_tmpl = text;
    out.dest_path = to;
    out.change_mode = "restart";
    out.perms = "0640";
    return out;
}

std::vector<model::TaskEvent> events_of(World& w, const Uuid& id, const std::string& task) {
    return w.node->alloc_status(id)->task_states.at(task).events;
}

TEST(Services, AreOfferedWhileTheTaskRunsAndTakenBackBeforeItEnds) {
    World w;
    w.connect();
    model::Task task = make_task("main");
    task.services.push_back(make_service("${NOMAD_JOB_ID}-api"));
    w.hold_service_acks = true;
    const Uuid id = w.push(make_job("service", {task}, restart_policy(0, seconds(1))));
    ASSERT_EQ(w.services.size(), 1U);
    const auto row = w.services.begin()->second;
    EXPECT_EQ(row.service_name, "example-api");
    EXPECT_EQ(row.id, "_nomad-task-" + id.str() + "-main-example-api-8080");
    EXPECT_EQ(row.tags, (std::vector<std::string>{"v1", "example"}));
    EXPECT_EQ(row.port, 8080);
    EXPECT_EQ(row.namespace_, "default");
    const auto ack = [&w] {
        protocol::ServerMore frame;
        frame.service_ack.ensure().sequence = w.service_batches.back().sequence;
        w.feed(FromServerMore{frame});
    };
    ack();
    w.push_stop(id);
    EXPECT_TRUE(w.services.empty());
    EXPECT_TRUE(w.runs(id, "main")) << "the servers have not said yet that it is out";
    ack();
    EXPECT_FALSE(w.runs(id, "main"));
}

TEST(Services, ATaskEndsThoughTheServersDoNotAnswer) {
    World w;
    w.connect();
    model::Task task = make_task("main");
    task.services.push_back(make_service("api"));
    w.hold_service_acks = true;
    const Uuid id = w.push(make_job("service", {task}, restart_policy(0, seconds(1))));
    w.push_stop(id);
    EXPECT_TRUE(w.runs(id, "main"));
    w.advance(seconds(2));
    EXPECT_FALSE(w.runs(id, "main"));
}

TEST(Services, NothingIsHealthyBeforeItCanBeFound) {
    World w;
    w.connect();
    w.hold_service_acks = true;
    auto job = make_job("service", {make_task("main")}, restart_policy(0, seconds(1)));
    auto& group = job->task_groups[0];
    group.services.push_back(make_service("api"));
    group.update.ensure().health_check = "task_states";
    group.update->min_healthy_time = seconds(5);
    group.update->healthy_deadline = seconds(30);
    const Uuid id = w.push(job);
    w.advance(minutes(1));
    EXPECT_FALSE(w.reported[id].deployment_status) << "the servers have not said that it is known";
    protocol::ServerMore frame;
    frame.service_ack.ensure().sequence = w.service_batches.back().sequence;
    w.feed(FromServerMore{frame});
    ASSERT_TRUE(w.reported[id].deployment_status);
    EXPECT_EQ(w.reported[id].deployment_status->healthy, true);
}

TEST(Services, TheServersKnowWhichAreHealthy) {
    World w;
    w.connect();
    model::Task task = make_task("main");
    task.services.push_back(make_service("api"));
    task.services.back().checks.push_back(make_check(0));
    w.push(make_job("service", {task}, restart_policy(0, seconds(1))));
    EXPECT_TRUE(w.services.begin()->second.unhealthy) << "nobody has asked it yet";
    w.probe_ends(true);
    EXPECT_FALSE(w.services.begin()->second.unhealthy);
    w.advance(seconds(10));
    w.probe_ends(false);
    EXPECT_TRUE(w.services.begin()->second.unhealthy);
}

TEST(Services, KeepTheirHealthWhenTheAgentRestarts) {
    for (const bool healthy : {true, false}) {
        World w;
        w.connect();
        auto job = make_job("service", {make_task("main")}, restart_policy(0, seconds(1)));
        model::TaskGroup& group = job->task_groups[0];
        group.services.push_back(make_service("api"));
        group.services[0].checks.push_back(make_check(0));
        w.push(job);
        w.probe_ends(healthy);
        w.crash();
        w.service_batches.clear();
        w.held_recoveries.emplace();
        w.boot();
        w.connect();
        EXPECT_TRUE(w.service_batches.empty()) << "the driver has not found the task yet";
        w.feed(w.held_recoveries->at(0));
        ASSERT_EQ(w.service_batches.size(), 1U);
        EXPECT_EQ(w.service_batches[0].upsert.at(0).unhealthy, !healthy);
        w.probe_ends(!healthy);
        EXPECT_EQ(w.services.begin()->second.unhealthy, healthy);
    }
}

TEST(Services, DoNotWaitForeverForADriver) {
    World w;
    w.connect();
    model::Task task = make_task("main");
    task.services.push_back(make_service("api"));
    w.push(make_job("service", {task}, restart_policy(0, seconds(1))));
    w.crash();
    w.held_recoveries.emplace();
    w.boot();
    w.connect();
    w.service_batches.clear();
    w.advance(seconds(40));
    ASSERT_EQ(w.service_batches.size(), 1U);
    EXPECT_TRUE(w.service_batches[0].full && w.service_batches[0].upsert.empty());
}

TEST(Services, ANewSessionBeginsWithAllOfThem) {
    World w;
    w.connect();
    model::Task task = make_task("main");
    task.services.push_back(make_service("api"));
    w.push(make_job("service", {task}, restart_policy(0, seconds(1))));
    w.feed(SessionDown{"gone"});
    w.service_batches.clear();
    w.connect();
    ASSERT_EQ(w.service_batches.size(), 1U);
    EXPECT_TRUE(w.service_batches[0].full);
    EXPECT_EQ(w.service_batches[0].upsert.size(), 1U);
}

TEST(Services, TheGroupsShutdownDelayComesAfterTheyAreTakenBack) {
    World w;
    w.connect();
    auto job = make_job("service", {make_task("main")}, restart_policy(0, seconds(1)));
    job->task_groups[0].services.push_back(make_service("api"));
    job->task_groups[0].shutdown_delay = seconds(6);
    const Uuid id = w.push(job);
    EXPECT_EQ(w.services.begin()->first, "_nomad-task-" + id.str() + "-group-web-api-8080");
    w.push_stop(id);
    EXPECT_TRUE(w.services.empty());
    w.advance(seconds(5));
    EXPECT_TRUE(w.runs(id, "main"));
    w.advance(seconds(2));
    EXPECT_FALSE(w.runs(id, "main"));
}

TEST(Checks, DecideTheHealthOfTheDeploymentAndOfTheInstance) {
    World w;
    w.connect();
    auto job = make_job("service", {make_task("main")}, restart_policy(0, seconds(1)));
    auto& group = job->task_groups[0];
    group.services.push_back(make_service("api"));
    group.services[0].checks.push_back(make_check(0));
    group.update.ensure().health_check = "checks";
    group.update->min_healthy_time = seconds(10);
    group.update->healthy_deadline = minutes(5);
    const Uuid id = w.push(job);
    ASSERT_EQ(w.checks.size(), 1U);
    EXPECT_EQ(w.checks[0].spec.path, "/health");
    w.advance(seconds(30));
    EXPECT_FALSE(w.reported[id].deployment_status) << "no check has passed yet";
    w.probe_ends(false);
    w.advance(seconds(11));
    ASSERT_EQ(w.checks.size(), 2U);
    w.probe_ends(true);
    w.advance(seconds(9));
    EXPECT_FALSE(w.reported[id].deployment_status);
    w.advance(seconds(2));
    ASSERT_TRUE(w.reported[id].deployment_status);
    EXPECT_EQ(w.reported[id].deployment_status->healthy, std::optional(true));
    protocol::CallRequest request;
    request.method = protocol::CallMethod::Checks;
    request.alloc_id = id;
    w.call(request);
    ASSERT_EQ(w.call_data.size(), 1U);
    const auto result = decode<model::CheckQueryResult>(w.call_data[0]);
    ASSERT_TRUE(result);
    EXPECT_EQ(result->status, "success");
    EXPECT_EQ(result->mode, "healthiness");
    EXPECT_EQ(result->service, "api");
    EXPECT_EQ(result->check, "alive");
    EXPECT_EQ(result->status_code, 200);
}

TEST(Checks, TooManyFailuresRestartTheTaskAsThePolicyAllows) {
    World w;
    w.connect();
    model::Task task = make_task("main");
    task.services.push_back(make_service("api"));
    task.services[0].checks.push_back(make_check(2));
    const Uuid id = w.push(make_job("service", {task}, restart_policy(1, seconds(3))));
    w.probe_ends(false);
    w.advance(seconds(10));
    w.probe_ends(false);
    EXPECT_TRUE(w.runs(id, "main")) << "the first one was within its grace";
    w.advance(seconds(10));
    w.probe_ends(false);
    EXPECT_THAT(w.events(id, "main"), ::testing::HasSubstr("Restart Signaled"));
    EXPECT_FALSE(w.runs(id, "main"));
    EXPECT_TRUE(w.services.empty()) << "what is being restarted serves nobody";
    w.advance(seconds(4));
    EXPECT_TRUE(w.runs(id, "main"));
    EXPECT_EQ(w.last_state(id, "main").restarts, 1);
    for (int i = 0; i < 4; ++i) {
        w.probe_ends(false);
        w.advance(seconds(10));
    }
    EXPECT_EQ(w.reported[id].client_status, AllocClientStatus::Failed);
}

/// Whether the one check passes after each of these HTTP statuses: "+" or "-", and "!" for a
/// restart.
std::string course_of(CheckSpec spec, std::initializer_list<std::int64_t> statuses) {
    spec.id = "check";
    spec.type = "http";
    CheckRunner runner;
    runner.set("", {spec}, {});
    std::string out;
    for (const std::int64_t status : statuses) {
        const CheckWork work = runner.take_due({}, {}).at(0);
        const bool restarts =
            runner.done({{}, spec.id, work.probe, status == 200, status, ""}, {}, {}).has_value();
        out += restarts ? "!" : runner.all_pass() ? "+" : "-";
    }
    return out;
}

TEST(Checks, ChangeTheirStatusAfterEnoughResultsInARow) {
    const CheckSpec slow{.success_before_passing = 2, .failures_before_critical = 3};
    EXPECT_EQ(course_of(slow, {200, 200, 500, 500, 200, 500, 500, 500, 200, 200}), "-++++++--+");
    EXPECT_EQ(course_of(slow, {500, 200, 500, 200, 200}), "----+");
    EXPECT_EQ(
        course_of({.restart_limit = 1, .failures_before_critical = 2}, {200, 500, 500}), "++!"
    );
}

TEST(Checks, ThresholdsApplyToTheFirstProbe) {
    EXPECT_EQ(course_of({.success_before_passing = 3}, {200, 200, 200}), "--+");
    CheckSpec spec{.failures_before_critical = 3};
    spec.initial_status = "passing";
    EXPECT_EQ(course_of(spec, {500, 500, 500}), "++-");
}

TEST(Checks, AWarningIsAFailureUnlessItIsIgnored) {
    EXPECT_EQ(course_of({.restart_limit = 1}, {429}), "!");
    EXPECT_EQ(course_of({.restart_limit = 1, .restart_ignores_warnings = true}, {429, 500}), "-!");
    EXPECT_EQ(course_of({.update_ignores_warnings = true}, {429, 500}), "+-");
}

TEST(Templates, AreRenderedBeforeTheTaskStarts) {
    World w;
    w.connect();
    model::Task task = make_task("main");
    task.templates.push_back(make_template("job={{env \"NOMAD_JOB_ID\"}}", "local/a.txt"));
    model::Template env = make_template("KEY=va lue\n# no\nexport Q=\"x\\ny\"\n", "secrets/e.env");
    env.envvars = true;
    task.templates.push_back(env);
    const Uuid id = w.push(make_job("batch", {task}, restart_policy(0, seconds(1))));
    ASSERT_TRUE(w.runs(id, "main"));
    EXPECT_EQ(w.task_files["local/a.txt"], "job=example");
    EXPECT_EQ(w.started.at(0).env.at("KEY"), "va lue");
    EXPECT_EQ(w.started.at(0).env.at("Q"), "x\ny");
}

TEST(Templates, WaitForAVariableSayWhatIsMissingAndFollowIt) {
    World w;
    w.connect();
    model::Task task = make_task("main");
    task.templates.push_back(
        make_template("{{with nomadVar \"nomad/jobs/example\"}}{{.user}}{{end}}", "local/v")
    );
    const Uuid id = w.push(make_job("service", {task}, restart_policy(0, seconds(1))));
    EXPECT_FALSE(w.runs(id, "main"));
    ASSERT_EQ(w.watches.size(), 1U);
    EXPECT_EQ(w.watches.begin()->second.name, "nomad/jobs/example");
    EXPECT_EQ(w.watches.begin()->second.task, "main");
    w.tell(protocol::WatchKind::Variable, protocol::VariableAnswer{});
    EXPECT_FALSE(w.runs(id, "main"));
    w.advance(seconds(4));
    EXPECT_EQ(
        events_of(w, id, "main").back().message,
        "Missing: nomad.var.block(nomad/jobs/example@default.global)"
    );
    EXPECT_EQ(
        w.reported[id].client_description,
        "No tasks have started: task \"main\": Missing: "
        "nomad.var.block(nomad/jobs/example@default.global)"
    );
    protocol::VariableAnswer answer;
    answer.found = true;
    answer.variable.path = "nomad/jobs/example";
    answer.variable.items["user"] = "bob";
    w.tell(protocol::WatchKind::Variable, answer);
    ASSERT_TRUE(w.runs(id, "main"));
    EXPECT_EQ(w.task_files["local/v"], "bob");
    answer.variable.items["user"] = "eve";
    w.tell(protocol::WatchKind::Variable, answer);
    EXPECT_EQ(w.task_files["local/v"], "eve");
    EXPECT_THAT(w.events(id, "main"), ::testing::HasSubstr("Restart Signaled"));
    EXPECT_EQ(w.started.size(), 2U);
    // The same again is no change.
    w.tell(protocol::WatchKind::Variable, answer);
    EXPECT_EQ(w.started.size(), 2U);
    w.push_stop(id);
    EXPECT_TRUE(w.watches.empty());
}

TEST(Templates, SignalsAndNoopDoNotRestart) {
    World w;
    w.connect();
    model::Task task = make_task("main");
    task.templates.push_back(
        make_template("{{range nomadService \"db\"}}{{.Address}}:{{.Port}} {{end}}", "local/s")
    );
    task.templates[0].change_mode = "signal";
    task.templates[0].change_signal = "SIGUSR1";
    task.templates[0].splay = seconds(5);
    const Uuid id = w.push(make_job("service", {task}, restart_policy(0, seconds(1))));
    w.tell(protocol::WatchKind::Service, protocol::ServiceAnswer{});
    ASSERT_TRUE(w.runs(id, "main")) << "no instance is an answer too";
    protocol::ServiceAnswer answer;
    answer.services.push_back({.service_name = "db", .address = "10.0.0.1", .port = 5432});
    w.tell(protocol::WatchKind::Service, answer);
    EXPECT_EQ(w.task_files["local/s"], "10.0.0.1:5432 ");
    w.advance(seconds(6));
    const auto sent = std::ranges::count_if(w.calls, [](const DriverCall& c) {
        return std::holds_alternative<CallSignal>(c.what) &&
               std::get<CallSignal>(c.what).signal == 10;
    });
    EXPECT_EQ(sent, 1);
    EXPECT_EQ(w.started.size(), 1U);
}

TEST(Templates, ARestartedAgentActsOnlyOnWhatChanged) {
    World w;
    w.connect();
    model::Task task = make_task("main");
    task.templates.push_back(
        make_template("{{with nomadVar \"nomad/jobs/example\"}}{{.k}}{{end}}", "local/v")
    );
    const Uuid id = w.push(make_job("service", {task}, restart_policy(0, seconds(1))));
    protocol::VariableAnswer answer;
    answer.found = true;
    answer.variable.items["k"] = "1";
    w.tell(protocol::WatchKind::Variable, answer);
    ASSERT_EQ(w.started.size(), 1U);
    w.crash();
    w.watches.clear();
    w.boot();
    w.connect();
    ASSERT_EQ(w.watches.size(), 1U);
    w.tell(protocol::WatchKind::Variable, answer);
    EXPECT_TRUE(w.runs(id, "main"));
    EXPECT_EQ(w.started.size(), 1U);
    answer.variable.items["k"] = "2";
    w.tell(protocol::WatchKind::Variable, answer);
    EXPECT_EQ(w.started.size(), 2U);
}

TEST(Templates, ASourceOutsideOfTheAllocationIsRefused) {
    for (const char* source : {"/etc/passwd", "/localhost", "/"}) {
        World w;
        w.connect();
        model::Task task = make_task("main");
        task.templates.push_back({.source_path = source, .dest_path = "local/copy"});
        const Uuid id = w.push(make_job("service", {task}, restart_policy(0, seconds(1))));
        EXPECT_FALSE(w.runs(id, "main"));
        EXPECT_THAT(
            events_of(w, id, "main").back().kill_reason,
            ::testing::HasSubstr("template source path escapes alloc directory")
        ) << source;
    }
}

TEST(Templates, OneThatCannotBeFailsTheTaskAndSaysWhy) {
    World w;
    w.connect();
    model::Task task = make_task("main");
    task.templates.push_back(make_template("{{ .x", "local/v"));
    const Uuid id = w.push(make_job("batch", {task}, restart_policy(0, seconds(1))));
    EXPECT_EQ(w.reported[id].client_status, AllocClientStatus::Failed);
    EXPECT_THAT(
        events_of(w, id, "main").back().kill_reason,
        ::testing::HasSubstr("Template failed: template")
    );
}

TEST(Limits, AnAllocationThatTakesMoreDiskThanItAskedForIsEndedOnlyOnAFullNode) {
    World w;
    w.connect();
    auto job = make_job("service", {make_task("main")}, restart_policy(0, seconds(1)));
    job->task_groups[0].ephemeral_disk.ensure().size_mb = 10;
    const Uuid id = w.push(job);
    w.disk_bytes = 9 << 20;
    w.advance(seconds(20));
    EXPECT_TRUE(w.runs(id, "main"));
    w.feed(DiskRoom{.used = 100, .free_bytes = 0});
    w.disk_bytes = 50 << 20;
    w.advance(seconds(40));
    EXPECT_EQ(w.events(id, "main"), "Received, Task Setup, Started, Disk Size Exceeded");
    w.feed(DiskRoom{.used = 99, .free_bytes = 100U << 20});
    EXPECT_TRUE(w.runs(id, "main")) << "something else has filled the disk";
    w.feed(DiskRoom{.used = 99, .free_bytes = 30U << 20});
    EXPECT_FALSE(w.runs(id, "main"));
    EXPECT_EQ(w.reported[id].client_status, AllocClientStatus::Failed);
    EXPECT_THAT(w.events(id, "main"), ::testing::HasSubstr("Disk Resources Exceeded"));
}

TEST(Limits, MaxRunDurationEndsWhatRunsTooLong) {
    World w;
    w.connect();
    auto job = make_job("batch", {make_task("main")}, restart_policy(3, seconds(1)));
    job->task_groups[0].max_run_duration = minutes(10);
    const Uuid id = w.push(job);
    w.advance(minutes(9));
    EXPECT_TRUE(w.runs(id, "main"));
    w.crash();
    w.boot();
    w.connect();
    EXPECT_TRUE(w.runs(id, "main"));
    w.advance(minutes(2));
    EXPECT_FALSE(w.runs(id, "main"));
    EXPECT_EQ(w.reported[id].client_status, AllocClientStatus::Complete);
    EXPECT_EQ(w.reported[id].client_description, "allocation exceeded max_run_duration");
}

TEST(Limits, MaxRunDurationOfAGroupCountsFromItsFirstStart) {
    World w;
    w.connect();
    auto job = make_job("batch", {make_task("main")}, restart_policy(3, seconds(1)));
    job->task_groups[0].max_run_duration = minutes(10);
    const Uuid id = w.push(job);
    w.advance(minutes(9));
    w.exit(id, "main", 1);
    w.advance(seconds(20));
    ASSERT_TRUE(w.runs(id, "main"));
    // An agent that comes back finds the second run only, and counts from the first all the same.
    w.crash();
    w.boot();
    w.connect();
    w.advance(minutes(1));
    EXPECT_FALSE(w.runs(id, "main"));
    EXPECT_EQ(w.reported[id].client_description, "allocation exceeded max_run_duration");
}

TEST(Limits, ACalendarThatIsSetMovesNoLimitOfAGroup) {
    World w;
    w.connect();
    auto job = make_job("batch", {make_task("main")}, restart_policy(3, seconds(1)));
    job->task_groups[0].max_run_duration = minutes(10);
    const Uuid id = w.push(job);
    w.advance(minutes(1));
    w.crash();
    w.now.wall = w.now.wall - hours(5);
    w.boot();
    w.connect();
    w.advance(minutes(11));
    EXPECT_FALSE(w.runs(id, "main")) << "never longer than the limit again";
}

TEST(Limits, MaxRunDurationOfATaskEndsThatTaskAndCountsEachRunByItself) {
    World w;
    w.connect();
    auto limited = make_task("limited");
    limited.max_run_duration = minutes(10);
    auto job = make_job("service", {limited, make_task("free")}, restart_policy(3, seconds(1)));
    const Uuid id = w.push(job);
    w.advance(minutes(9));
    // A restart begins a run of its own, and an agent that was away counts on.
    w.exit(id, "limited", 1);
    w.advance(minutes(6));
    ASSERT_TRUE(w.runs(id, "limited"));
    w.crash();
    w.boot();
    w.connect();
    w.advance(minutes(3));
    EXPECT_TRUE(w.runs(id, "limited"));
    w.advance(minutes(2));
    EXPECT_FALSE(w.runs(id, "limited"));
    EXPECT_FALSE(w.runs(id, "free")) << "a task that failed ends the others";
    EXPECT_EQ(w.reported[id].client_status, AllocClientStatus::Failed);
    EXPECT_EQ(
        w.reported[id].client_description, "task \"limited\": max_run_duration of 10m0s exceeded"
    );
    EXPECT_THAT(w.events(id, "free"), ::testing::HasSubstr("Sibling Task Failed"));
}

TEST(Limits, ATaskWhoseTimeWasUpWhenThePowerWentDoesNotBeginAnew) {
    World w;
    w.connect();
    auto limited = make_task("limited");
    limited.max_run_duration = minutes(10);
    const Uuid id = w.push(make_job("service", {limited}, restart_policy(3, seconds(1))));
    w.takes_its_time = true;
    w.advance(minutes(10));
    ASSERT_TRUE(w.runs(id, "limited")) << "it is still ending";
    w.crash();
    w.running.clear();
    w.boot();
    w.connect();
    w.advance(minutes(1));
    EXPECT_EQ(w.started.size(), 1U);
    EXPECT_EQ(w.reported[id].client_status, AllocClientStatus::Failed);
    EXPECT_EQ(
        w.reported[id].client_description, "task \"limited\": max_run_duration of 10m0s exceeded"
    );
}

TEST(Limits, WithoutAServerItIsStoppedAfterTheTimeTheJobGives) {
    World w;
    w.connect();
    auto job = make_job("service", {make_task("main")}, restart_policy(0, seconds(1)));
    job->task_groups[0].disconnect.ensure().stop_on_client_after = minutes(1);
    const Uuid id = w.push(job);
    w.feed(SessionDown{"cut"});
    w.advance(seconds(50));
    EXPECT_TRUE(w.runs(id, "main"));
    w.advance(seconds(20));
    EXPECT_FALSE(w.runs(id, "main"));
}

TEST(Order, AnAllocationWaitsForTheOneItReplacesAndTakesItsDisk) {
    World w;
    w.connect();
    auto job = make_job("service", {make_task("main")}, restart_policy(0, seconds(1)));
    job->task_groups[0].ephemeral_disk.ensure().sticky = true;
    job->task_groups[0].shutdown_delay = seconds(5);
    const Uuid first = w.push(job);
    protocol::PushedAlloc next;
    Rng ids(1234);
    next.alloc.id = Uuid::random(ids);
    next.alloc.namespace_ = "default";
    next.alloc.name = "example.web[0]";
    next.alloc.job_id = "example";
    next.alloc.task_group = "web";
    next.alloc.previous_allocation = first;
    next.job = 1;
    const Uuid second = next.alloc.id;
    protocol::ServerToNode frame;
    frame.allocs.ensure().jobs.push_back(job);
    frame.allocs->changed.push_back(std::move(next));
    w.push_stop(first);
    w.feed(FromServer{frame});
    EXPECT_TRUE(w.runs(first, "main"));
    EXPECT_FALSE(w.runs(second, "main"));
    EXPECT_EQ(w.reported[second].client_status, AllocClientStatus::Pending);
    w.advance(seconds(6));
    EXPECT_FALSE(w.runs(first, "main"));
    EXPECT_TRUE(w.runs(second, "main"));
    const auto moved = std::ranges::find_if(w.files, [](const env::FileCall& call) {
        return std::holds_alternative<env::MoveAllocData>(call.work);
    });
    ASSERT_NE(moved, w.files.end());
    EXPECT_EQ(std::get<env::MoveAllocData>(moved->work).from, first);
}

TEST(Order, APoststartTaskThatIsNoSidecarMayFinish) {
    World w;
    w.connect();
    model::Task after = make_task("after");
    after.lifecycle.ensure().hook = "poststart";
    model::Task sidecar = make_task("proxy");
    sidecar.lifecycle.ensure().hook = "poststart";
    sidecar.lifecycle->sidecar = true;
    const Uuid id =
        w.push(make_job("batch", {make_task("main"), after, sidecar}, restart_policy(0, seconds(1)))
        );
    w.exit(id, "main", 0);
    EXPECT_TRUE(w.runs(id, "after"));
    EXPECT_TRUE(w.runs(id, "proxy"));
    w.exit(id, "after", 0);
    EXPECT_FALSE(w.runs(id, "proxy")) << "it has nobody left to serve";
    EXPECT_EQ(w.reported[id].client_status, AllocClientStatus::Complete);
}

TEST(Order, SidecarsEndAfterTheMainTasks) {
    World w;
    w.connect();
    model::Task sidecar = make_task("proxy");
    sidecar.lifecycle.ensure().hook = "prestart";
    sidecar.lifecycle->sidecar = true;
    model::Task main = make_task("main");
    main.shutdown_delay = seconds(3);
    const Uuid id = w.push(make_job("service", {main, sidecar}, restart_policy(0, seconds(1))));
    w.push_stop(id);
    EXPECT_TRUE(w.runs(id, "main"));
    EXPECT_TRUE(w.runs(id, "proxy"));
    w.advance(seconds(4));
    EXPECT_FALSE(w.runs(id, "main"));
    EXPECT_FALSE(w.runs(id, "proxy"));
}

TEST(Artifacts, AreFetchedOnceAndAFailureIsTriedAgain) {
    World w;
    w.connect();
    model::Task task = make_task("main");
    task.artifacts.emplace_back().getter_source = "https://example.com/${NOMAD_JOB_ID}.tgz";
    w.artifact_error = Error{ErrorCode::Unavailable, "bad response code: 404"};
    const Uuid id = w.push(make_job("service", {task}, restart_policy(3, seconds(2))));
    EXPECT_FALSE(w.runs(id, "main"));
    EXPECT_THAT(
        w.events(id, "main"),
        ::testing::HasSubstr("Downloading Artifacts, Failed Artifact Download, Restarting")
    );
    w.artifact_error.reset();
    w.advance(seconds(3));
    EXPECT_TRUE(w.runs(id, "main"));
    w.exit(id, "main", 1);
    w.advance(seconds(3));
    EXPECT_TRUE(w.runs(id, "main"));
    const auto fetches = std::ranges::count_if(w.files, [](const env::FileCall& call) {
        return std::holds_alternative<env::FetchArtifact>(call.work);
    });
    EXPECT_EQ(fetches, 2);
}

TEST(Orphans, OnlyWhatTheServersKnowIsKept) {
    World w;
    w.connect();
    const Uuid id = w.push(make_job("service", {make_task("main")}, restart_policy(0, seconds(1))));
    const std::string known = w.instance(id, "main").str();
    protocol::PushedAlloc again;
    again.alloc.id = id;
    protocol::ServerToNode frame;
    frame.allocs.ensure().full = true;
    frame.allocs->end = true;
    frame.allocs->changed.push_back(std::move(again));
    w.feed(FromServer{frame});
    ASSERT_TRUE(w.kept);
    EXPECT_TRUE(w.kept->contains(known));
    EXPECT_FALSE(w.kept->contains("somebody/else/1"));
}

TEST(Garbage, AFullDiskTakesTheOldestFinishedAllocations) {
    World w;
    w.connect();
    std::vector<Uuid> ids;
    for (int i = 0; i < 5; ++i) {
        ids.push_back(w.push(make_job("batch", {make_task("main")}, restart_policy(0, seconds(1))))
        );
        w.exit(ids.back(), "main", 0);
    }
    EXPECT_EQ(w.node->allocs().size(), 5U);
    w.advance(minutes(2));
    EXPECT_GE(w.disk_looks, 1);
    w.feed(DiskRoom{50, 10});
    EXPECT_EQ(w.node->allocs().size(), 5U);
    w.feed(DiskRoom{90, 10});
    EXPECT_EQ(w.node->allocs().size(), 3U);
    w.feed(DiskRoom{10, 71});
    EXPECT_EQ(w.node->allocs().size(), 1U);
    EXPECT_TRUE(w.node->alloc_status(ids[4]).has_value());
}

TEST(Volumes, AreMountedAndReadOnlyWhereAnybodySaysSo) {
    World w;
    w.connect();
    model::Task task = make_task("main");
    task.volume_mounts.push_back({.volume = "data", .destination = "/srv", .read_only = false});
    auto job = make_job("service", {task}, restart_policy(0, seconds(1)));
    job->task_groups[0].volumes["data"] = {.name = "data", .type = "host", .source = "absent"};
    const Uuid id = w.push(job);
    EXPECT_FALSE(w.runs(id, "main"));
    EXPECT_THAT(
        events_of(w, id, "main").at(2).setup_error,
        ::testing::HasSubstr("no host volume \"absent\"")
    );
}

}  // namespace
}  // namespace nl::client
