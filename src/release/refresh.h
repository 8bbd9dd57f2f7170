#pragma once
// Plans `refresh`, which restores production's backups into an environment.

#include "base/error.h"
#include "model/job/job.h"
#include "release/project.h"

#include <string>
#include <vector>

namespace nl::release {

struct RefreshedVolume {
    /// The environment's job that writes to it.
    std::string job{};
    /// The names of production's volume and of the environment's.
    std::string from{};
    std::string to{};
    /// The task that runs PostgreSQL on it; empty if there is none.
    std::string postgres_task{};
};

/// Pairs the volumes that the same task writes at the same path. `copy` is a job of an environment,
/// and `production` is its counterpart. Errors: Conflict if the copy writes production's data.
Result<std::vector<RefreshedVolume>> plan_refresh(
    const model::Job& copy, const model::Job& production, const Project& project
);

}  // namespace nl::release
