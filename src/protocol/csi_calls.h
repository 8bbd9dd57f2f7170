#pragma once
// What servers and nodes say to each other of CSI volumes. Servers reach a plugin through a node
// that runs it (kCsiCall); a node learns by a watch whether an allocation may mount a volume
// (kVolumeWatch). Requests and grants hold secrets. Plain values, no behaviour.

#include "base/codec.h"
#include "base/fields.h"
#include "base/uuid.h"
#include "model/csi.h"
#include "protocol/node_calls.h"
#include "protocol/node_watches.h"

#include <cstdint>
#include <string>
#include <vector>

namespace nl::protocol {

/// `path` is a CsiRequest, encoded; the one item is a CsiAnswer.
inline constexpr auto kCsiCall = static_cast<CallMethod>(60);
/// `name` is the volume's id; the answer is a CsiGrant.
inline constexpr auto kVolumeWatch = static_cast<WatchKind>(7);

/// How long a plugin may take for one call.
inline constexpr Duration kCsiCallTimeout = minutes(2);

/// Those without a comment are the calls of the CSI specification. Numbers travel.
enum class CsiMethod : unsigned char {
    CreateVolume = 0,
    DeleteVolume = 1,
    ValidateVolumeCapabilities = 2,
    ControllerPublishVolume = 3,
    ControllerUnpublishVolume = 4,
    ControllerExpandVolume = 5,
    ListVolumes = 6,
    CreateSnapshot = 7,
    DeleteSnapshot = 8,
    ListSnapshots = 9,
    NodeStageVolume = 20,
    NodePublishVolume = 21,
    NodeUnpublishVolume = 22,
    NodeUnstageVolume = 23,
    NodeExpandVolume = 24,
    /// Answered when the allocation has ended on the node and the volume is unmounted for it, or
    /// with the reason why unmounting fails.
    AwaitUnmounted = 40,
};

/// Each method reads the few it needs.
struct CsiRequest {
    CsiMethod method{};
    std::string plugin_id{};
    /// With its secrets in clear, and without claims. Calls about one use have that use as its only
    /// capability, and the job's mount options in the volume's.
    model::CSIVolume volume{};
    Uuid alloc_id{};
    std::string external_node_id{};
    bool read_only{};
    StringMap publish_context{};
    /// As the plugin sees them; the node fills them in.
    std::string staging_path{};
    std::string target_path{};
    /// Id, name and parameters.
    model::CSISnapshot snapshot{};
    std::int64_t max_entries{};
    std::string starting_token{};
    NL_FIELDS(
        CsiRequest,
        (1, method),
        (2, plugin_id),
        (3, volume),
        (4, alloc_id),
        (5, external_node_id),
        (6, read_only),
        (7, publish_context),
        (8, staging_path),
        (9, target_path),
        (10, snapshot),
        (11, max_entries),
        (12, starting_token)
    )
};

struct CsiAnswer {
    std::string external_id{};
    std::int64_t capacity{};
    /// Of the volume, or what attaching it gave.
    StringMap context{};
    std::vector<model::CSITopology> topologies{};
    bool node_expansion_required{};
    std::vector<model::CSIVolumeExternalStub> volumes{};
    std::vector<model::CSISnapshot> snapshots{};
    std::string next_token{};
    NL_FIELDS(
        CsiAnswer,
        (1, external_id),
        (2, capacity),
        (3, context),
        (4, topologies),
        (5, node_expansion_required),
        (6, volumes),
        (7, snapshots),
        (8, next_token)
    )
};

struct CsiGrant {
    /// The create_index of the claim that the allocation holds; 0: it holds none. Whoever has
    /// mounted the volume and is told another has lost it.
    Index claim{};
    /// It will not get one.
    bool refused{};
    /// Why it holds none.
    std::string why{};
    /// All that staging and publishing take but method and paths.
    CsiRequest use{};
    /// Allocations of this node that have a claim.
    std::vector<Uuid> holders{};
    NL_FIELDS(CsiGrant, (1, claim), (2, refused), (3, why), (4, use), (5, holders))
};

}  // namespace nl::protocol
