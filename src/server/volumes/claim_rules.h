#pragma once
// What follows from the state for a claim of a CSI volume: whether it is still needed, what it
// waits for, and what its node and its users are told. The leader acts on this (volume_claims.h),
// and the API shows it, so both say the same. Pure.

#include "model/csi.h"
#include "protocol/csi_calls.h"
#include "state/snapshot.h"

#include <string>

namespace nl::server {

enum class ClaimStep : unsigned char {
    /// Its allocation uses the volume.
    InUse,
    /// It still does, but is being stopped.
    Stopping,
    Attach,
    /// The allocation has ended; its node has to confirm that the volume is unmounted.
    AwaitUnmount,
    /// The node is lost, and stops the tasks by itself (`stop_on_client_after`) until `not_before`.
    AwaitStop,
    /// Nothing on the node has to be waited for.
    Release,
    Detach,
};
struct NextClaimStep {
    ClaimStep step{};
    WallTime not_before{};
    /// From the loss until then.
    Duration wait{};
    /// The scheduler has not given the allocation up yet: it goes on if its node returns.
    bool may_return{};
};
NextClaimStep next_step(const state::Snapshot& snapshot, const model::CSIClaim& claim);

/// Removed, down or disconnected.
bool is_node_lost(const state::Snapshot& snapshot, const Uuid& node);

/// The claim that the allocation asks for, as far as its job says it.
model::CSIClaim asked_claim(const state::AllocView& alloc, const model::VolumeRequest& request);
/// With what the plugins say. Errors: why it cannot be made now.
Result<model::CSIClaim> completed_claim(
    const state::Snapshot& snapshot, const model::CSIVolume& volume, model::CSIClaim claim
);

/// What calls about the claim begin with; the volume has no secrets in it yet.
protocol::CsiRequest claim_request(
    const state::Snapshot& snapshot, const model::CSIVolume& volume, const model::CSIClaim& claim
);
/// What the allocation's node is told of the volume, without its secrets. Errors: PermissionDenied:
/// the allocation does not ask for it.
Result<protocol::CsiGrant> grant_of(
    const state::Snapshot& snapshot, const state::AllocView& alloc, const std::string& volume_id
);

/// For people.
struct ClaimWords {
    /// attaching, held, unmounting, lost or detaching.
    std::string state;
    /// What is being tried; "" while it is simply used.
    std::string doing;
    /// What a person can do; "" if nothing is needed.
    std::string advice;
};
ClaimWords claim_words(
    const state::Snapshot& snapshot, const model::CSIVolume& volume, const model::CSIClaim& claim
);

}  // namespace nl::server
