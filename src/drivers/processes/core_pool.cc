#include "drivers/processes/core_pool.h"

#include "io/files.h"
#include "io/log.h"

#include <sys/stat.h>

#include <algorithm>
#include <fstream>
#include <sstream>
#include <utility>

namespace nl::drivers {
namespace {

std::string list_of(const std::vector<std::int64_t>& cores) {
    return fmt::format("{}", fmt::join(cores, ","));
}

bool cpuset_cgroup_exists(const std::string& path) {
    struct stat info{};
    return ::stat(path.c_str(), &info) == 0 && S_ISDIR(info.st_mode);
}

}  // namespace

CorePool::CorePool(const CgroupRoot& root, std::string file)
    : directory_(cpuset_folder(root)), file_(std::move(file)) {
    if (directory_.empty()) {
        return;
    }
    all_ = parse_cores(root.cores);
    std::istringstream lines(io::read_file(file_).value_or(""));
    for (std::string line; std::getline(lines, line);) {
        std::istringstream words(line);
        std::string name;
        std::string cores;
        words >> name >> cores;
        was_divided_ = true;
        // A task that exited while the agent was down no longer has a cgroup.
        if (!name.empty() && cpuset_cgroup_exists(directory_ + "/" + name)) {
            reserved_.emplace(name, parse_cores(cores));
        }
    }
    if (was_divided_) {
        write_all_shared();
    }
}

std::string CorePool::add(const std::string& name, const std::vector<std::int64_t>& cores) {
    if (directory_.empty()) {
        return "";
    }
    const std::scoped_lock lock(mutex_);
    if (cores.empty()) {
        return shared();
    }
    reserved_[name] = cores;
    was_divided_ = true;
    save();
    write_all_shared();
    return list_of(cores);
}

void CorePool::settle(const std::string& name) {
    const std::scoped_lock lock(mutex_);
    if (was_divided_ && !reserved_.contains(name)) {
        write_shared(directory_ + "/" + name);
    }
}

void CorePool::remove(const std::string& name) {
    const std::scoped_lock lock(mutex_);
    if (reserved_.erase(name) > 0) {
        // The file may keep it, because loading skips what has no cgroup.
        write_all_shared();
    }
}

std::string CorePool::shared() const {
    std::vector<std::int64_t> left = all_;
    for (const auto& [name, cores] : reserved_) {
        std::erase_if(left, [&](std::int64_t core) {
            return std::ranges::find(cores, core) != cores.end();
        });
    }
    // Tasks cannot run with an empty cpuset.
    return list_of(left.empty() ? all_ : left);
}

void CorePool::write_shared(const std::string& directory) const {
    std::ofstream out(directory + "/cpuset.cpus");
    out << shared() << std::flush;
    // Ignore the failure if the task has just exited.
    if (!out && cpuset_cgroup_exists(directory)) {
        io::log_warn("drivers", "cannot restrict cgroup {} to cores {}", directory, shared());
    }
}

void CorePool::write_all_shared() const {
    for (const std::string& name :
         io::list_directory(directory_).value_or(std::vector<std::string>{})) {
        if (!reserved_.contains(name) && cpuset_cgroup_exists(directory_ + "/" + name)) {
            write_shared(directory_ + "/" + name);
        }
    }
    for (const auto& [owner, on_change] : watchers_) {
        on_change(shared());
    }
}

void CorePool::watch(const void* owner, std::function<void(const std::string& cores)> on_change) {
    const std::scoped_lock lock(mutex_);
    watchers_[owner] = std::move(on_change);
}

void CorePool::unwatch(const void* owner) {
    const std::scoped_lock lock(mutex_);
    watchers_.erase(owner);
}

std::pair<std::string, bool> CorePool::unreserved_cores() {
    const std::scoped_lock lock(mutex_);
    return {directory_.empty() ? "" : shared(), !reserved_.empty()};
}

void CorePool::save() const {
    std::string text;
    for (const auto& [name, cores] : reserved_) {
        text += name + " " + list_of(cores) + "\n";
    }
    // Reservations end with their cgroups at a reboot, so the file need not reach the disk.
    const std::string next = file_ + ".new";
    if (!(std::ofstream(next) << text << std::flush) ||
        ::rename(next.c_str(), file_.c_str()) != 0) {
        io::log_warn("drivers", "cannot write {}", file_);
    }
}

}  // namespace nl::drivers
