#pragma once
// Whether moving an allocation is worth a restart. Scores alone cannot say: each move changes those
// of others, and allocations that follow each other's scores could move for ever. So there is one
// number for the whole placement that every move must raise: the sum, over groups, of what
// separates, spreads and attracts their allocations, and, over nodes, of how well they are filled.
// It is made so that the change by one move follows from that allocation's own surroundings (a
// potential, as in a weighted congestion game), each allocation weighing as much as it takes of the
// cluster. As it only rises, moves come to an end. Pure.

#include "sched/place/fit.h"

#include <cstdint>

namespace nl::sched {

/// By how much a move must raise the number, for an allocation of weight 1.
inline constexpr double kWorthMin = 0.05;
/// What a better fit counts beside the rest. With binpack little: filling a node is worth a restart
/// only if the other is nearly empty. Separating two instances always counts more.
inline constexpr double kPackingShare = 0.2;
inline constexpr double kLevellingShare = 0.5;

/// All nodes together.
struct ClusterSize {
    double cpu{1};
    double memory{1};
};

/// A node without the allocation.
struct Surroundings {
    Algorithm algorithm{Algorithm::Binpack};
    std::int64_t cpu{0};
    std::int64_t memory{0};
    std::int64_t cpu_used{0};
    std::int64_t memory_used{0};
    /// Everything but the fit: what one more of the group adds there.
    double rest{0};
};

/// By how much the number rises, per weight, if an allocation that takes so much goes from one to
/// the other.
double worth_of_move(
    const Surroundings& here,
    const Surroundings& there,
    std::int64_t cpu,
    std::int64_t memory,
    const ClusterSize& cluster
);

}  // namespace nl::sched
