#include "drivers/submitter/parent_limits.h"

#include "base/strings.h"
#include "drivers/processes/cgroup_controllers.h"
#include "io/files.h"

#include <algorithm>
#include <array>

namespace nl::drivers {
namespace {

struct CopiedLimit {
    const char* controller;
    const char* file;
    /// What removes a device's limit, or "" if the file has one value.
    std::string_view no_limit;
};

constexpr std::array<CopiedLimit, 2> kCopiedLimitsV2{{
    {"pids", "pids.max", ""},
    {"io", "io.max", "rbps=max wbps=max riops=max wiops=max"},
}};
constexpr std::array<CopiedLimit, 5> kCopiedLimitsV1{{
    {"pids", "pids.max", ""},
    {"blkio", "blkio.throttle.read_bps_device", "0"},
    {"blkio", "blkio.throttle.write_bps_device", "0"},
    {"blkio", "blkio.throttle.read_iops_device", "0"},
    {"blkio", "blkio.throttle.write_iops_device", "0"},
}};

/// Returns the lines that set a limit. A missing file has none.
std::vector<std::string> limit_lines(const std::string& file) {
    const std::string text = io::read_file(file).value_or("");
    std::vector<std::string> out;
    for (const std::string_view line : strings::split(text, "\n")) {
        if (!line.empty() && line != "max") {
            out.emplace_back(line);
        }
    }
    return out;
}

void copy_limit(
    const CopiedLimit& limit,
    const CgroupRoot& root,
    const client::TaskId& id,
    supervisor::SpawnSpec& launcher
) {
    const bool is_v1 = root.mode == CgroupMode::V1;
    const CgroupRoot items = item_cgroups(root);
    const std::string mount =
        is_v1 ? fmt::format("{}/{}", kCgroupMount, limit.controller) : root.mount;
    const std::string target = fmt::format("{}/{}/{}", mount, items.parent, limit.file);
    const std::vector<std::string> wanted =
        limit_lines(fmt::format("{}/{}/{}", mount, root.parent, limit.file));
    const std::vector<std::string> present = limit_lines(target);
    // The kernel takes one device with each write.
    for (const std::string& line : present) {
        if (std::ranges::count(wanted, line) == 0) {
            launcher.cgroup_settings.push_back(
                limit.no_limit.empty()
                    ? target + "=max"
                    : fmt::format(
                          "{}={} {}", target, line.substr(0, line.find(' ')), limit.no_limit
                      )
            );
        }
    }
    const std::string own = mount + oci_cgroups_path(items, id);
    for (const std::string& line : wanted) {
        if (std::ranges::count(present, line) == 0) {
            launcher.cgroup_settings.push_back(fmt::format("{}={}", target, line));
        }
        // With cgroups v1, a limit on I/O does not reach the cgroups below it.
        if (is_v1 && !limit.no_limit.empty()) {
            launcher.cgroup_settings.push_back(fmt::format("{}/{}={}", own, limit.file, line));
        }
    }
    if (is_v1 && !wanted.empty() && std::ranges::count(launcher.cgroups, own) == 0) {
        launcher.cgroups.push_back(own);
    }
}

}  // namespace

void copy_parent_limits(
    const CgroupRoot& root, const client::TaskId& id, supervisor::SpawnSpec& launcher
) {
    if (root.mode == CgroupMode::V1) {
        for (const CopiedLimit& limit : kCopiedLimitsV1) {
            copy_limit(limit, root, id, launcher);
        }
    } else if (root.mode == CgroupMode::V2) {
        for (const CopiedLimit& limit : kCopiedLimitsV2) {
            copy_limit(limit, root, id, launcher);
        }
    }
}

}  // namespace nl::drivers
