#include "model/allocation/instance_data.h"

#include "model/runs/steps.h"

#include <fmt/format.h>

#include <algorithm>

namespace nl::model {
namespace {

bool is_only_mounted_read_only(const TaskGroup& group, const VolumeRequest& request) {
    bool is_mounted = false;
    for (const Task& task : group.tasks) {
        // Such a task needs no mount to write the directory.
        if (task.driver == "raw_exec") {
            return false;
        }
        for (const VolumeMount& mount : task.volume_mounts) {
            const auto mounted = group.volumes.find(mount.volume);
            if (mounted != group.volumes.end() && mounted->second.source == request.source) {
                if (!mount.read_only) {
                    return false;
                }
                is_mounted = true;
            }
        }
    }
    return is_mounted;
}

}  // namespace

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
    return writes_host_volume(request) &&
           (request.access_mode != "single-node-multi-writer" || request.create) &&
           job.type != "system" && type_of(job, group) == "service" &&
           !is_only_mounted_read_only(group, request);
}

bool stores_instance_data(const Job& job, const TaskGroup& group, const VolumeRequest& request) {
    return stores_service_data(job, group, request) && (group.count <= 1 || request.per_alloc);
}

bool has_instance_data(const Job& job, const TaskGroup& group) {
    return has_sticky_disk(group) || std::ranges::any_of(group.volumes, [&](const auto& entry) {
               return stores_instance_data(job, group, entry.second);
           });
}

bool has_single_writer_data(const TaskGroup& group) {
    return has_sticky_disk(group) || std::ranges::any_of(group.volumes, [](const auto& entry) {
               const VolumeRequest& request = entry.second;
               const bool writes_csi_alone = request.type == "csi" && !request.read_only &&
                                             request.access_mode != "multi-node-multi-writer";
               return is_only_writer(request) || writes_csi_alone;
           });
}

bool starts_successor_first(const Job& job, const TaskGroup& group) {
    return job.type == "service" && !runs_to_completion(job, group) && group.update &&
           group.update->canary > 0 && !has_single_writer_data(group);
}

Duration stop_on_client_after(const TaskGroup& group) {
    if (group.disconnect && group.disconnect->stop_on_client_after) {
        return *group.disconnect->stop_on_client_after;
    }
    return group.stop_after_client_disconnect.value_or(Duration{});
}

Duration lease_of(const TaskGroup& group) {
    const Duration after = stop_on_client_after(group);
    if (after.ns <= 0) {
        return {};
    }
    // A node's status time has one-second resolution, and services are deregistered first.
    Duration stopping = seconds(2) + group.shutdown_delay.value_or(Duration{});
    // Leaders, main tasks and sidecars stop in sequence.
    for (const Task& task : group.tasks) {
        stopping = stopping + task.shutdown_delay + task.kill_timeout;
    }
    return after + stopping;
}

bool has_started(const TaskState& task) {
    // Only the newest events are stored, but a task with more than that has started or restarted.
    return !task.started_at.is_zero() || task.restarts > 0 ||
           std::ranges::any_of(task.events, [](const TaskEvent& event) {
               return event.type == "Task Setup" || event.type == kDiskEvent;
           });
}

}  // namespace nl::model
