// Runs the scenarios in testdata/losses.txt, overrides.txt and gpus.txt, which have these facts:
//
//   was|is SERVICE WORD...   count=N, values=LIST, gpu, volume=NAME, at=PATH, anonymous; the
//   volumes
//                            "empty" and "silent" have no files, and no node that answers
//
//   stored WORD...           imported=LIST, changed=LIST (by var set), unrecorded, declared=LIST
//   service WORD...          env-file, variables=LIST, literals=LIST
//   was|is WORD...           reads=LIST, empty=LIST, overrides=LIST, added
//
//   gpus COUNT
//   reserves|prefers SERVICE WORD...     holds, once

#include "release/losses.h"

#include "compose/env_secrets.h"
#include "release/gpus.h"
#include "release/testing/scenario.h"
#include "release/values.h"

#include <fmt/ranges.h>

namespace nl::release {
namespace {

std::set<std::string> name_set(const ScenarioLine& line, const char* key) {
    const std::vector<std::string> list = line.list(key);
    return {list.begin(), list.end()};
}

struct LossScenario {
    LossFacts facts{.is_compose = true};
    std::string said;

    void add(const ScenarioLine& line) {
        ServiceInventory& one = (line.keyword == "was" ? facts.running : facts.next)[line.name];
        one.count = line.has("count") ? std::stoi(line.text("count")) : 1;
        one.values = name_set(line, "values");
        one.has_gpu = line.has("gpu");
        if (line.has("volume")) {
            one.data.push_back({line.text("volume"), line.text("at"), true, line.has("anonymous")});
        }
    }

    std::string run() {
        facts.has_files = [](const MountedData& data) {
            return data.source == "silent" ? std::nullopt : std::optional(data.source != "empty");
        };
        const std::vector<std::string> losses = name_losses(facts);
        said = fmt::format("{}", fmt::join(losses, " "));
        return fmt::format("{} named", losses.size());
    }
};

struct OverrideScenario {
    OverrideFacts facts;
    StringMap stored;
    std::set<std::string> declared;
    std::string said;

    void store(const ScenarioLine& line) {
        LocalValues imported;
        for (const std::string& name : line.list("imported")) {
            imported.items[name] = "old";
        }
        stored = plan_values("shop", {}, imported, true).value().after;
        for (const std::string& name : line.list("changed")) {
            stored[name] = "new";
        }
        if (line.has("unrecorded")) {
            stored.erase(compose::kImportedItems);
        }
        declared = name_set(line, "declared");
    }

    void add(const ScenarioLine& line) {
        if (line.keyword == "stored") {
            store(line);
        } else if (line.keyword == "service") {
            facts.service = {
                line.has("env-file"), name_set(line, "variables"), name_set(line, "literals")
            };
        } else {
            EnvironmentUse& use = line.keyword == "was" ? facts.running : facts.next;
            use.gets_added_items = line.has("added");
            for (const std::string& name : line.list("reads")) {
                use.templated[name] = name;
            }
            for (const std::string& name : line.list("overrides")) {
                use.overrides[name] = name;
            }
            for (const std::string& name : line.list("empty")) {
                use.literals[name] = "";
            }
        }
    }

    std::string run() const {
        std::string out;
        for (const auto& entry : plan_overrides(facts, stored, declared)) {
            out += " " + entry.first;
        }
        return out.empty() ? "adds nothing" : "adds" + out;
    }
};

struct GpuScenario {
    GpuFacts facts;
    std::size_t count{};
    std::string said;

    void add(const ScenarioLine& line) {
        if (line.keyword == "gpus") {
            count = std::stoul(line.name);
        } else if (line.keyword == "reserves") {
            facts.reserving.insert(line.name);
        } else {
            facts.candidates.push_back({line.name, line.has("holds"), line.has("once")});
        }
    }

    std::string run() {
        facts.fits = [this](const std::set<std::string>& more) -> Result<bool> {
            return facts.reserving.size() + more.size() <= count;
        };
        const GpuPlan plan = plan_gpus(facts).value();
        said = fmt::format("{}", fmt::join(plan.warnings, " "));
        return plan.granted.empty() ? "none" : fmt::format("{}", fmt::join(plan.granted, " "));
    }
};

TEST(Release, Losses) {
    run_scenarios<LossScenario>("losses.txt");
}

TEST(Release, Overrides) {
    run_scenarios<OverrideScenario>("overrides.txt");
}

TEST(Release, Gpus) {
    run_scenarios<GpuScenario>("gpus.txt");
}

TEST(Values, AnItemFollowsTheValueFromWhichItWasBuilt) {
    LocalValues local{
        .items =
            {{"PASSWORD", "leaked"},
             {"URL", "db:leaked"},
             {"USER", "leaked"},
             {"TWICE", "leaked:leaked"}}
    };
    local.sources["URL"] = local.sources["TWICE"] = {{"PASSWORD", "leaked"}};
    const StringMap stored = plan_values("shop", {}, local, true).value().after;
    EXPECT_EQ(rebuilt_items(stored, {{"PASSWORD", "rotated"}}), (StringMap{{"URL", "db:rotated"}}));
    EXPECT_EQ(rebuilt_items(stored, {{"PASSWORD", "rotated"}, {"URL", "own"}}), StringMap());
}

TEST(Values, AnItemIsNamedWhileItHasTheOldValueOfItsSource) {
    LocalValues local{.items = {{"PASSWORD", "leaked"}, {"URL", "db:leaked"}, {"USER", "leaked"}}};
    local.sources["URL"] = {{"PASSWORD", "leaked"}, {"HOST", "db"}};
    StringMap stored = plan_values("shop", {}, local, true).value().after;
    const auto warnings = [&] {
        return fmt::format("{}", fmt::join(outdated_item_warnings("shop", stored), "\n"));
    };
    EXPECT_EQ(warnings(), "");
    stored["PASSWORD"] = "rotated";
    EXPECT_TRUE(warnings().ends_with("var set nomad/jobs/shop URL=VALUE")) << warnings();
    EXPECT_FALSE(warnings().contains("leaked") || warnings().contains("rotated"));
    stored = plan_values("shop", stored, local, false).value().after;
    EXPECT_EQ(stored["URL"], "db:leaked");
    EXPECT_TRUE(warnings().starts_with("URL was built from PASSWORD"));

    local.items["PASSWORD"] = local.sources["URL"]["PASSWORD"] = "rotated";
    local.items["URL"] = "db:rotated";
    stored = plan_values("shop", stored, local, false).value().after;
    EXPECT_EQ(warnings(), "");
    // No service gets HOST itself, so it is not an item yet.
    stored["HOST"] = "other";
    EXPECT_TRUE(warnings().starts_with("URL was built from HOST"));
    stored["URL"] = "other:rotated";
    EXPECT_EQ(warnings(), "");
}

}  // namespace
}  // namespace nl::release
