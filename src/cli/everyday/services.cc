#include "cli/everyday/services.h"

#include "cli/requests/lookup.h"

#include <algorithm>

namespace nl::cli {
namespace {

std::vector<std::string> main_tasks_of(Doc group) {
    std::vector<std::string> out;
    for (const Doc task : group["Tasks"].list()) {
        if (task["Lifecycle"].is_null() || group["Tasks"].list().size() == 1) {
            out.push_back(task["Name"].text());
        }
    }
    return out;
}

Doc task_named(Doc group, std::string_view name) {
    const Value::List& tasks = group["Tasks"].list();
    const auto found = std::ranges::find(tasks, name, [](Doc task) { return task["Name"].text(); });
    return found == tasks.end() ? Doc() : Doc(*found);
}

/// Returns NAME if the task is one of the identical tasks NAME-1, NAME-2 and so on, and otherwise
/// the task's own name.
std::string name_without_replica(Doc group, Doc task) {
    std::string name = task["Name"].text();
    const std::size_t dash = name.rfind('-');
    if (dash == std::string::npos || !parse_integer(std::string_view(name).substr(dash + 1))) {
        return name;
    }
    std::string base = name.substr(0, dash);
    const auto is_copy = [&](Doc other) {
        return !other.is_null() && other["Config"].value() == task["Config"].value() &&
               other["Env"].value() == task["Env"].value() &&
               other["VolumeMounts"].value() == task["VolumeMounts"].value();
    };
    const bool is_replica = task_named(group, base).is_null() &&
                            is_copy(task_named(group, base + "-1")) &&
                            is_copy(task_named(group, base + "-2"));
    return is_replica ? base : name;
}

std::vector<JobService> task_services_of(Doc group) {
    std::vector<JobService> out;
    for (const Doc task : group["Tasks"].list()) {
        const std::string name = name_without_replica(group, task);
        auto service = std::ranges::find(out, name, &JobService::name);
        if (service == out.end()) {
            service = out.insert(out.end(), {.name = name, .group = group["Name"].text()});
        }
        service->tasks.push_back(task["Name"].text());
    }
    if (out.size() == 1) {
        out.front().is_whole_group = true;
    }
    return out;
}

JobService group_service(Doc group) {
    const std::string name = group["Name"].text();
    return {.name = name, .group = name, .tasks = main_tasks_of(group), .is_whole_group = true};
}

}  // namespace

bool JobService::has_task(std::string_view task) const {
    return is_whole_group || std::ranges::count(tasks, task) > 0;
}

std::vector<JobService> list_services(Doc job) {
    std::vector<JobService> out;
    const Value::List& groups = job["TaskGroups"].list();
    for (const Doc group : groups) {
        // A job's only group usually has the job's name, which says nothing about what it runs.
        if (groups.size() > 1 && main_tasks_of(group).size() == 1) {
            out.push_back(group_service(group));
        } else {
            std::ranges::move(task_services_of(group), std::back_inserter(out));
        }
    }
    Map<int> uses;
    for (const JobService& service : out) {
        ++uses[service.name];
    }
    for (JobService& service : out) {
        if (uses[service.name] > 1 && service.name != service.group) {
            service.name = service.group + "/" + service.name;
        }
    }
    return out;
}

std::vector<JobService> find_services(Doc job, std::string_view name) {
    std::vector<JobService> out = list_services(job);
    std::erase_if(out, [&](const JobService& service) { return service.name != name; });
    if (!out.empty()) {
        return out;
    }
    if (const Doc group = job_group(job, name); !group.is_null()) {
        return {group_service(group)};
    }
    for (const Doc group : job["TaskGroups"].list()) {
        if (!task_named(group, name).is_null()) {
            out.push_back(
                {.name = std::string(name),
                 .group = group["Name"].text(),
                 .tasks = {std::string(name)},
                 .is_whole_group = group["Tasks"].list().size() == 1}
            );
        }
    }
    return out;
}

std::string name_list(std::vector<std::string> names) {
    constexpr std::size_t kNamesShownMax = 20;
    if (names.size() <= kNamesShownMax) {
        return join(names, ", ");
    }
    const std::size_t others = names.size() - kNamesShownMax;
    names.resize(kNamesShownMax);
    return fmt::format("{} and {} more", join(names, ", "), others);
}

std::string service_names(Doc job) {
    std::vector<std::string> names;
    for (const JobService& service : list_services(job)) {
        names.push_back(service.name);
    }
    return name_list(std::move(names));
}

Doc task_of_service(Doc job, const JobService& service, std::string_view task) {
    return task_named(job_group(job, service.group), task);
}

bool runs_to_completion(Doc job, const JobService& service) {
    const auto is_init_task = [&](const std::string& task) {
        const Doc lifecycle = task_of_service(job, service, task)["Lifecycle"];
        return !lifecycle.is_null() && !lifecycle["Sidecar"].flag();
    };
    return job_group(job, service.group)["Type"].text_or(job["Type"].text()).ends_with("batch") ||
           (!service.tasks.empty() && std::ranges::all_of(service.tasks, is_init_task));
}

}  // namespace nl::cli
