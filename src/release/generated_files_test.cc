// Runs the scenarios in testdata/generation.txt. Each has one of these lines:
//
//   file WORD...      compose, image, was=KIND, now=KIND (absent if detection fails), lacks=INPUT,
//                     and the flags -name, -port, -command, -no-build and -image
//   layout WORD...    -spread, network, file=GROUPS, job=GROUPS (one or separate), resolver,
//                     job-resolver
//   inputs WORD...    failed, env-files, unset=LIST, absent=LIST, and for a file of an earlier
//                     release unrecorded, elsewhere, no-dotenv, supplied=LIST

#include "release/generated_files.h"

#include "base/failure.h"
#include "release/testing/scenario.h"

namespace nl::release {
namespace {

struct GenerationScenario {
    ScenarioLine line{"none"};
    std::string said;

    void add(const ScenarioLine& next) { line = next; }

    std::string run() {
        return line.keyword == "file"     ? regenerate()
               : line.keyword == "layout" ? lay_out()
                                          : check();
    }

    std::string regenerate() {
        const detect::DeployOptions recorded{
            .name = "shop",
            .compose = line.has("compose"),
            .has_image = line.has("image"),
            .known_kind = line.text("was")
        };
        RegenerationFacts facts{
            "shop.nomad.hcl", recorded, recorded, line.has("-no-build"), line.has("-image")
        };
        facts.wanted.name += line.text("-name");
        facts.wanted.command = line.text("-command");
        facts.wanted.port = line.has("-port") ? std::optional(81) : std::nullopt;
        if (!needs_detection(facts)) {
            return "used as it is";
        }
        DetectionFacts detection{line.text("now"), line.text("lacks")};
        if (!line.has("now")) {
            detection.kind = failure("nothing is there");
        }
        const auto plan = plan_regeneration(facts, detection);
        said = plan ? plan->note + plan->warning : plan.error().message;
        return !plan ? "refused" : plan->is_regenerated ? "regenerated" : "kept";
    }

    std::string lay_out() {
        const auto separates = [&](const char* key) {
            return line.has(key) ? std::optional(line.text(key) == "separate") : std::nullopt;
        };
        const Layout layout = plan_layout(
            {.is_spread_given = line.has("-spread"),
             .has_private_network = line.has("network"),
             .file_separates = separates("file"),
             .job_separates = separates("job"),
             .project_names_resolver = line.has("resolver"),
             .job_names_resolver = line.has("job-resolver")}
        );
        said = layout.note;
        return std::string(layout.separates_services ? "separate groups" : "one group") +
               (layout.lacks_docker_resolver ? " without the resolver" : "");
    }

    std::string check() const {
        const auto names = [&](const char* key) {
            const std::vector<std::string> list = line.list(key);
            return std::set<std::string>(list.begin(), list.end());
        };
        InputFacts facts{
            line.has("failed"), line.has("env-files"), names("unset"), line.list("absent")
        };
        if (line.has("unrecorded")) {
            facts.unrecorded = {line.has("elsewhere"), line.has("no-dotenv"), names("supplied")};
        }
        const std::string input = missing_input(facts);
        return input.empty() ? "complete" : "lacks " + input;
    }
};

TEST(ReleaseGeneration, Scenarios) {
    run_scenarios<GenerationScenario>("generation.txt");
}

}  // namespace
}  // namespace nl::release
