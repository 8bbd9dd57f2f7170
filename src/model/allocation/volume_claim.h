#pragma once
// Decides which host volumes a group claims, and which group a claim binds.

#include "model/allocation/instance_data.h"
#include "model/host_volume.h"
#include "model/job/job.h"
#include "model/node.h"

#include <algorithm>
#include <string>
#include <string_view>

namespace nl::model {

/// A node whose machine has restarted reports when its agent started, in seconds since the epoch.
inline constexpr const char* kRebootedAtAttribute = "unique.rebooted_at";

/// A node sets this attribute for a static volume that has no data of its own, such as a socket or
/// a directory on a file server.
inline std::string portable_volume_attribute(const std::string& name) {
    return "unique.host_volume." + name + ".portable";
}

inline bool is_portable_volume(const Node& node, const std::string& name) {
    return node.attributes.contains(portable_volume_attribute(name));
}

/// Returns true if the group stays with the volume that it gets, unless that is portable.
inline bool claims_volume(const Job& job, const TaskGroup& group, const VolumeRequest& request) {
    return (request.type == "host" && request.sticky) || stores_instance_data(job, group, request);
}

/// Returns true if, in addition, two versions of the group may not write it at once.
inline bool has_one_writing_version(
    const Job& job, const TaskGroup& group, const VolumeRequest& request
) {
    return claims_volume(job, group, request) && stores_service_data(job, group, request) &&
           request.access_mode != "single-node-multi-writer";
}

/// Returns true if the claim is the group's own, or belongs to a group that the job no longer has.
/// A renamed group thus stays with its data.
inline bool is_claim_of(
    const TaskGroupHostVolumeClaim& claim, const Job& job, std::string_view group
) {
    return claim.job_id == job.id && claim.namespace_ == job.namespace_ &&
           (claim.task_group_name == group ||
            std::ranges::count(job.task_groups, claim.task_group_name, &TaskGroup::name) == 0);
}

}  // namespace nl::model
