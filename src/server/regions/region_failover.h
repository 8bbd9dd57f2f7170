#pragma once
// Which region runs a job that runs in one region at a time (`multiregion { failover { } }`).
//
// The regions agree by terms, as Raft's servers do on a leader: a region that runs the job, or
// wants to, writes a later term with its own name, and each region keeps the latest one it has
// heard of. It starts the job when every region that may still run it has said that nothing of it
// is left there, or has not been heard of for lost_after.
//
// With stop_after a region starts the job, and goes on with it, only while more than half of all
// regions (itself included) keep its term and have answered it within half of stop_after; the other
// half is for nodes that lose the region's servers. A region that helped another one to start has
// heard nothing of the first for lost_after, and answers it with the new term from then on. Any two
// majorities have a region in common, so the first one has stopped before the second one starts.
// A region that comes back still has the job as one that it runs. It places nothing of it
// (is_held_back), stops it, and begins anew if the others still leave it to this one.

#include "base/time.h"
#include "model/job/region_job.h"
#include "state/snapshot.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace nl::server {

/// Another region as this one knows it, with regard to one job.
struct OtherRegion {
    std::string name;
    /// Since its leader was last heard, and since the last report was sent that it has answered.
    Duration silent;
    Duration acked;
    /// It keeps the same generation and term of the job.
    bool agrees{false};
    /// It agrees, and no allocation of the job is left there.
    bool idle{false};
    /// For how long it has heard nothing of each region.
    std::vector<std::pair<std::string, Duration>> misses;
};

enum class FailoverStep : unsigned char {
    None,
    /// Begin to run the job here.
    Begin,
    /// Stop it: too few regions are left that would not start it.
    Rest,
    /// The region that should run it is lost: it is this one's turn.
    TakeOver,
};

struct FailoverView {
    const model::RegionJob& row;
    std::string_view region;
    /// All regions but this one, in the job's order; regions that the job does not name any more
    /// come last.
    std::vector<OtherRegion> others;
    /// How many regions the job names.
    std::size_t regions{0};
    /// Since the state last noted that enough others agreed.
    Duration since_reached;
    /// For how long this server has led the region.
    Duration led;
};

FailoverStep failover_step(const FailoverView& view);

/// Since when enough others have agreed, as their answers tell; the longest time there is if they
/// do not.
Duration since_agreed(const FailoverView& view);

/// Whether the job must never run in two regions.
bool is_strict(const model::RegionJob& row);

/// Whether nothing of the job may be placed now: it, or the job that launched it, must never run in
/// two regions, and the state does not say that the others still leave it to this one.
bool is_held_back(const state::Snapshot& snapshot, const model::Job& job, WallTime now);

}  // namespace nl::server
