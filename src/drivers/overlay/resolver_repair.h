#pragma once
// Gives the private resolver to tasks that were started without it.

#include "base/uuid.h"
#include "model/job/resources.h"

#include <string>

namespace nl::drivers {

/// Rewrites each resolv.conf that the drivers keep for the allocation under `state_dir`, if it has
/// the settings `outdated`. A task with settings of its own keeps them. The tasks see the change at
/// once. Failures are logged.
void repair_resolver_files(
    const std::string& state_dir,
    const Uuid& alloc,
    const model::DNSConfig& outdated,
    const model::DNSConfig& dns
);

}  // namespace nl::drivers
