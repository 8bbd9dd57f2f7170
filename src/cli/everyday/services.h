#pragma once
// A job's services, as users of Compose think of them. Depending on the job's layout, a service is
// a group, a task, or the tasks NAME-1, NAME-2 and so on. Performs no I/O.

#include "cli/requests/json.h"

#include <string>
#include <string_view>
#include <vector>

namespace nl::cli {

struct JobService {
    std::string name{};
    std::string group{};
    /// Its main task, or one task for each replica.
    std::vector<std::string> tasks{};
    /// True if the group's other tasks, if any, only assist this service.
    bool is_whole_group{};

    bool has_task(std::string_view task) const;
};

/// Returns each service once, in the order of the job.
std::vector<JobService> list_services(Doc job);
/// Returns what `name` selects: a listed service, or else a group, or else the tasks of that name.
std::vector<JobService> find_services(Doc job, std::string_view name);
/// Returns the names for a message. A long list is shortened.
std::string service_names(Doc job);
/// Does the same for any names.
std::string name_list(std::vector<std::string> names);

/// Returns the task's definition in the job.
Doc task_of_service(Doc job, const JobService& service, std::string_view task);
/// Returns true for a step or an init task, which is meant to exit.
bool runs_to_completion(Doc job, const JobService& service);

}  // namespace nl::cli
