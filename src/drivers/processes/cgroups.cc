#include "drivers/processes/cgroups.h"

#include "base/bytes.h"
#include "drivers/processes/cgroup_controllers.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>

namespace nl::drivers {
namespace {

constexpr const char* kMount = "/sys/fs/cgroup";
/// The kernel's bounds for cpu.shares and cpu.weight.
constexpr std::int64_t kMinShares = 2;
constexpr std::int64_t kMaxShares = 262144;

bool can_make_groups(const std::string& folder) {
    const std::string probe = fmt::format("{}/nomad-lite-probe-{}", folder, ::getpid());
    if (::mkdir(probe.c_str(), 0755) != 0) {
        return false;
    }
    ::rmdir(probe.c_str());
    return true;
}

std::string line_of(const std::string& file) {
    std::ifstream in(file);
    std::string line;
    std::getline(in, line);
    return line;
}

std::string group_folder(const CgroupRoot& root, const client::TaskId& id) {
    const std::string name = instance_name(id);
    if (root.mode == CgroupMode::V2) {
        return fmt::format("{}/{}/share.slice/{}.scope", root.mount, root.parent, name);
    }
    return fmt::format("{}/{}/{}", root.mount, root.parent, name);
}

std::string name_of_parent(const std::string& parent) {
    const std::size_t first = parent.find_first_not_of('/');
    return first == std::string::npos
               ? kDefaultCgroupParent
               : parent.substr(first, parent.find_last_not_of('/') + 1 - first);
}

}  // namespace

std::string parent_core_limit(const std::string& parent) {
    const bool is_v2 = std::filesystem::exists(std::string(kMount) + "/cgroup.controllers");
    const std::string mount = std::string(kMount) + (is_v2 ? "" : "/cpuset");
    const char* const file = is_v2 ? "/cpuset.cpus.effective" : "/cpuset.cpus";
    const std::string cores = line_of(mount + "/" + name_of_parent(parent) + file);
    return cores == line_of(mount + file) ? "" : cores;
}

CgroupRoot find_cgroups(const std::string& parent) {
    const std::string name = name_of_parent(parent);
    if (std::filesystem::exists(std::string(kMount) + "/cgroup.controllers")) {
        if (!can_make_groups(kMount)) {
            return {};
        }
        CgroupRoot out{CgroupMode::V2, kMount, name};
        if ((" " + line_of(std::string(kMount) + "/cgroup.controllers") + " ").find(" cpuset ") !=
            std::string::npos) {
            out.cores = line_of(std::string(kMount) + "/cpuset.cpus.effective");
        }
        return out;
    }
    // Any hierarchy can list and kill a task's processes; the one for cpu also weighs them.
    const std::string cpu = std::string(kMount) + "/cpu";
    if (std::filesystem::exists(cpu + "/cgroup.procs") && can_make_groups(cpu)) {
        CgroupRoot out{CgroupMode::V1, cpu, name};
        const std::string cpuset = std::string(kMount) + "/cpuset";
        out.memory_nodes = line_of(cpuset + "/cpuset.mems");
        if (!out.memory_nodes.empty() && can_make_groups(cpuset)) {
            // Every start writes these to the parent, and must not undo a limit there.
            const std::string limit = parent_core_limit(parent);
            out.cores = limit.empty() ? line_of(cpuset + "/cpuset.cpus") : limit;
            out.cpuset_mount = cpuset;
        }
        return out;
    }
    return {};
}

CgroupRoot item_cgroups(CgroupRoot root) {
    root.parent += ".items";
    return root;
}

bool has_parent_limit(const CgroupRoot& root) {
    // Without a limit, a file says "max" or -1, or in v1 has a number of bytes close to 2^63.
    constexpr std::int64_t kUnlimited = std::int64_t{1} << 62;
    const auto is_limited = [&](const std::string& file) {
        const std::string controller = file.substr(0, file.find('.'));
        const std::string mount =
            root.mode == CgroupMode::V2 ? root.mount : fmt::format("{}/{}", kMount, controller);
        const std::string text = line_of(fmt::format("{}/{}/{}", mount, root.parent, file));
        const std::int64_t limit = std::strtoll(text.c_str(), nullptr, 10);
        return limit > 0 && limit < kUnlimited;
    };
    constexpr std::array kLimitFiles{
        "memory.max", "memory.high", "memory.limit_in_bytes", "cpu.max", "cpu.cfs_quota_us"
    };
    return root.mode != CgroupMode::None && std::ranges::any_of(kLimitFiles, is_limited);
}

CgroupRoot cgroups_of_instance(const CgroupRoot& root, const client::TaskId& id) {
    CgroupRoot items = item_cgroups(root);
    const bool is_item =
        root.mode != CgroupMode::None && ::access(group_folder(items, id).c_str(), F_OK) == 0;
    return is_item ? items : root;
}

std::vector<std::int64_t> parse_cores(const std::string& text) {
    std::vector<std::int64_t> out;
    std::istringstream parts(text);
    for (std::string part; std::getline(parts, part, ',');) {
        char* end = nullptr;
        const std::int64_t first = std::strtoll(part.c_str(), &end, 10);
        const std::int64_t last = *end == '-' ? std::strtoll(end + 1, nullptr, 10) : first;
        for (std::int64_t core = first; end != part.c_str() && core <= last; ++core) {
            out.push_back(core);
        }
    }
    return out;
}

std::string cpuset_folder(const CgroupRoot& root) {
    if (root.cores.empty()) {
        return "";
    }
    return root.mode == CgroupMode::V2 ? fmt::format("{}/{}/share.slice", root.mount, root.parent)
                                       : root.cpuset_mount + "/" + root.parent;
}

std::string group_name(const CgroupRoot& root, const client::TaskId& id) {
    return instance_name(id) + (root.mode == CgroupMode::V2 ? ".scope" : "");
}

void add_cgroup(
    const CgroupRoot& root,
    const client::TaskSpec& task,
    const std::string& cores,
    supervisor::SpawnSpec& spec
) {
    const std::int64_t shares = std::clamp(task.cpu_shares, kMinShares, kMaxShares);
    const std::string folder = group_folder(root, task.id);
    switch (root.mode) {
        case CgroupMode::None:
            return;
        case CgroupMode::V1:
            spec.cgroups.push_back(folder);
            spec.cgroup_settings.push_back(fmt::format("{}/cpu.shares={}", folder, shares));
            if (!root.cores.empty() && !cores.empty()) {
                // A new group of this controller has nothing, and takes no process.
                const std::string above = cpuset_folder(root);
                const std::string own = above + "/" + group_name(root, task.id);
                spec.cgroups.push_back(own);
                spec.cgroup_settings.push_back(above + "/cpuset.mems=" + root.memory_nodes);
                spec.cgroup_settings.push_back(above + "/cpuset.cpus=" + root.cores);
                spec.cgroup_settings.push_back(own + "/cpuset.mems=" + root.memory_nodes);
                spec.cgroup_settings.push_back(own + "/cpuset.cpus=" + cores);
            }
            return;
        case CgroupMode::V2:
            spec.cgroup2 = folder;
            for (const std::string& level :
                 {root.mount,
                  root.mount + "/" + root.parent,
                  root.mount + "/" + root.parent + "/share.slice"}) {
                // A write fails entirely if one of its controllers is disabled.
                for (const char* controller : {"cpu", "memory", "pids"}) {
                    spec.cgroup_settings.push_back(level + "/cgroup.subtree_control=+" + controller);
                }
                if (!root.cores.empty()) {
                    spec.cgroup_settings.push_back(level + "/cgroup.subtree_control=+cpuset");
                }
            }
            if (!root.cores.empty() && !cores.empty()) {
                spec.cgroup_settings.push_back(folder + "/cpuset.cpus=" + cores);
            }
            spec.cgroup_settings.push_back(fmt::format(
                "{}/cpu.weight={}",
                folder,
                cpu_weight_of_shares(shares)
            ));
            return;
    }
}

std::string instance_name(const client::TaskId& id) {
    constexpr std::size_t kLongestTask = 100;
    std::string task = id.task.substr(0, kLongestTask);
    std::ranges::replace_if(
        task,
        [](char c) {
            return !(
                (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                c == '_' || c == '-' || c == '.'
            );
        },
        '_'
    );
    if (task != id.task) {
        task += fmt::format("-{:08x}", crc32c(id.task));
    }
    return fmt::format("{}.{}.{}", id.alloc.str(), task, id.attempt);
}

std::string oci_cgroups_path(const CgroupRoot& root, const client::TaskId& id) {
    const std::string name = instance_name(id);
    return root.mode == CgroupMode::V2 ? fmt::format("/{}/share.slice/{}.scope", root.parent, name)
                                       : fmt::format("/{}/{}", root.parent, name);
}

std::vector<std::string> oci_cgroup_folders(const CgroupRoot& root, const client::TaskId& id) {
    const std::string path = oci_cgroups_path(root, id);
    if (root.mode == CgroupMode::V2) {
        return {root.mount + path};
    }
    std::vector<std::string> out;
    if (root.mode == CgroupMode::V1) {
        std::error_code error;
        for (const auto& entry : std::filesystem::directory_iterator(kMount, error)) {
            if (entry.is_directory(error) && !entry.is_symlink(error) &&
                std::filesystem::exists(entry.path() / "cgroup.procs", error)) {
                out.push_back(entry.path().string() + path);
            }
        }
        std::ranges::sort(out);
    }
    return out;
}

std::string oom_file(const CgroupRoot& root, const client::TaskId& id) {
    switch (root.mode) {
        case CgroupMode::None:
            return "";
        case CgroupMode::V1:
            return fmt::format(
                "{}/memory{}/memory.oom_control", kMount, oci_cgroups_path(root, id)
            );
        case CgroupMode::V2:
            return group_folder(root, id) + "/memory.events";
    }
    return "";
}

bool counts_swap(const CgroupRoot& root) {
    std::error_code error;
    return root.mode == CgroupMode::V2 ||
           std::filesystem::exists(
               std::string(kMount) + "/memory/memory.memsw.limit_in_bytes", error
           );
}

std::string procs_file(const CgroupRoot& root, const client::TaskId& id) {
    return root.mode == CgroupMode::None ? "" : group_folder(root, id) + "/cgroup.procs";
}

}  // namespace nl::drivers
