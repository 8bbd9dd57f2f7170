#pragma once
// A service can select the instance that has a role, such as a database's primary. Its checks then
// fail on the other instances without anything being wrong. Internal to server/verdicts.

#include "model/job/job.h"

#include <set>
#include <string>

namespace nl::server::verdicts {

using ServiceNames = std::set<std::string, std::less<>>;

/// Returns the services whose checks all have `on_update = "ignore"`, in groups whose health other
/// checks decide. Without those, such a check may be the only sign of a broken instance.
ServiceNames role_services(const model::Job& job);

}  // namespace nl::server::verdicts
