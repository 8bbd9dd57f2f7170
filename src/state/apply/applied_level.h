#pragma once
// The feature levels (state/features.h) from which commands are applied differently. Commands may
// depend on the level, because it changes at the same index on all servers.
//
// These rules are permanent. A server replays old entries when it opens old data, and under other
// rules it would change acknowledged results, and diverge from servers with a later snapshot.

#include "state/tables.h"

#include <algorithm>
#include <cstdint>

namespace nl::state {

/// From this level on, writes that exceed a storage quota are rejected.
inline constexpr std::uint64_t kStorageQuotaLevel = 4;
/// Runs are stored.
inline constexpr std::uint64_t kLevelOfRuns = 3;
/// Configurations record when they were first set.
inline constexpr std::uint64_t kCreatedConfigLevel = 4;
/// Node classes are written as Nomad writes them.
inline constexpr std::uint64_t kDecimalClassLevel = 4;
/// The state has the health of every service.
inline constexpr std::uint64_t kLevelOfHealth = 5;
/// Services claim the volumes they write without `sticky = true`.
inline constexpr std::uint64_t kLevelOfDefaultClaims = 7;
/// A run never takes the ID of another run of the same command.
inline constexpr std::uint64_t kLevelOfDistinctRuns = 7;
/// Versions that are in use are never pruned.
inline constexpr std::uint64_t kLevelOfVersionsInUse = 7;
/// A bootstrap token replaces the token that has its secret.
inline constexpr std::uint64_t kReplacedSecretLevel = 7;
/// Stopped allocations and sticky disks have records.
inline constexpr std::uint64_t kInstanceRecordsLevel = 9;
/// A change that only steers an array amends its version.
inline constexpr std::uint64_t kLevelOfAmendments = 9;
/// An allocation that reconnects gives up its follow-up evaluation.
inline constexpr std::uint64_t kLevelOfCanceledFollowUps = 9;
/// An allocation is not given up as lost once its node can confirm stops again.
inline constexpr std::uint64_t kLevelOfOutdatedLosses = 9;
/// Allocations may have planned replacements.
inline constexpr std::uint64_t kLevelOfPlannedReplacements = 9;
/// A node keeps the event with the reason why it takes no work, however many follow.
inline constexpr std::uint64_t kLevelOfKeptReasons = 14;
/// Finished items have records.
inline constexpr std::uint64_t kItemRecordsLevel = 10;
/// A launch replaces a recorded one in the far future.
inline constexpr std::uint64_t kLevelOfCorrectedLaunches = 10;
/// Health counts only for the job version that the node has judged.
inline constexpr std::uint64_t kLevelOfVersionedHealth = 10;
/// An item's record has its cores and GPUs.
inline constexpr std::uint64_t kHeldCoresLevel = 12;
/// Submitted items have numbers.
inline constexpr std::uint64_t kItemNumbersLevel = 12;
/// A failed deployment may still succeed.
inline constexpr std::uint64_t kLevelOfRecoveredDeployments = 12;
/// A job's summary has the faults of its nodes.
inline constexpr std::uint64_t kNodeFaultsLevel = 12;
/// Resuming a running array retries its failed items.
inline constexpr std::uint64_t kRetryLevel = 12;
/// An item's record has the size of its output.
inline constexpr std::uint64_t kStdoutBytesLevel = 12;
/// Resuming a running submission with new limits amends its version.
inline constexpr std::uint64_t kArrayRepairsLevel = 13;
/// Services claim static volumes, and the volumes with several writers that their jobs create.
inline constexpr std::uint64_t kStaticClaimsLevel = 15;
/// Pruning keeps the last release that worked, however often the job was scaled since.
inline constexpr std::uint64_t kKeptReleaseLevel = 15;
/// New inputs at the end of a running array amend its version.
inline constexpr std::uint64_t kAddedInputsLevel = 15;

inline std::uint64_t feature_level(const Tables& tables) {
    const ClusterMeta* meta = tables.cluster_meta.find<Only<ClusterMeta>>(TextKey{});
    return meta == nullptr ? 1 : std::max<std::uint64_t>(meta->feature_level, 1);
}

}  // namespace nl::state
