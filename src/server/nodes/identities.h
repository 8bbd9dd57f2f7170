#pragma once
// The identity of a workload, made when it is first asked for: what its token says of an allocation
// and one of its tasks or services. Pure; the keys and the time come in. Whoever hands identities
// to nodes calls this with the leader's active key. Source: Nomad's workload identity claims.

#include "base/error.h"
#include "base/time.h"
#include "model/job/task_blocks.h"
#include "policy/identity.h"
#include "state/alloc_row.h"
#include "state/rows.h"
#include "state/snapshot.h"

#include <functional>
#include <string>
#include <string_view>

namespace nl::server {

/// The identity every task has: for the servers themselves, without an end of its own.
inline constexpr std::string_view kDefaultIdentity = "default";

struct IdentityRequest {
    /// Of a task; or of a service of the group, when `identity.service_name` is set.
    std::string task;
    /// Name, audience and TTL as the job gives them; a name of "" is the default identity.
    model::WorkloadIdentity identity;
    std::string region = "global";
    /// The cluster's issuer, or "".
    std::string issuer;
    /// A fresh id for this token.
    std::string token_id;
    /// As extra_claims() makes them.
    StringMap extra_claims{};
};

/// What the allocation's namespace adds to an identity: its required claims, and those of its
/// optional ones that the identity names; and what the servers' configuration adds to one for
/// Vault; with ${job.id}, ${node.pool}, ${job.meta.KEY} and so on filled in.
StringMap extra_claims(
    const state::Snapshot& snapshot,
    const state::AllocView& alloc,
    const std::string& task,
    const model::WorkloadIdentity& identity,
    const StringMap& of_vault = {}
);

/// Errors: NotFound: the allocation has no such task; FailedPrecondition: it has ended.
Result<policy::Claims> claims_of(
    const state::AllocView& alloc, const IdentityRequest& request, WallTime now
);

/// Only the servers look at such an identity: the default one, where no task can read its token.
bool is_for_servers(const model::WorkloadIdentity& identity);

/// Claims, signed: an identity for the servers with Ed25519, all others with RSA, which every
/// verifier knows and jwks.json publishes. Errors: as claims_of; Unavailable while the key has no
/// RSA part.
Result<std::string> identity_token(
    const state::AllocView& alloc,
    const IdentityRequest& request,
    const policy::RootKey& key,
    WallTime now
);

/// Tells of an allocation whether it lives and may hold an identity that this root key signed: the
/// key signed until another took its place, and a task keeps its identity while it runs.
std::function<bool(const state::AllocView& alloc)> may_hold_identity_of(
    const state::Snapshot& snapshot, const state::RootKeyRow& key
);
/// Whether there is any such allocation.
bool has_signed_for_living(const state::Snapshot& snapshot, const state::RootKeyRow& key);

}  // namespace nl::server
