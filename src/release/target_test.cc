// Runs the scenarios in testdata/targets.txt and rollbacks.txt, which have these facts:
//
//   command EFFECT WORD...   terminal, named, file, environment, kind, namespace=NAME
//   project WORD...          compose, new, namespace=NAME, shell=NAME, env=NAME, last=NAME,
//                            added=NAME
//   cluster WORD...          compose, elsewhere=LIST, preview=JOB, copies=LIST, had
//
//   version NUMBER WORD...   release=N, values=N, failed

#include "release/target.h"

#include "release/environments.h"
#include "release/rollback.h"
#include "release/testing/scenario.h"

#include <fmt/format.h>

namespace nl::release {
namespace {

struct TargetScenario {
    TargetFacts facts{.job = "shop"};
    std::string said;

    void add(const ScenarioLine& line) {
        if (line.keyword == "command") {
            const Map<Effect> effects{
                {"ps", Effect::Reads},
                {"exec", Effect::RunsCommand},
                {"down", Effect::Changes},
                {"delete", Effect::DeletesData},
                {"deploy", Effect::Deploys}
            };
            facts.effect = effects.at(line.name);
            facts.has_terminal = line.has("terminal");
            facts.is_named = line.has("named");
            facts.is_file_given = line.has("file");
            facts.is_environment_given = line.has("environment");
            facts.is_kind_given = line.has("kind");
            facts.given_namespace = line.text("namespace");
        } else if (line.keyword == "project") {
            facts.is_compose = line.has("compose");
            facts.is_new_file = line.has("new");
            facts.file_namespace = line.text("namespace");
            facts.shell_project = line.text("shell");
            facts.env_file_project = line.text("env");
            facts.added_file_project = line.text("added");
            if (line.has("last")) {
                facts.deployed_env_file_project = line.text("last");
            }
        } else {
            facts.is_deployed_as_compose = line.has("compose");
            facts.other_namespaces = line.list("elsewhere");
            facts.branch_preview = line.text("preview");
            facts.copies = line.list("copies");
            facts.had_copies = line.has("had");
        }
    }

    std::string run() {
        const Target target = choose_target(facts);
        said = target.doubt;
        std::string out = target.doubt.empty() ? target.job + "@" + target.namespace_ : "doubt";
        for (const Meaning& meaning : target.meanings) {
            out += fmt::format(" [{}{}]", meaning.job, meaning.flags);
        }
        return out;
    }
};

TEST(Target, Scenarios) {
    run_scenarios<TargetScenario>("targets.txt");
}

struct RollbackScenario {
    std::vector<VersionFacts> versions;
    std::string said;

    void add(const ScenarioLine& line) {
        const std::size_t definition = std::stoul(line.text("release"));
        const std::size_t values = line.has("values") ? std::stoul(line.text("values")) : 0;
        versions.insert(
            versions.begin(),
            {std::stoi(line.name), !line.has("failed"), definition * 100 + values, definition}
        );
    }

    std::string run() const {
        const RollbackPlan plan = plan_rollback(versions);
        const auto text = [](std::optional<std::int64_t> one) {
            return one ? std::to_string(*one) : "-";
        };
        return fmt::format(
            "to {} undoes {} further {}",
            text(plan.target),
            text(plan.returned_to),
            text(plan.further_back)
        );
    }
};

TEST(Rollback, Scenarios) {
    run_scenarios<RollbackScenario>("rollbacks.txt");
}

TEST(Environments, OnlyAnEnvironmentsOwnJobSplits) {
    EXPECT_EQ(split_environment_job(environment_job("my_app", "qa-2")).project, "my_app");
    for (const char* job : {"shop", "shop-staging", "shop--staging-postgres", "--x", "shop--"}) {
        EXPECT_EQ(split_environment_job(job).environment, "") << job;
    }
    EXPECT_EQ(read_environment_name("production"), "");
    for (const char* name : {"", "Staging", "a--b", "qa-redis", "../x"}) {
        EXPECT_FALSE(read_environment_name(name)) << name;
    }
}

TEST(Environments, BuildArgumentsAreComparedWithoutTheirValues) {
    const std::string one =
        describe_build_arguments({"--build-arg", "URL=staging", "--build-arg=SAME=1", "--pull"});
    const std::string other =
        describe_build_arguments({"--build-arg=SAME=1", "--build-arg=URL=live"});
    EXPECT_FALSE(one.contains("staging"));
    EXPECT_EQ(differing_build_arguments(one, other), std::vector<std::string>{"URL"});
}

}  // namespace
}  // namespace nl::release
