#include "model/node_problems.h"

#include "base/strings.h"

namespace nl::model {
namespace {

constexpr std::string_view kProblemPrefix = "unique.problem.";
constexpr std::string_view kDiskFullAttribute = "nomad_lite.disk_full";
constexpr std::string_view kUncheckedAttribute = "nomad_lite.health_check_fails";
/// Attributes are displayed in tables, so they must not contain line breaks.
constexpr std::string_view kFixSeparator = " && ";

}  // namespace

StringMap problems_to_attributes(const std::vector<NodeProblem>& problems) {
    StringMap out;
    for (const NodeProblem& problem : problems) {
        const std::string key = std::string(kProblemPrefix) + problem.name;
        out[key + (problem.is_error ? ".error" : ".warning")] =
            strings::replace_all(problem.message, "\n", " ");
        if (!problem.fix.empty()) {
            out[key + ".fix"] = strings::replace_all(problem.fix, "\n", kFixSeparator);
        }
        if (problem.name == kDiskFullProblem) {
            out.emplace(kDiskFullAttribute, "true");
        } else if (problem.name == kHealthCheckProblem) {
            out.emplace(kUncheckedAttribute, "true");
        }
    }
    return out;
}

std::vector<NodeProblem> problems_from_attributes(const StringMap& attributes) {
    std::vector<NodeProblem> out;
    for (const auto& [key, value] : attributes) {
        if (!key.starts_with(kProblemPrefix) || key.ends_with(".fix")) {
            continue;
        }
        const std::string stem = key.substr(0, key.find('.', kProblemPrefix.size()));
        NodeProblem problem{stem.substr(kProblemPrefix.size()), value, "", key.ends_with(".error")};
        if (const auto fix = attributes.find(stem + ".fix"); fix != attributes.end()) {
            problem.fix = strings::replace_all(fix->second, kFixSeparator, "\n");
        }
        out.push_back(std::move(problem));
    }
    return out;
}

bool has_full_disk(const StringMap& attributes) {
    return attributes.contains(kDiskFullAttribute);
}

bool refuses_batch_work(const StringMap& attributes) {
    return has_full_disk(attributes) || attributes.contains(kUncheckedAttribute);
}

}  // namespace nl::model
