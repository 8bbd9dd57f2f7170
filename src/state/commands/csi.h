#pragma once
// Commands about CSI volumes and their claims; proposed only where has_csi_claims()
// (state/features.h).

#include "model/csi.h"
#include "state/command.h"

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

namespace nl::state {
class Applying;
}

namespace nl::state::commands {

/// Nodes that a volume remembers having been detached from.
inline constexpr std::size_t kMaxFormerNodes = 4;

/// Stores a volume's specification and its secrets. Claims, and the modes that follow from them,
/// stay as they are. Refused: one of that id with another plugin or external id.
struct CsiVolumePut {
    static constexpr CommandType kType = CommandType::CsiVolumePut;
    model::CSIVolume volume{};
    /// If set: refused with Conflict unless this is the volume's modify_index.
    std::optional<Index> expected{};
    NL_FIELDS(CsiVolumePut, (1, volume), (2, expected))
};

/// Refused: one that is not there, and one with claims; with `force` only one that an allocation
/// holds which has not ended.
struct CsiVolumeRemove {
    static constexpr CommandType kType = CommandType::CsiVolumeRemove;
    std::string namespace_{};
    std::string id{};
    bool force{};
    NL_FIELDS(CsiVolumeRemove, (1, namespace_), (2, id), (3, force))
};

/// Refused with Conflict: the volume has changed since `expected`, or a new claim and another
/// would exclude each other.
struct CsiClaimsChange {
    static constexpr CommandType kType = CommandType::CsiClaimsChange;
    std::string namespace_{};
    std::string id{};
    /// The modify_index that this was made of.
    Index expected{};
    /// By their allocations; first.
    std::vector<Uuid> remove{};
    /// New ones get their create_index and `since` here.
    std::vector<model::CSIClaim> put{};
    std::optional<WallTime> closed_until{};
    NL_FIELDS(
        CsiClaimsChange,
        (1, namespace_),
        (2, id),
        (3, expected),
        (4, remove),
        (5, put),
        (6, closed_until)
    )
};

Result<void> apply(Applying& a, const CsiVolumePut& command);
Result<void> apply(Applying& a, const CsiVolumeRemove& command);
Result<void> apply(Applying& a, const CsiClaimsChange& command);

}  // namespace nl::state::commands
