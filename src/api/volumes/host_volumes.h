#pragma once
// The creation of a dynamic host volume, for routes other than its own.

#include "api/volumes/volume_users.h"

#include <string_view>

namespace nl::api {

/// The parameter of a volume that a job's registration has created. Its value is the job's ID.
inline constexpr std::string_view kCreatedByJob = "created_by_job";

/// Creates the volume on its node_id, or registers the directory host_path if that is set. The
/// caller has checked the permissions.
Outcome create_volume_of_job(model::HostVolume volume, const Context& context, NextVolumeStep next);

}  // namespace nl::api
