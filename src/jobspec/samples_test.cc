// The recorded answers of the reference, where they are at hand: NL_WIRE_SAMPLES names their
// folder, or they stand beside the checkout.

#include "base/testing/source_dir.h"
#include "expr/zone.h"
#include "jobspec/canonicalize.h"
#include "jobspec/jobspec.h"
#include "jobspec/validate/validate.h"
#include "wire/json.h"
#include "wire/value_json.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <regex>
#include <set>
#include <sstream>

namespace nl::jobspec {
namespace {

std::filesystem::path samples() {
    return std::filesystem::path(source_dir()) / "tests" / "recorded" / "jobspec";
}

std::string slurp(const std::filesystem::path& path) {
    std::ifstream in(path, std::ios::binary);
    std::stringstream out;
    out << in.rdbuf();
    return out.str();
}

bool empty(const Value& v) {
    if (v.is_null()) {
        return true;
    }
    if (const auto* b = v.as_bool()) {
        return !*b;
    }
    if (const auto* i = v.as_int()) {
        return *i == 0;
    }
    if (const auto* d = v.as_double()) {
        return *d == 0;
    }
    if (const auto* s = v.as_string()) {
        return s->empty();
    }
    return v.as_list() != nullptr ? v.as_list()->empty() : v.as_map()->empty();
}

/// The first path at which the two disagree; null agrees with every empty value.
std::string difference(const Value& want, const Value& got, const std::string& path) {
    const auto differ = [&] {
        return path + ": " + wire::write_json(want) + " -> " + wire::write_json(got);
    };
    if (want.is_null()) {
        return empty(got) ? "" : differ();
    }
    if (const auto* map = want.as_map(); map != nullptr && got.as_map() != nullptr) {
        auto keys = *map;
        for (const auto& [key, unused] : *got.as_map()) {
            keys.emplace(key, Value{});
        }
        for (const auto& [key, unused] : keys) {
            const auto w = map->find(key);
            const auto g = got.as_map()->find(key);
            const std::string d = difference(
                w == map->end() ? Value{} : w->second,
                g == got.as_map()->end() ? Value{} : g->second,
                path + "." + key
            );
            if (!d.empty()) {
                return d;
            }
        }
        return "";
    }
    if (const auto* list = want.as_list(); list != nullptr && got.as_list() != nullptr) {
        if (list->size() != got.as_list()->size()) {
            return differ();
        }
        for (std::size_t i = 0; i < list->size(); ++i) {
            const std::string d =
                difference((*list)[i], (*got.as_list())[i], path + "[" + std::to_string(i) + "]");
            if (!d.empty()) {
                return d;
            }
        }
        return "";
    }
    const auto number = [](const Value& v) -> std::optional<double> {
        if (v.as_int() != nullptr) {
            return static_cast<double>(*v.as_int());
        }
        return v.as_double() != nullptr ? std::optional(*v.as_double()) : std::nullopt;
    };
    if (number(want) && number(got)) {
        return *number(want) == *number(got) ? "" : differ();
    }
    return want == got ? "" : differ();
}

const Value& at(const Value& map, const char* key) {
    static const Value kNull;
    const auto found = map.as_map()->find(key);
    return found == map.as_map()->end() ? kNull : found->second;
}

std::string place(const std::string& text) {
    static const std::regex kPlace("input\\.hcl:(\\d+,\\d+)");
    std::smatch found;
    return std::regex_search(text, found, kPlace) ? found[1].str() : "";
}

/// Knows every name: which zones there are is the system's business.
class EveryZone : public expr::ZoneSource {
public:
    std::shared_ptr<const expr::Zone> find(std::string_view name) const override {
        return std::make_shared<const expr::Zone>(expr::Zone{.name = std::string(name)});
    }
};

TEST(Samples, AgreeWithTheReference) {
    std::size_t seen = 0;
    for (const auto& entry : std::filesystem::directory_iterator(samples())) {
        if (entry.path().extension() != ".hcl") {
            continue;
        }
        ++seen;
        const std::string name = entry.path().stem().string();
        auto path = entry.path();
        const auto recorded = wire::parse_json(slurp(path.replace_extension(".json")));
        ASSERT_TRUE(recorded) << name;
        ParseInput input;
        input.source = slurp(entry.path());
        input.variables_content = slurp(path.replace_extension(".vars"));
        const auto parsed = parse(input);
        if (*at(*recorded, "parse_status").as_int() >= 300) {
            ASSERT_FALSE(parsed) << name;
            // The reference words some refusals in several ways.
            std::vector<std::string> places{place(*at(*recorded, "error").as_string())};
            if (const Value::List* also = at(*recorded, "error_also").as_list()) {
                for (const Value& text : *also) {
                    places.push_back(place(*text.as_string()));
                }
            }
            EXPECT_NE(std::ranges::find(places, place(parsed.error().message)), places.end())
                << name << ": " << parsed.error().message;
            continue;
        }
        ASSERT_TRUE(parsed) << name << ": " << parsed.error().message;
        // docs/reference/differences.md: secrets are not doubled, reserved ports are kept, dynamic blocks
        // work in a task's configuration.
        static const std::set<std::string> kDifferent{
            "group-secret-and-task-secret", "group-network-modes", "dynamic-in-config"
        };
        if (!kDifferent.contains(name)) {
            ParseOutput output = *parsed;
            const Value written = to_json_value(output, JobForm::AsWritten);
            EXPECT_EQ(difference(at(*recorded, "parse"), written, ""), "") << name;
            canonicalize(output.job);
            const Value filled = to_json_value(output, JobForm::Canonical);
            EXPECT_EQ(difference(at(*recorded, "canonical"), filled, ""), "") << name;
        }

        // The answer to the reference's own reading of the file.
        const auto theirs = wire::from_value<model::JobSpec>(at(*recorded, "parse"));
        ASSERT_TRUE(theirs) << name << ": " << theirs.error().message;
        const EveryZone zones;
        const Findings found = validate(to_job(*theirs), {.zones = &zones});
        const Value& answer = at(*recorded, "validate");
        // Jobs of many regions need no licence here, and templates have one change_mode more.
        const std::string theirs_text =
            name == "job-multiregion" ? "" : *at(answer, "Error").as_string();
        std::string ours = errors_text(found.errors);
        if (const std::size_t more = ours.find(", rollout"); more != std::string::npos) {
            ours.erase(more, std::string_view(", rollout").size());
        }
        EXPECT_EQ(ours, theirs_text) << name;
        EXPECT_EQ(warnings_text(found.warnings), *at(answer, "Warnings").as_string()) << name;
    }
    EXPECT_GT(seen, 20U);
}

}  // namespace
}  // namespace nl::jobspec
