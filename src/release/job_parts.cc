#include "release/job_parts.h"

#include "base/strings.h"
#include "base/value_access.h"
#include "detect/application.h"

#include <fmt/format.h>

#include <algorithm>

namespace nl::release {

const model::TaskGroup* find_group(const model::Job* job, const std::string& name) {
    if (job == nullptr) {
        return nullptr;
    }
    const auto found = std::ranges::find(job->task_groups, name, &model::TaskGroup::name);
    return found == job->task_groups.end() ? nullptr : &*found;
}

const model::Task* find_task(const model::Job* job, const std::string& name) {
    if (job == nullptr) {
        return nullptr;
    }
    for (const model::TaskGroup& group : job->task_groups) {
        if (const auto found = std::ranges::find(group.tasks, name, &model::Task::name);
            found != group.tasks.end()) {
            return &*found;
        }
    }
    return nullptr;
}

std::vector<const model::Service*> services_of(const model::TaskGroup& group) {
    std::vector<const model::Service*> out;
    const auto add = [&](const std::vector<model::Service>& services) {
        for (const model::Service& service : services) {
            out.push_back(&service);
        }
    };
    add(group.services);
    for (const model::Task& task : group.tasks) {
        add(task.services);
    }
    return out;
}

std::string image_of(const model::Task& task) {
    return text_at(task.config, {"image"});
}

std::vector<TaskMount> mounts_of(const model::TaskGroup& group, const model::Task& task) {
    std::vector<TaskMount> out;
    for (const model::VolumeMount& mount : task.volume_mounts) {
        if (const auto found = group.volumes.find(mount.volume); found != group.volumes.end()) {
            const model::VolumeRequest& volume = found->second;
            out.push_back(
                {volume.source, mount.destination, !mount.read_only && !volume.read_only, &volume}
            );
        }
    }
    // A block of a driver's options is a map or a list, depending on the client that submitted it.
    const Value& blocks = value_or_null_at(task.config, {"mount"});
    for (const Value& mount :
         blocks.as_map() != nullptr ? Value::List(1, blocks) : list_at(task.config, {"mount"})) {
        if (const std::string source = text_at(mount, {"source"}); !source.empty()) {
            out.push_back({source, text_at(mount, {"target"}), !flag_at(mount, {"readonly"})});
        }
    }
    for (const std::string& bind : text_list_at(task.config, {"volumes"})) {
        const auto parts = strings::split(bind, ":");
        if (bind.starts_with('/')) {
            out.push_back(
                {std::string(parts.front()),
                 std::string(parts.size() > 1 ? parts[1] : parts[0]),
                 parts.size() < 3 || !std::ranges::contains(strings::split(parts[2], ","), "ro")}
            );
        }
    }
    for (TaskMount& mount : out) {
        mount.target = strings::clean_path("/" + mount.target);
    }
    return out;
}

std::vector<std::string> database_kinds(const model::Job& job) {
    std::vector<std::string> out;
    if (const auto kinds = job.meta.find(detect::kDatabasesMeta); kinds != job.meta.end()) {
        for (const std::string_view kind : strings::split(kinds->second, ",")) {
            out.emplace_back(strings::trim(kind));
        }
    }
    std::erase(out, "");
    return out;
}

std::set<std::string> written_volumes(const model::Job& job) {
    std::set<std::string> out;
    for (const model::TaskGroup& group : job.task_groups) {
        for (const model::Task& task : group.tasks) {
            for (const TaskMount& mount : mounts_of(group, task)) {
                if (mount.volume != nullptr && mount.is_writable) {
                    out.insert(mount.source);
                }
            }
        }
    }
    for (const std::string& kind : database_kinds(job)) {
        out.insert(fmt::format("{}-{}_data", job.id, kind));
    }
    return out;
}

std::string exclusive_resource(const model::TaskGroup& group) {
    for (const model::Task& task : group.tasks) {
        for (const TaskMount& mount : mounts_of(group, task)) {
            if (mount.volume != nullptr || !mount.source.contains('/')) {
                return fmt::format("{} stores data in the volume {}", task.name, mount.source);
            }
        }
    }
    return group.networks.empty() || group.networks.front().reserved_ports.empty()
               ? ""
               : fmt::format(
                     "{} uses the static port {}",
                     group.name,
                     group.networks.front().reserved_ports.front().value
                 );
}

}  // namespace nl::release
