#include "release/project.h"

#include "detect/label.h"
#include "release/environments.h"
#include "wire/json.h"

#include <algorithm>

namespace nl::release {
namespace {

constexpr std::size_t kRecordedPreviewsMax = 20;
constexpr const char* kRecordItem = "record";

}  // namespace

const Environment& Project::environment(const std::string& name) const {
    static const Environment kNone;
    const auto found = environments.find(name);
    return found == environments.end() ? kNone : found->second;
}

bool Project::has_had_copies() const {
    return had_unnamed_copy || !previews.empty() || environments.size() > environments.count("");
}

void Project::add_preview(const std::string& job) {
    if (std::ranges::contains(previews, job)) {
        return;
    }
    previews.push_back(job);
    if (previews.size() > kRecordedPreviewsMax) {
        previews.erase(previews.begin());
    }
}

Result<Project> decode_project(const StringMap& items) {
    return items.contains(kRecordItem) ? wire::from_json<Project>(items.at(kRecordItem))
                                       : Project();
}

StringMap encode_project(const Project& project) {
    return {{kRecordItem, wire::to_json(project)}};
}

Project adopt_project(const std::string& name, Project stored, const ProjectTraces& traces) {
    const auto add_if_environment = [&](const std::string& job) {
        const EnvironmentJob split = split_environment_job(job);
        const bool is_environment = split.project == name && !split.environment.empty();
        if (is_environment) {
            stored.environments.try_emplace(split.environment);
        }
        return is_environment;
    };
    for (const std::string& job : traces.copies) {
        if (!add_if_environment(job)) {
            stored.add_preview(job);
        }
    }
    for (const auto& item : traces.noted_copies) {
        stored.had_unnamed_copy = !add_if_environment(item.first) || stored.had_unnamed_copy;
    }
    for (const std::string& volume : traces.volumes) {
        // An environment's volume is JOB_LABEL, and a preview's is PREVIEW_ORIGINAL.
        const bool is_of_copy =
            add_if_environment(volume.substr(0, volume.find('_', name.size()))) ||
            volume.starts_with(name + "--") ||
            (volume.starts_with(detect::as_label(name) + "-") && volume.contains("_" + name + "_"));
        stored.had_unnamed_copy = stored.had_unnamed_copy || is_of_copy;
    }
    return stored;
}

}  // namespace nl::release
