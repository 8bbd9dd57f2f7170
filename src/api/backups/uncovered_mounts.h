#pragma once

#include "api/context.h"
#include "base/value.h"

namespace nl::api {

/// Returns the writable mounts of services that neither cluster backups nor a schedule cover, in
/// the jobs that the caller may read. `excluded` names the volumes that cluster backups leave out.
/// Each is an object with Namespace, JobID, Kind, Source and Remedy.
Value::List uncovered_mounts(const std::vector<std::string>& excluded, const Context& context);

}  // namespace nl::api
