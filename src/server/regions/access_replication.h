#pragma once
// What all regions share, and how one region takes it over from the authoritative one: the two
// states are compared, and what differs is written or deleted here. Which region is asked, and
// when, is the agent's business (agent/regions/access_replication.h).

#include "base/time.h"
#include "model/acl.h"
#include "model/namespace.h"
#include "model/node_pool.h"
#include "model/quota.h"
#include "model/sentinel_policy.h"
#include "state/command.h"
#include "state/snapshot.h"

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

namespace nl::server {

/// Rows without the indexes of their region, which mean nothing in another one. A list that is not
/// there says nothing: what a region holds of that kind then stays as it is.
struct GlobalObjects {
    std::optional<std::vector<model::QuotaSpec>> quotas{};
    /// Without the built-in ones.
    std::optional<std::vector<model::NodePool>> node_pools{};
    std::optional<std::vector<model::Namespace>> namespaces{};
    std::optional<std::vector<model::SentinelPolicy>> sentinel_policies{};
    std::optional<std::vector<model::ACLPolicy>> policies{};
    std::optional<std::vector<model::ACLRole>> roles{};
    /// Global ones, with their secrets.
    std::optional<std::vector<model::ACLToken>> tokens{};
    std::optional<std::vector<model::ACLAuthMethod>> auth_methods{};
    std::optional<std::vector<model::ACLBindingRule>> binding_rules{};

    NL_FIELDS(
        GlobalObjects,
        (1, quotas),
        (2, node_pools),
        (3, namespaces),
        (4, sentinel_policies),
        (5, policies),
        (6, roles),
        (7, tokens),
        (8, auth_methods),
        (9, binding_rules)
    )
};

/// `with_access`: also policies, roles, tokens, auth methods and binding rules, which a region
/// without ACLs neither tells nor takes over.
GlobalObjects global_objects(const state::Snapshot& state, bool with_access);

/// Takes the lists that `news` has.
void update(GlobalObjects& held, GlobalObjects news);

/// One command on the way from what a region holds to what it should hold.
struct ReplicationStep {
    state::Command command;
    /// For people: `policy "ops"`, `12 tokens`. Names no secret.
    std::string what;
    std::size_t written = 0;
    std::size_t deleted = 0;
};

struct ReplicationLimits {
    /// Of the rows in one command; a single row may be larger.
    std::size_t rows_max = 256;
    std::size_t bytes_max = 256U << 10;
};

/// What makes `ours` the same as `theirs`, in the order in which it is to be applied: rights that
/// were withdrawn go first, and nothing is written before what it refers to. What the state may
/// refuse to delete, because something here still uses it, has a command of its own. Tokens that
/// have expired are left to the garbage collection of each region.
std::vector<ReplicationStep> replication_steps(
    const GlobalObjects& theirs,
    const GlobalObjects& ours,
    WallTime now,
    const ReplicationLimits& limits = {}
);

}  // namespace nl::server
