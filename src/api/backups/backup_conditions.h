#pragma once
// What backups contribute to the list of conditions (api/verdicts/conditions.h).

#include "api/context.h"
#include "server/verdicts/condition.h"

#include <vector>

namespace nl::api {

/// Returns the open conditions of all namespaces. It is called every few seconds.
std::vector<server::Condition> backup_conditions(const Context& context);

}  // namespace nl::api
