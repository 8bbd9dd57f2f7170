#pragma once
// Where a failed deployment goes back to, and the words in which Nomad says so. Pure.

#include "model/allocation/deployment.h"
#include "model/job/job.h"
#include "state/snapshot.h"

#include <memory>
#include <string>

namespace nl::server {

struct Rollback {
    /// The version to register again; null to stay with what there is.
    std::shared_ptr<const model::Job> job;
    /// Of the job that it replaces: what somebody registers or stops meanwhile is left alone.
    Index check_index;
    /// The deployment's description, with what becomes of the job.
    std::string description;
};

/// For a deployment that fails with `description`: the newest stable version, unless that is what
/// runs already or the job was changed or stopped after the deployment's version. `wanted`: whether
/// the groups concerned ask for it.
Rollback plan_rollback(
    const state::Snapshot& snapshot,
    const model::Deployment& deployment,
    std::string description,
    bool wanted
);

}  // namespace nl::server
