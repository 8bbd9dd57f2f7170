#include "client/one_writer.h"

#include "client/environment/task_env.h"
#include "model/allocation/instance_data.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

namespace nl::client {
namespace {

constexpr std::size_t kShortAllocId = 8;

bool are_of_one_job(const model::Allocation& a, const model::Allocation& b) {
    return a.job_id == b.job_id && a.namespace_ == b.namespace_;
}

std::vector<std::int64_t> host_ports_of(const model::Allocation& alloc) {
    std::vector<std::int64_t> out;
    if (!alloc.allocated_resources) {
        return out;
    }
    if (const auto& shared = alloc.allocated_resources->shared) {
        for (const auto& port : shared->ports) {
            if (!port.ignore_collision) {
                out.push_back(port.value);
            }
        }
    }
    for (const auto& [name, task] : alloc.allocated_resources->tasks) {
        for (const auto& network : task.networks) {
            for (const auto& port : network.reserved_ports) {
                out.push_back(port.value);
            }
        }
    }
    return out;
}

bool is_static_port(const model::TaskGroup& group, std::int64_t port) {
    return std::ranges::any_of(group.networks, [&](const model::NetworkResource& network) {
        return std::ranges::count(network.reserved_ports, port, &model::Port::value) > 0;
    });
}

std::string source_for(const model::Allocation& alloc, const model::VolumeRequest& request) {
    return model::volume_source(request, static_cast<std::uint64_t>(alloc_index(alloc.name)));
}

/// Both requests write the same volume.
bool excludes_writer(
    const model::Allocation& alloc,
    const model::VolumeRequest& own,
    const Neighbor& other,
    const model::VolumeRequest& theirs
) {
    if (model::is_only_writer(own) || model::is_only_writer(theirs)) {
        return other.is_admitted;
    }
    const auto either_is = [&](std::string_view mode) {
        return own.access_mode == mode || theirs.access_mode == mode;
    };
    // Without an access mode, unrelated jobs may well share a directory such as /var/run.
    return other.is_stopping && !either_is("single-node-multi-writer") &&
           (either_is("single-node-writer") || are_of_one_job(alloc, other.alloc));
}

/// Returns a description of something that only one of the two may use, or "".
std::string contested_resource(
    const model::Allocation& alloc, const model::TaskGroup& group, const Neighbor& other
) {
    for (const auto& [own_label, own] : group.volumes) {
        for (const auto& [their_label, theirs] : other.group.volumes) {
            if (model::writes_host_volume(own) && model::writes_host_volume(theirs) &&
                source_for(alloc, own) == source_for(other.alloc, theirs) &&
                excludes_writer(alloc, own, other, theirs)) {
                return fmt::format("volume \"{}\"", source_for(alloc, own));
            }
        }
    }
    // After a power failure, the node may have forgotten that a predecessor was stopping. Two
    // copies of a group have the same static port only if one has taken the other's place.
    const bool may_be_predecessor =
        other.is_admitted && are_of_one_job(alloc, other.alloc) && group.name == other.group.name &&
        group.networks == other.group.networks && other.alloc.create_index < alloc.create_index;
    if (!other.is_stopping && !may_be_predecessor) {
        return "";
    }
    if (other.is_stopping && model::has_sticky_disk(group) && are_of_one_job(alloc, other.alloc) &&
        alloc.name == other.alloc.name) {
        return "the sticky disk";
    }
    const std::vector<std::int64_t> taken = host_ports_of(other.alloc);
    for (const std::int64_t port : host_ports_of(alloc)) {
        if (std::ranges::find(taken, port) != taken.end() &&
            (other.is_stopping || is_static_port(group, port))) {
            return fmt::format("port {}", port);
        }
    }
    return "";
}

}  // namespace

bool may_have_to_wait(const model::Allocation& alloc, const model::TaskGroup& group) {
    return !alloc.previous_allocation.is_nil() || !alloc.preempted_allocations.empty() ||
           !group.volumes.empty() || model::has_sticky_disk(group) || !host_ports_of(alloc).empty();
}

std::optional<std::string> reason_to_wait(
    const model::Allocation& alloc, const model::TaskGroup& group, const Neighbor& other
) {
    const std::string resource = contested_resource(alloc, group, other);
    const auto& preempted = alloc.preempted_allocations;
    if (resource.empty() && other.alloc.id != alloc.previous_allocation &&
        std::ranges::find(preempted, other.alloc.id) == preempted.end()) {
        return std::nullopt;
    }
    return fmt::format(
        "Waiting for allocation {} to stop{}",
        other.alloc.id.str().substr(0, kShortAllocId),
        resource.empty() ? "" : " using " + resource
    );
}

std::optional<std::string> reason_to_wait_for_port(
    const model::Allocation& alloc, const model::Allocation& ended
) {
    const std::vector<std::int64_t> taken = host_ports_of(ended);
    for (const std::int64_t port : host_ports_of(alloc)) {
        if (std::ranges::find(taken, port) != taken.end()) {
            return fmt::format(
                "Waiting for the driver to remove the task of allocation {}, which may still use "
                "port {}",
                ended.id.str().substr(0, kShortAllocId),
                port
            );
        }
    }
    return std::nullopt;
}

}  // namespace nl::client
