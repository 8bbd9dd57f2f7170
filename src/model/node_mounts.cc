#include "model/node_mounts.h"

#include "base/strings.h"

#include <fmt/ranges.h>

#include <algorithm>

namespace nl::model {

std::optional<NodeProblem> mount_problem(
    std::string_view node_id, const StringMap& attributes, const TeamSettings* settings
) {
    const auto listed = [&](const char* key) {
        const auto found = attributes.find(key);
        return found == attributes.end() ? std::vector<std::string_view>()
                                         : strings::split(found->second, ",");
    };
    const auto matters = [&](const std::string& point) {
        const auto overlaps = [&](const std::string& path) {
            return !root_of_path({point}, path).empty() || !root_of_path({path}, point).empty();
        };
        return std::ranges::count(listed(kNeededMountsAttribute), point) > 0 ||
               (settings != nullptr &&
                (std::ranges::any_of(settings->shared_directories, overlaps) ||
                 std::ranges::any_of(settings->installed_paths, overlaps)));
    };
    std::vector<std::string> faults;
    for (const std::string_view point : listed(kLostMountsAttribute)) {
        if (matters(std::string(point))) {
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
        if (matters(std::string(point))) {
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
