#pragma once
// What the servers' configuration says of Vault, read from the form in which agent/self shows it:
// the identities that jobs get to log in with, and what those say beyond a workload's own claims.

#include "api/context.h"
#include "model/job/job.h"
#include "model/job/task_blocks.h"
#include "model/namespace.h"

#include <map>
#include <string>
#include <vector>

namespace nl::api {

struct VaultUse {
    /// Clusters that jobs may name.
    std::vector<std::string> clusters;
    /// By cluster; only of those with a default_identity.
    std::map<std::string, model::WorkloadIdentity> identities;
};
VaultUse vault_use(const AgentView& agent);

/// Claims for an identity that is for Vault ("vault_CLUSTER"), with ${...} as it is written; none
/// for any other.
StringMap vault_claims(const AgentView& agent, const std::string& identity);

/// Tasks that name no cluster of their own get their namespace's.
void choose_vaults(model::JobSpec& job, const model::Namespace& ns);
/// Why the namespace does not let the job use a cluster that it names; "" if it does.
std::string refused_vault(const model::Job& job, const model::Namespace& ns);

}  // namespace nl::api
