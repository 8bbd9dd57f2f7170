#pragma once
// Admission policies at the doors of the API: each handler that stores a job or volume asks here,
// with the object as it would be stored. Source: Nomad's Sentinel policy reference.

#include "api/access/access.h"
#include "api/context.h"
#include "base/error.h"
#include "base/value.h"
#include "model/csi.h"
#include "model/host_volume.h"
#include "model/job/job.h"

#include <string>
#include <vector>

namespace nl::api {

/// Whether the policies let the job pass, and what they warn of. `overrides`: the caller sets
/// soft-mandatory policies aside. `existing` may be null. Errors: PermissionDenied for who may not
/// override, else Internal with the policies, their rules and the values.
Result<std::vector<std::string>> admit_job(
    const model::Job& job, const model::Job* existing, bool overrides, const Context& context
);
Result<std::vector<std::string>> admit_host_volume(
    const model::HostVolume& volume,
    const model::HostVolume* existing,
    bool overrides,
    const Context& context
);
Result<std::vector<std::string>> admit_csi_volume(
    const model::CSIVolume& volume,
    const model::CSIVolume* existing,
    bool overrides,
    const Context& context
);

/// Whether the caller's policies have the capability in a `sentinel` block, such as sentinel-read.
bool may_sentinel(const Context& context, const Caller& caller, std::string_view capability);

/// Adds to Nomad's text for warnings, which may be "".
std::string with_warnings(std::string text, const std::vector<std::string>& more);

}  // namespace nl::api
