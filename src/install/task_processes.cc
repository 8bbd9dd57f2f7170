#include "install/task_processes.h"

#include "base/uuid.h"
#include "io/files.h"

#include <pwd.h>
#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <sstream>

namespace nl::install {
namespace {

struct MountEntry {
    /// The mount's root within its filesystem, and its mount point.
    std::string source;
    std::string point;
};

std::vector<MountEntry> mounts_of(const std::string& process) {
    std::istringstream lines(io::read_file("/proc/" + process + "/mountinfo").value_or(""));
    std::vector<MountEntry> out;
    for (std::string line; std::getline(lines, line);) {
        std::string skipped;
        MountEntry one;
        std::istringstream(line) >> skipped >> skipped >> skipped >> one.source >> one.point;
        out.push_back(std::move(one));
    }
    return out;
}

/// Returns strings that contain the allocation ID if the process is a task of any driver: its
/// cgroups, its working directory and the source of its /alloc mount.
std::string paths_of_process(const std::string& process) {
    std::error_code ended;
    std::string out = io::read_file("/proc/" + process + "/cgroup").value_or("") +
                      std::filesystem::read_symlink("/proc/" + process + "/cwd", ended).string();
    for (const MountEntry& one : mounts_of(process)) {
        out += one.point == "/alloc" ? one.source : "";
    }
    return out;
}

}  // namespace

std::vector<std::string> mount_points_below(const std::string& directory) {
    std::vector<std::string> out;
    for (MountEntry& one : mounts_of("self")) {
        if (one.point.starts_with(directory + "/")) {
            out.push_back(std::move(one.point));
        }
    }
    return out;
}

Result<std::vector<TaskProcess>> task_processes(const std::string& alloc_dir) {
    auto allocations = io::list_directory(alloc_dir).value_or(std::vector<std::string>());
    std::erase_if(allocations, [](const std::string& name) { return !Uuid::parse(name); });
    std::vector<TaskProcess> out;
    if (allocations.empty()) {
        return out;
    }
    NL_TRY(const auto entries, io::list_directory("/proc"));
    for (const std::string& pid : entries) {
        if (pid.find_first_not_of("0123456789") != std::string::npos) {
            continue;
        }
        const std::string places = paths_of_process(pid);
        const auto used = std::ranges::find_if(allocations, [&](const std::string& id) {
            return places.contains(id);
        });
        if (used == allocations.end()) {
            continue;
        }
        // The process may have exited meanwhile.
        if (const auto cgroups = io::read_file("/proc/" + pid + "/cgroup")) {
            out.push_back({pid, *used, *cgroups});
        }
    }
    return out;
}

std::set<std::string> undeclared_task_users(const std::string& alloc_dir) {
    std::set<std::string> out;
    for (const TaskProcess& one : task_processes(alloc_dir).value_or(std::vector<TaskProcess>())) {
        const std::string process = "/proc/" + one.pid;
        const std::string base = alloc_dir + "/" + one.allocation + "/";
        const std::string status = io::read_file(process + "/status").value_or("");
        uid_t uid = 0;
        std::string label;
        std::istringstream(status.substr(std::min(status.find("\nUid:"), status.size()))) >>
            label >> uid;
        // A task's directory belongs to its user. A member's command has no shared directory.
        const auto is_its_own = [&](const std::string& task) {
            struct stat directory{};
            return ::lstat((base + task).c_str(), &directory) == 0 && directory.st_uid == uid;
        };
        std::error_code ended;
        if (uid != 0 && !status.starts_with("Name:\tnomad-") && io::exists(base + "alloc/data") &&
            std::filesystem::equivalent(process + "/root", "/", ended) &&
            std::ranges::none_of(
                io::list_directory(base).value_or(std::vector<std::string>()), is_its_own
            )) {
            const passwd* account = ::getpwuid(uid);  // NOLINT(concurrency-mt-unsafe)
            out.insert(account != nullptr ? account->pw_name : std::to_string(uid));
        }
    }
    return out;
}

std::set<std::string> allocations_with_ended_tasks(const std::vector<TaskProcess>& earlier) {
    std::map<std::pair<std::string, std::string>, bool> is_running;
    for (const TaskProcess& one : earlier) {
        is_running[{one.allocation, one.cgroups}] |=
            paths_of_process(one.pid).contains(one.allocation);
    }
    std::set<std::string> out;
    for (const auto& [task, runs] : is_running) {
        if (!runs) {
            out.insert(task.first);
        }
    }
    return out;
}

}  // namespace nl::install
