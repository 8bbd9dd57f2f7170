#pragma once
// Which cores the node's tasks run on: those that a task reserves are its own, and every other task
// keeps to the rest. Each instance has a group of the cpuset controller below the agent's (control
// groups v1 and v2); the cores of all that reserved none are written again when a reservation comes
// or goes. Reservations are kept in a file, so that an agent's restart forgets none. Thread-safe.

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
    /// `file` is read, and written when a reservation comes or goes.
    CorePool(const CgroupRoot& root, std::string file);

    /// Before an instance (instance_name) starts, with the cores it reserved or none. The cores
    /// that it is to begin on ("0,2,3"), or "" where there is no such controller.
    std::string add(const std::string& name, const std::vector<std::int64_t>& cores);
    /// Once its group is there: the others' reservations may have changed since `add`.
    void settle(const std::string& name);
    void remove(const std::string& name);

    /// For containers of an engine, whose groups are the engine's: `on_change` is told the cores of
    /// all that reserved none whenever these change. It may not block. Until `unwatch`.
    void watch(const void* owner, std::function<void(const std::string& cores)> on_change);
    void unwatch(const void* owner);
    /// Those cores, "" without the controller; and whether some are reserved.
    std::pair<std::string, bool> left_over();

private:
    std::string shared() const;
    void write_shared(const std::string& folder) const;
    void write_all_shared() const;
    void save() const;

    /// Holds the instances' groups; "" without the controller.
    std::string folder_;
    std::string file_;
    std::vector<std::int64_t> all_;
    std::mutex mutex_;
    std::map<std::string, std::vector<std::int64_t>> reserved_;
    /// Some cores are or were reserved: an instance that is starting may have been given too few.
    bool was_divided_{false};
    std::map<const void*, std::function<void(const std::string&)>> watchers_;
};

}  // namespace nl::drivers
