// Runs the scenarios in testdata/plans.txt, which have these facts:
//
//   project WORD...              changed, separate, resolver, unused, data=NODE
//   service NAME WORD...         once, changed, files, port, node=NODE, with=SERVICE, crowded,
//                                and for the registered job marked, stopped-first
//   volume PATH WORD...          new, undeclared, image, files, empty, replicas
//   value NAME WORD...           imported=VALUE, set=VALUE, local=VALUE, default

#include "release/plan.h"
#include "release/testing/scenario.h"
#include "release/values.h"

#include <fmt/format.h>

namespace nl::release {
namespace {

struct Scenario {
    Facts facts{.job = "shop", .mark = "new"};
    RoomFacts room;
    LocalValues imported;
    StringMap set;
    LocalValues local;
    std::string said;

    void add_service(const std::string& name, StringMap words) {
        facts.services.push_back(
            {.task = name,
             .group = name,
             .runs_to_completion = words.contains("once"),
             .is_changed = words.contains("changed"),
             .has_changed_files = words.contains("files"),
             .restarts_with = {words["with"]},
             .has_fixed_port = words.contains("port"),
             .node = words["node"]}
        );
        if (words.contains("crowded")) {
            (words.contains("once") ? room.crowded_steps : room.crowded_services).insert(name);
        }
        if (words.contains("marked")) {
            facts.registered.marks[name] = "old";
        }
        if (words.contains("stopped-first")) {
            facts.registered.stops_first.insert(name);
        }
    }

    void add_volume(const std::string& path, const StringMap& words) {
        using State = AnonymousVolumeFacts::State;
        AnonymousVolumeFacts volume{"shop_data", "db", path, State::Kept, words.contains("image")};
        if (words.contains("new")) {
            volume.state = State::New;
        } else if (words.contains("undeclared")) {
            volume.state = State::NoLongerDeclared;
        }
        if (words.contains("files") || words.contains("empty")) {
            volume.has_files = words.contains("files");
        }
        volume.has_replicas = words.contains("replicas");
        facts.volumes.push_back(volume);
    }

    void add(const ScenarioLine& line) {
        const std::string& name = line.name;
        StringMap words = line.words;
        if (line.keyword == "project") {
            facts.is_changed = words.contains("changed");
            facts.has_separate_groups = words.contains("separate");
            facts.resolver_source = words.contains("resolver") ? "nginx.conf" : "";
            facts.is_resolver_source_used = !words.contains("unused");
            facts.data_node = words["data"];
        } else if (line.keyword == "service") {
            add_service(name, words);
        } else if (line.keyword == "volume") {
            add_volume(name, words);
        } else {
            ASSERT_EQ(line.keyword, "value");
            imported.items[name] = words.at("imported");
            set[name] = words.at(words.contains("set") ? "set" : "imported");
            local.items[name] = words.at("local");
            if (words.contains("default")) {
                local.defaulted.insert(name);
            }
        }
    }

    std::string run() {
        StringMap stored = set;
        stored.merge(plan_values(facts.job, {}, imported, true).value().after);
        const auto values = plan_values(facts.job, stored, local, false);
        auto plan = plan_release(facts);
        if (!values || !plan) {
            said = (values ? plan.error() : values.error()).message;
            return "refused";
        }
        if (plan->is_new_version) {
            fit_release(room, *plan);
        }
        said = fmt::format("{}", fmt::join(plan->notes, "\n"));
        std::string out = plan->is_new_version ? "new version" : "same version";
        for (const auto& item : local.items) {
            out += fmt::format("; {}={}", item.first, values->after.at(item.first));
        }
        for (const auto& [task, mark] : plan->adjustments.marks) {
            out += fmt::format("; {} {}", task, mark == "new" ? "starts again" : "keeps its mark");
        }
        for (const auto& [group, node] : plan->adjustments.preferred_nodes) {
            out += fmt::format("; {} prefers {}", group, node);
        }
        for (const std::string& group : plan->adjustments.stops_first) {
            out += fmt::format("; {} stops first", group);
        }
        for (const std::string& group : plan->adjustments.unreserved) {
            out += fmt::format("; {} reserves nothing", group);
        }
        return out;
    }
};

TEST(Release, Scenarios) {
    run_scenarios<Scenario>("plans.txt");
}

}  // namespace
}  // namespace nl::release
