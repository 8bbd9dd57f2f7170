#include "server/verdicts/verdicts.h"

#include "server/verdicts/evidence.h"
#include "state/testing/world.h"

#include <gtest/gtest.h>

#include <set>

namespace nl::server::verdicts {
namespace {

// ---- the table

template <class State>
std::vector<State> up_to(State last) {
    std::vector<State> out;
    for (unsigned i = 0; i <= static_cast<unsigned>(last); ++i) {
        out.push_back(static_cast<State>(i));
    }
    return out;
}

/// Returns the cross product of `all` with the values of one more state.
template <class State>
std::vector<JobStates> times(
    const std::vector<JobStates>& all, State JobStates::* state, State last
) {
    std::vector<JobStates> out;
    for (const State value : up_to(last)) {
        for (JobStates one : all) {
            one.*state = value;
            out.push_back(one);
        }
    }
    return out;
}

std::vector<JobStates> all_job_states() {
    std::vector<JobStates> all = times({JobStates{}}, &JobStates::kind, Kind::Parameterized);
    all = times(all, &JobStates::life, Life::Stopped);
    all = times(all, &JobStates::tasks, Tasks::Failing);
    all = times(all, &JobStates::checks, Checks::AllFail);
    all = times(all, &JobStates::room, Room::Lacking);
    all = times(all, &JobStates::sites, Sites::Closed);
    all = times(all, &JobStates::release, Release::BadFiles);
    return times(all, &JobStates::run, Run::Stopped);
}

std::set<const StatusRule*> rulings_of_all_states() {
    std::set<const StatusRule*> out;
    for (const JobStates& states : all_job_states()) {
        out.insert(matching_rule(states));
    }
    for (const Contact contact : up_to(Contact::Disconnected)) {
        for (const Intake intake : up_to(Intake::Ineligible)) {
            for (const Drivers drivers : up_to(Drivers::Broken)) {
                out.insert(matching_rule(NodeStates{contact, intake, drivers}));
            }
        }
    }
    for (const Checks checks : up_to(Checks::AllFail)) {
        out.insert(matching_rule(checks));
    }
    return out;
}

TEST(VerdictTable, EveryCombinationOfStatesHasAVerdictAndEveryRowIsOne) {
    EXPECT_EQ(all_job_states().size(), 380'160U);
    const std::set<const StatusRule*> used = rulings_of_all_states();
    ASSERT_FALSE(used.contains(nullptr));
    EXPECT_EQ(used.size(), status_rule_count());
}

TEST(VerdictTable, EveryProblemHasReasonAndHelpAndEveryWordIsUsed) {
    const Evidence evidence{
        .what = "{what}\nsaid", .share = "all", .hint = {"", "Fix {task}.", ""}, .task = "a'b"
    };
    std::set<std::string> message;
    for (const StatusRule* status_rule : rulings_of_all_states()) {
        ASSERT_NE(status_rule, nullptr);
        const model::Verdict verdict = verdict_of(*status_rule, evidence, {"shop", "web"});
        message.insert(verdict.word);
        EXPECT_EQ(verdict.problem, !verdict.help.empty()) << verdict.cause;
        EXPECT_TRUE(!verdict.problem || !verdict.reason.empty()) << verdict.cause;
        EXPECT_TRUE(verdict.problem || verdict.tone != "bad") << verdict.cause;
        EXPECT_EQ(verdict.reason.contains("{what} said"), status_rule->reason.contains("{what}"))
            << "text stays text, in one line";
        EXPECT_EQ(verdict.help.contains("Fix 'a'\\''b'."), status_rule->help.contains("{hint}"));
    }
    EXPECT_EQ(message.size(), std::size_t{kWordCount});
}

TEST(VerdictTable, NoHarmGoesUntold) {
    for (const JobStates& s : all_job_states()) {
        const bool works =
            s.life == Life::Live && (s.kind == Kind::Service || s.kind == Kind::Batch);
        const bool is_harmed = s.tasks >= Tasks::DataReplaced || s.checks >= Checks::CanaryFails ||
                               s.room == Room::Lacking || s.release >= Release::AwaitsPromotion ||
                               s.run == Run::Failed;
        const StatusRule* status_rule = matching_rule(s);
        ASSERT_NE(status_rule, nullptr);
        ASSERT_TRUE(!works || is_harmed == !status_rule->help.empty())
            << name_of(status_rule->cause);
        const Word stopped = s.sites == Sites::Closed ? Word::Maintenance : Word::Stopped;
        ASSERT_TRUE(s.life != Life::Stopped || status_rule->word == stopped)
            << name_of(status_rule->cause);
    }
}

TEST(VerdictOfRuns, AFailedRunWhoseAllocationsAreCollectedIsStillTold) {
    state::testing::World world;
    world.add_node(1);
    model::Job parent = state::testing::job("nightly", 1, "batch");
    model::Job run = parent;
    parent.periodic = model::PeriodicConfig{.enabled = true};
    world.apply(state::commands::JobRegister{.job = std::make_shared<const model::Job>(parent)});
    run.id = "nightly/periodic-1";
    run.parent_id = parent.id;
    world.add_job(run);
    const Uuid alloc = world.place(run.id, 1, 1).front();
    world.report(alloc, model::AllocClientStatus::Failed, true);
    const Uuid eval = state::testing::eval(world.evals, run.id).id;
    world.apply(state::commands::EvalDelete{.evals = {eval}, .allocs = {alloc}});

    const state::Snapshot state = world.store.snapshot();
    const model::Verdict verdict = job_verdict(state, *state.job("default", parent.id), world.time);
    EXPECT_EQ(
        verdict.reason,
        "its last run failed: its allocations failed and have been garbage-collected"
    );
    EXPECT_TRUE(verdict.help.contains("retain")) << verdict.help;
}

TEST(VerdictOfRuns, AJobThatIsStoredAsItsOwnParentIsNoRunOfItself) {
    state::testing::World world;
    model::Job job = state::testing::job("nightly", 1, "batch");
    job.periodic = model::PeriodicConfig{.enabled = true};
    job.parent_id = job.id;
    world.apply(state::commands::JobRegister{.job = std::make_shared<const model::Job>(job)});
    const state::Snapshot state = world.store.snapshot();
    EXPECT_FALSE(job_verdict(state, *state.job("default", job.id), world.time).problem);
}

// ---- debouncing

class OneAllocation : public ::testing::Test {
protected:
    OneAllocation() {
        world_.add_node(1);
        world_.add_job(state::testing::job("web"));
        alloc_ = world_.place("web", 1, 1).front();
        task_.state = "running";
        task_.started_at = world_.time;
        report();
    }

    void report() {
        model::AllocStatus status;
        status.alloc_id = alloc_;
        status.client_status = task_.state == "running" ? model::AllocClientStatus::Running
                                                        : model::AllocClientStatus::Pending;
        status.task_states["server"] = task_;
        world_.apply(state::commands::AllocClientUpdate{{status}, {}});
    }
    void crash_after(Duration lasted) {
        world_.time = world_.time + lasted;
        model::TaskTrouble& trouble = task_.trouble.ensure();
        trouble.since = trouble.failures++ == 0 ? world_.time : trouble.since;
        trouble.at = world_.time;
        trouble.lasted = lasted;
        trouble.last_error = "panic: no";
        task_.events.push_back({.type = "Terminated", .time = world_.time.unix_ns, .exit_code = 2});
        task_.state = "pending";
        report();
    }
    void start() {
        task_.state = "running";
        task_.started_at = world_.time;
        task_.events.push_back({.type = "Started", .time = world_.time.unix_ns});
        report();
    }
    model::Verdict verdict_in(Duration later) {
        const state::Snapshot state = world_.store.snapshot();
        return job_verdict(state, *state.job("default", "web"), world_.time + later);
    }

    state::testing::World world_;
    Uuid alloc_;
    model::TaskState task_;
};

TEST_F(OneAllocation, ACrashCountsUntilTheTaskHasRunForAWhile) {
    EXPECT_EQ(verdict_in({}).word, "healthy");
    crash_after(seconds(5));
    const model::Verdict crashed = verdict_in(hours(1));
    EXPECT_EQ(crashed.word, "failing");
    EXPECT_EQ(crashed.reason, "its allocation failed: exit code 2");
    EXPECT_EQ(crashed.last_error, "panic: no");
    start();
    const model::Verdict again = verdict_in(seconds(30));
    EXPECT_EQ(
        std::tie(again.word, again.reason, again.since),
        std::tie(crashed.word, crashed.reason, crashed.since)
    );
    EXPECT_EQ(again.until, (task_.started_at + model::kCalmTime).unix_ns);
    EXPECT_EQ(verdict_in(model::kCalmTime).word, "healthy");
}

TEST_F(OneAllocation, OneThatCrashesEveryFewMinutesStaysFailing) {
    for (int i = 0; i < 2; ++i) {
        crash_after(minutes(3));
        start();
    }
    EXPECT_EQ(verdict_in(minutes(5)).word, "failing");
    EXPECT_EQ(verdict_in(minutes(6)).word, "healthy");
}

TEST_F(OneAllocation, ALaterRestartOnRequestBringsNoOldFailureBack) {
    crash_after(seconds(5));
    start();
    world_.time = world_.time + hours(5);
    task_.state = "pending";
    report();
    EXPECT_FALSE(verdict_in({}).problem);
    start();
    EXPECT_EQ(verdict_in({}).word, "healthy");
}

TEST_F(OneAllocation, ACheckHasToPassForAWhile) {
    task_.trouble.ensure().checks.push_back(
        {.service = "api",
         .check = "alive",
         .output = "HTTP 404",
         .since = world_.time,
         .ended = world_.time}
    );
    report();
    EXPECT_EQ(verdict_in(seconds(30)).reason, "check \"alive\" of service \"api\" fails: HTTP 404");
    EXPECT_EQ(verdict_in(model::kCalmTime).word, "healthy");
}

TEST_F(OneAllocation, OlderNodesKeepNoRecordAndTheirCrashesAreToldAllTheSame) {
    task_.state = "pending";
    task_.restarts = 1;
    task_.events = {
        {.type = "Terminated", .exit_code = 7}, {.type = "Restarting", .start_delay = 5}
    };
    report();
    EXPECT_EQ(verdict_in({}).reason, "its allocation failed: exit code 7");
}

TEST_F(OneAllocation, WhatATemplateWaitsForIsToldInPlainWords) {
    struct Case {
        std::string missing;
        std::string reason;
        std::string help;
    };
    const std::vector<Case> cases{
        {"nomad.var.block(shop/db@default.global)",
         "the variable \"shop/db\" does not exist",
         "\"nomad-lite var put shop/db KEY=VALUE\""},
        {"nomad.var.block(db@prod.eu)",
         "the variable \"db\" in namespace \"prod\" does not exist",
         "var put -namespace=prod db KEY"},
        {"nomad.var.block(db@default.global): Permission denied. No, never",
         "the variable \"db\" cannot be read: Permission denied. No, never",
         "nomad/jobs/web"},
        {"nomad.var.get(db@default.global)",
         "the variable \"db\" is not known yet",
         "can reach the servers"},
        {"nomad.var.list(shop/@default.global)",
         "the list of variables below \"shop/\" is empty",
         "var put shop/NAME"},
        {"kv.block(a {b}, c)", "the key \"a {b}, c\" does not exist", "consul/kv/'a {b}, c' value="
        },
        {"kv.list(app), nomad.service(db), nomad.services, and 2 more",
         "the list of keys below \"app\" is empty; the service \"db\" is not known yet; the list "
         "of services is not known yet; and 2 more",
         "consul/kv/app/NAME"},
        {"health.service(db@far): no such place",
         "the service \"db@far\" cannot be read: no such place",
         "Correct the query in the template"},
        {"catalog.nodes()", "the list of nodes is not known yet", "can reach the servers"},
        {"vault.read(kv/db): no secret exists at this path",
         "the secret \"kv/db\" in Vault cannot be read: no secret exists at this path",
         "Create it in Vault"},
        {"vault.pki(pki/issue/web)",
         "the certificate from \"pki/issue/web\" in Vault is not known yet",
         "reach Vault"},
        {"file(local/a)", "the file \"local/a\" has not been read yet", "Create a readable file"},
    };
    task_.state = "pending";
    for (const Case& one : cases) {
        task_.events = {
            {.type = "Received"},
            {.type = "Task Setup"},
            {.type = "Template", .message = "Missing: " + one.missing}
        };
        report();
        const model::Verdict verdict = verdict_in({});
        EXPECT_EQ(verdict.reason, "a template is waiting: " + one.reason);
        EXPECT_TRUE(verdict.help.contains(one.help)) << verdict.help;
    }
}

}  // namespace
}  // namespace nl::server::verdicts
