#include "cli/doctor/outdated_helpers.h"

#include "base/strings.h"
#include "io/files.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <map>

namespace nl::cli {

std::optional<model::NodeProblem> outdated_helpers(const std::vector<std::string>& prefixes) {
    // The supervisor, the load balancer and the DNS process hand over to their successors.
    constexpr std::array<std::string_view, 4> kLastingHelpers{
        "nl-guardian", "nomad-static", "nomad-lite-log", "nomad-lite-shim"
    };
    std::map<std::string, int> counts;
    for (const std::string& pid :
         io::list_directory("/proc").value_or(std::vector<std::string>{})) {
        std::error_code error;
        const std::string program = std::filesystem::read_symlink("/proc/" + pid + "/exe", error);
        const auto is_ours = [&](const std::string& prefix) { return program.starts_with(prefix); };
        if (!program.ends_with(" (deleted)") || std::ranges::none_of(prefixes, is_ours)) {
            continue;
        }
        const std::string name(strings::trim(io::read_file("/proc/" + pid + "/comm").value_or("")));
        if (std::ranges::count(kLastingHelpers, name) > 0) {
            ++counts[name];
        }
    }
    if (counts.empty()) {
        return std::nullopt;
    }
    std::vector<std::string> names;
    names.reserve(counts.size());
    for (const auto& [name, count] : counts) {
        names.push_back(fmt::format("{} ({})", name, count));
    }
    return model::NodeProblem{
        "old-helpers",
        fmt::format(
            "These helper processes still run an earlier program: {}. They keep working. A task's "
            "helpers are replaced when it restarts, and nl-guardian when the machine reboots.",
            fmt::join(names, ", ")
        )
    };
}

}  // namespace nl::cli
