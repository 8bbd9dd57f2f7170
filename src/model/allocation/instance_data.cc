#include "model/allocation/instance_data.h"

#include "model/runs/steps.h"

#include <fmt/format.h>

#include <algorithm>

namespace nl::model {

bool has_sticky_disk(const TaskGroup& group) {
    return group.ephemeral_disk && (group.ephemeral_disk->sticky || group.ephemeral_disk->migrate);
}

bool migrates_disk(const TaskGroup& group) {
    return group.ephemeral_disk && group.ephemeral_disk->migrate;
}

std::string volume_source(const VolumeRequest& request, std::uint64_t name_index) {
    return request.per_alloc ? fmt::format("{}[{}]", request.source, name_index) : request.source;
}

bool writes_host_volume(const VolumeRequest& request) {
    return request.type == "host" && !request.read_only;
}

bool is_only_writer(const VolumeRequest& request) {
    return writes_host_volume(request) && request.access_mode == "single-node-single-writer";
}

bool stores_service_data(const Job& job, const TaskGroup& group, const VolumeRequest& request) {
    return writes_host_volume(request) && request.access_mode != "single-node-multi-writer" &&
           job.type != "system" && type_of(job, group) == "service";
}

bool stores_instance_data(const Job& job, const TaskGroup& group, const VolumeRequest& request) {
    return stores_service_data(job, group, request) && (group.count <= 1 || request.per_alloc);
}

bool has_instance_data(const Job& job, const TaskGroup& group) {
    return has_sticky_disk(group) || std::ranges::any_of(group.volumes, [&](const auto& entry) {
               return stores_instance_data(job, group, entry.second);
           });
}

bool has_started(const TaskState& task) {
    // Only the newest events are stored, but a task with more than that has started or restarted.
    return !task.started_at.is_zero() || task.restarts > 0 ||
           std::ranges::any_of(task.events, [](const TaskEvent& event) {
               return event.type == "Task Setup" || event.type == kDiskEvent;
           });
}

}  // namespace nl::model
