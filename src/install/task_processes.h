#pragma once
// Finds what tasks run and mount on this machine by reading /proc, which needs neither the agent
// nor a token.

#include "base/error.h"

#include <set>
#include <string>
#include <vector>

namespace nl::install {

struct TaskProcess {
    std::string pid;
    std::string allocation;
    /// The process's cgroups, which tell the tasks of an allocation apart.
    std::string cgroups;
};

/// Returns the processes of the allocations that have a directory in `alloc_dir`.
Result<std::vector<TaskProcess>> task_processes(const std::string& alloc_dir);

/// Returns the accounts of the tasks' processes that see this machine's files, other than root and
/// the users that their jobs name.
std::set<std::string> undeclared_task_users(const std::string& alloc_dir);

/// Returns the allocations that have a task with none of its `earlier` processes left.
std::set<std::string> allocations_with_ended_tasks(const std::vector<TaskProcess>& earlier);

std::vector<std::string> mount_points_below(const std::string& directory);

}  // namespace nl::install
