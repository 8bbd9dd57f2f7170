#include "model/node_mounts.h"

#include "base/strings.h"

#include <fmt/ranges.h>

#include <algorithm>

namespace nl::model {
namespace {

std::vector<std::string_view> listed_mounts(const StringMap& attributes, const char* key) {
    const auto found = attributes.find(key);
    return found == attributes.end() ? std::vector<std::string_view>()
                                     : strings::split(found->second, ",");
}

bool is_declared_mount(const TeamSettings& settings, std::string_view mount) {
    const auto overlaps = [point = std::string(mount)](const std::string& path) {
        return !root_of_path({point}, path).empty() || !root_of_path({path}, point).empty();
    };
    return std::ranges::any_of(settings.shared_directories, overlaps) ||
           std::ranges::any_of(settings.installed_paths, overlaps);
}

}  // namespace

bool has_faulty_declared_mount(const StringMap& attributes, const TeamSettings& settings) {
    const auto is_declared = [&](std::string_view one) { return is_declared_mount(settings, one); };
    return std::ranges::any_of(listed_mounts(attributes, kLostMountsAttribute), is_declared) ||
           std::ranges::any_of(listed_mounts(attributes, kDeadMountsAttribute), is_declared);
}

std::optional<NodeProblem> mount_problem(
    std::string_view node_id, const StringMap& attributes, const TeamSettings* settings
) {
    const auto listed = [&](const char* key) { return listed_mounts(attributes, key); };
    const auto matters = [&](std::string_view point) {
        return std::ranges::contains(listed(kNeededMountsAttribute), point) ||
               (settings != nullptr && is_declared_mount(*settings, point));
    };
    std::vector<std::string> faults;
    for (const std::string_view point : listed(kLostMountsAttribute)) {
        if (matters(point)) {
            faults.push_back(fmt::format("{} is not mounted", point));
        }
    }
    const auto revision = attributes.find(kMountRevisionAttribute);
    const std::string way_out = faults.empty() || revision == attributes.end()
                                    ? ""
                                    : fmt::format(
                                          " If it was unmounted on purpose, run `sudo nomad-lite "
                                          "node meta apply -node-id {:.8} {}={}` on a server.",
                                          node_id,
                                          kAcceptedMountLossKey,
                                          revision->second
                                      );
    for (const std::string_view point : listed(kDeadMountsAttribute)) {
        if (matters(point)) {
            faults.push_back(fmt::format("{} does not respond", point));
        }
    }
    if (faults.empty()) {
        return std::nullopt;
    }
    return NodeProblem{
        .name = kMountsProblem,
        .message = fmt::format(
            "The file system {}. No item starts in it until it returns.{}",
            fmt::join(faults, ", and "),
            way_out
        ),
        .fix = way_out.empty() ? "" : "sudo mount -a",
        .is_error = true
    };
}

}  // namespace nl::model
