#pragma once
// Makes the claims of CSI volumes follow from the allocations: takes one for each allocation that
// asks, oldest first, has the volume attached, and when the allocation has ended or its node is
// lost works the claim off until the plugin has confirmed every step (claim_rules.h says which is
// next).
//
// A step is written down only after its call has succeeded, and calls may be repeated, so a new
// leader needs nothing but the state. One command is on its way for each volume, and one call of
// the controller for each volume and node.
//
// Owned by server::Leader, alive only while leading.

#include "server/nodes/node_streams.h"
#include "server/volumes/claim_rules.h"
#include "state/commands/csi.h"
#include "state/effects.h"
#include "state/snapshot.h"

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace nl::server {

/// After a failure: the first wait, which doubles, and the longest.
inline constexpr Duration kClaimRetryFirst = milliseconds(250);
inline constexpr Duration kClaimRetryMax = seconds(10);
/// Failures of attaching that may pass, before the allocation fails. Releasing is never given up.
inline constexpr int kAttachTriesMax = 30;
/// Calls of this duty on one node, and new claims in one command.
inline constexpr std::size_t kMaxClaimCallsOfNode = 64;
inline constexpr std::size_t kMaxNewClaims = 256;

class VolumeClaims {
public:
    /// Namespace and id.
    using Key = std::pair<std::string, std::string>;
    struct Output {
        /// Each ends in proposal_ended().
        std::vector<state::commands::CsiClaimsChange> propose;
        std::vector<CallOpen> open;
        std::vector<std::uint64_t> stop;
    };

    /// `open` decrypts the secrets of volumes; null where there are none.
    explicit VolumeClaims(NodeStreams::OpenVariable open) : open_(std::move(open)) {}

    void rebuild(const state::Snapshot& snapshot);
    /// `snapshot` is the state after. Gives the nodes on which more can be placed now.
    std::set<Uuid> applied(const state::Effects& effects, const state::Snapshot& snapshot);
    void proposal_ended(const Key& volume, bool applied, Instant now);

    /// Its calls have numbers of their own.
    static bool owns_call(std::uint64_t call) { return call >= kFirstCall; }
    void call_output(const CallOutput& output);
    void call_finished(const CallFinished& finished, Instant now);

    Output tick(const state::Snapshot& snapshot, Instant now, WallTime wall);
    Instant next_deadline() const { return due_.empty() ? Instant::max() : due_.begin()->first; }

private:
    static constexpr std::uint64_t kFirstCall = std::uint64_t{1} << 63;

    /// How far a claim has come with what its present state waits for.
    struct Progress {
        Index claim;
        model::CSIClaimState state{};
        /// On its way; 0: none.
        std::uint64_t call{};
        bool confirmed{};
        StringMap publish_context{};
        std::string problem{};
        bool refused{};
        int failures{};
        Instant not_before{};
        /// Of a lost node that stops its tasks by itself: what the calendar said, and when that is
        /// by the clock that nobody sets.
        WallTime stops_at{};
        Instant stopped{};
        /// The plugin says that it is attached elsewhere: a call that was given up may have arrived
        /// late. It is detached from the nodes it was on once more before the next try.
        bool looks_back{};
        std::vector<std::string> detach_first{};
    };
    /// A volume that is not simply in use or free.
    struct Work {
        /// Allocations without a claim, oldest first.
        std::set<std::pair<Index, Uuid>> asking;
        std::map<Uuid, Progress> progress;
        /// External ids of the nodes about which the controller is being asked.
        std::set<std::string> busy_nodes;
        bool proposing{};
        Instant due{Instant::max()};
    };
    struct Asked {
        Key volume;
        Uuid alloc;
        protocol::CsiMethod method{};
        Uuid via;
        /// One of busy_nodes; "" for a call of the node itself.
        std::string external_node;
        Instant until;
        Bytes answer{};
    };
    /// One look at one volume.
    struct Look {
        const state::Snapshot& snapshot;
        Instant now;
        WallTime wall;
        const Key& key;
        const model::CSIVolume& volume;
        Work& work;
        Output& out;
        /// As they are after `change`.
        std::vector<model::CSIClaim> claims;
        state::commands::CsiClaimsChange change;
        Instant again{Instant::max()};
    };

    void note_alloc(const state::AllocView& alloc);
    void look_at(const Key& key, Instant when);
    void look_at_all(bool try_at_once);
    void look_at_claimed(const state::Snapshot& snapshot);
    void end_hopeless_calls(
        const state::Snapshot& snapshot, const Key& key, Instant now, Output& out
    );
    /// False if nothing is left to do for the volume.
    bool go_on(Look& look);
    bool follow_claim(Look& look, const model::CSIClaim& claim);
    void take_claims(Look& look);
    void ask(Look& look, const model::CSIClaim& claim, Progress& progress, ClaimStep step);
    Result<Uuid> address_controller(const Look& look, protocol::CsiRequest& request);
    static void release(Look& look, model::CSIClaim claim, bool may_be_mounted);
    static void failed(Progress& progress, const Error& error, Instant now);

    NodeStreams::OpenVariable open_;
    std::map<Key, Work> work_;
    std::set<std::pair<Instant, Key>> due_;
    std::map<std::uint64_t, Asked> asked_;
    std::map<Uuid, std::size_t> calls_of_node_;
    std::uint64_t next_call_{kFirstCall};
};

/// The volume's secrets in clear. Errors: as `open` says.
Result<StringMap> volume_secrets(
    const state::Snapshot& snapshot,
    const model::CSIVolume& volume,
    const NodeStreams::OpenVariable& open
);

}  // namespace nl::server
