#pragma once
// Assigns CPU cores to tasks. Reserved cores are exclusive, and all other tasks share the rest.
// Each instance has a cpuset cgroup (v1 or v2) under the agent's, and the shared cpusets are
// updated whenever a reservation changes. Reservations persist across agent restarts. Thread-safe.

#include "drivers/processes/cgroups.h"

#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

namespace nl::drivers {

class CorePool {
public:
    /// Loads reservations from `file`, which is rewritten whenever one is added.
    CorePool(const CgroupRoot& root, std::string file);

    /// Registers an instance (instance_name) and any reserved cores before it starts. Returns its
    /// initial cpuset ("0,2,3"), or "" without the cpuset controller.
    std::string add(const std::string& name, const std::vector<std::int64_t>& cores);
    /// Updates an instance's cpuset once its cgroup exists, in case reservations changed since
    /// `add`.
    void settle(const std::string& name);
    void remove(const std::string& name);

    /// Calls `on_change` with the shared cores whenever they change, until `unwatch`. It must not
    /// block. Container engines need this because they manage their own cgroups.
    void watch(const void* owner, std::function<void(const std::string& cores)> on_change);
    void unwatch(const void* owner);
    /// Returns the shared cores ("" without the cpuset controller), and whether any are reserved.
    std::pair<std::string, bool> unreserved_cores();

private:
    std::string shared() const;
    void write_shared(const std::string& directory) const;
    void write_all_shared() const;
    void save() const;

    /// The parent directory of the instances' cgroups, or "" without the cpuset controller.
    std::string directory_;
    std::string file_;
    std::vector<std::int64_t> all_;
    std::mutex mutex_;
    std::map<std::string, std::vector<std::int64_t>> reserved_;
    /// Some cores are or were reserved: an instance that is starting may have been given too few.
    bool was_divided_{false};
    std::map<const void*, std::function<void(const std::string&)>> watchers_;
};

}  // namespace nl::drivers
