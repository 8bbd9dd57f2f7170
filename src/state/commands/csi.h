#pragma once
// Commands about CSI volumes and their claims.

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

/// Maximum number of previously attached nodes that a volume records.
inline constexpr std::size_t kMaxFormerNodes = 4;

/// Stores a volume's specification and secrets, and preserves its claims and their modes. Rejected
/// if a volume with that ID has a different plugin or external ID.
struct CsiVolumePut {
    static constexpr CommandType kType = CommandType::CsiVolumePut;
    model::CSIVolume volume{};
    /// If set, the command fails with Conflict unless this is the volume's modify_index.
    std::optional<Index> expected{};
    NL_FIELDS(CsiVolumePut, (1, volume), (2, expected))
};

/// Removes a volume. Rejected if it does not exist or has claims. With `force`, only claims of
/// unfinished allocations count.
struct CsiVolumeRemove {
    static constexpr CommandType kType = CommandType::CsiVolumeRemove;
    std::string namespace_{};
    std::string id{};
    bool force{};
    NL_FIELDS(CsiVolumeRemove, (1, namespace_), (2, id), (3, force))
};

/// Updates a volume's claims. Fails with Conflict if the volume has changed since `expected` or a
/// new claim conflicts with another.
struct CsiClaimsChange {
    static constexpr CommandType kType = CommandType::CsiClaimsChange;
    std::string namespace_{};
    std::string id{};
    /// The volume's modify_index on which this change is based.
    Index expected{};
    /// The allocations whose claims are removed, before `put` is applied.
    std::vector<Uuid> remove{};
    /// Claims to store. create_index and `since` of new claims are set on apply.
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
