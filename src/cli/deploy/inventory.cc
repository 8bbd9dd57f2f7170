#include "cli/deploy/inventory.h"

#include "base/strings.h"
#include "cli/deploy/engine_query.h"
#include "compose/env_secrets.h"
#include "model/anonymous_volumes.h"
#include "release/values.h"

namespace nl::cli {
namespace {

std::set<std::string> passed_values(const Value& task, const std::optional<StringMap>& items) {
    release::EnvironmentUse use = release::environment_of_task(task);
    std::set<std::string> out;
    for (const auto& [name, value] : use.literals) {
        if (!value.empty()) {
            out.insert(name);
        }
    }
    // What remains of these is written to files, as secrets are.
    std::set<std::string> read = release::variable_use_of_task(task).items;
    read.erase(compose::kImportedItems);
    use.templated.merge(use.overrides);
    for (const auto& [name, item] : use.templated) {
        read.erase(item);
        if (item.empty() || !items || items->contains(item)) {
            out.insert(name);
        }
    }
    if (items) {
        std::erase_if(read, [&](const std::string& item) { return !items->contains(item); });
        out.merge(read);
        out.merge(use.gets_added_items ? release::added_items(*items) : std::set<std::string>());
    }
    return out;
}

void add_mounted_data(Doc group, Doc task, std::vector<release::MountedData>& out) {
    for (const Doc mount : task["VolumeMounts"].list()) {
        const std::string label = mount["Volume"].text();
        const Doc volume = group["Volumes"][label];
        out.push_back(
            {.source = volume["Source"].text(),
             .target = strings::clean_path(mount["Destination"].text()),
             .is_created = volume["Create"].flag() && !volume["PerAlloc"].flag(),
             .is_anonymous = label.starts_with(model::kAnonymousVolumeLabel)}
        );
    }
    for (const ConfiguredMount& mount : configured_mounts_of_task(task)) {
        out.push_back({mount.source, strings::clean_path(mount.target)});
    }
}

}  // namespace

release::Inventory take_inventory(
    Doc job, const ComposeProject* project, const std::optional<StringMap>& items
) {
    release::Inventory out;
    for (const Doc group : job["TaskGroups"].list()) {
        const Doc given = group["Count"].is_null() ? group["Scaling"]["Min"] : group["Count"];
        const std::int64_t count = given.is_null() ? 1 : given.integer();
        for (const Doc task : group["Tasks"].list()) {
            release::ServiceInventory& one =
                out[project != nullptr ? service_of_task(project, task["Name"].text())
                                       : group["Name"].text()];
            one.count = project != nullptr ? one.count + count : count;
            one.values.merge(passed_values(task.value(), items));
            add_mounted_data(group, task, one.data);
            for (const Doc device : task["Resources"]["Devices"].list()) {
                one.has_gpu = one.has_gpu || device["Name"].text().contains("gpu");
            }
        }
    }
    return out;
}

}  // namespace nl::cli
