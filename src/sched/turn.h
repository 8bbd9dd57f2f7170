#pragma once
// What the queue of waiting jobs (server/evals/job_queue.h) requires of a scheduling pass: not to
// overtake jobs that have waited longer, and not to use capacity that is reserved for them.

#include "base/codec.h"
#include "base/time.h"
#include "base/uuid.h"
#include "model/allocation/alloc_metric.h"
#include "model/allocation/allocation.h"
#include "sched/scheduler.h"

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace nl::sched {

/// The exhausted dimension of a node that has capacity, but not in addition to a reservation.
inline constexpr std::string_view kReservedDimension = "capacity reserved for a waiting job";
/// The exhausted dimension of a job whose capacity was taken by concurrent plans.
inline constexpr std::string_view kContendedDimension = "capacity taken by other jobs";
/// Starts the exhausted dimension of a node that has capacity, but not in addition to that of a
/// failed service (state/queries/kept_rooms.h). The service's name follows.
inline constexpr std::string_view kKeptRoomDimension = "room that is kept for the service ";
/// The constraint that filters the nodes which a job avoids (model/runs/node_faults.h).
inline constexpr std::string_view kFaultyNodeConstraint =
    "the job's directory or account is missing";
/// The constraint that filters the nodes whose planned drain would interrupt batch work.
inline constexpr std::string_view kPlannedDrainConstraint =
    "the node's maintenance begins before the time limit ends";
/// The constraint that holds back the children of a paused job.
inline constexpr std::string_view kPausedConstraint = "parent job is paused";

struct NodeReservation {
    NodeTaken takes{};
    /// The ports, cores and devices.
    std::vector<model::AllocatedResources> named{};
    /// The allocations that are expected to end before the reservation starts. Only the part of
    /// `takes` that they will not free is withheld, so the reservation stays valid as they end.
    std::vector<Uuid> ending{};

    NL_FIELDS(NodeReservation, (1, takes), (2, named), (3, ending))
};

/// The capacity that a waiting job will start in.
struct Reservation {
    std::vector<NodeReservation> nodes{};
    /// The job's quota, or "".
    std::string quota{};
    /// One amount for each limit of the quota (sched/feasible/quota_use.h).
    std::vector<std::int64_t> quota_takes{};
    /// As NodeReservation::ending.
    std::vector<Uuid> quota_ending{};

    NL_FIELDS(Reservation, (1, nodes), (2, quota), (3, quota_takes), (4, quota_ending))
};

struct Turn {
    /// The groups that must wait, each with the reason to report. "" stands for all groups. Running
    /// allocations are still replaced.
    Map<model::AllocMetric> behind{};
    /// The quota that these groups wait for, or "".
    std::string quota{};
    std::vector<Reservation> reservations{};
    /// The pass only asks where the next allocation, or the whole gang, would go.
    bool is_forecast{};
    /// Of a forecast: allocations to treat as if they had ended.
    std::vector<Uuid> ended{};
    /// Of a forecast: it ignores the faults of nodes and the room of failed services, which pass.
    bool is_eventual{};

    NL_FIELDS(
        Turn,
        (1, behind),
        (2, quota),
        (3, reservations),
        (4, is_forecast),
        (5, ended),
        (6, is_eventual)
    )
};

/// An allocation that holds resources and will end by itself.
struct EndingAlloc {
    Uuid id;
    Uuid node;
    WallTime expected_end;
    /// False if neither a time limit nor earlier runs support `expected_end`.
    bool is_estimated{};
};

struct Forecast {
    Reservation reservation;
    /// When the last allocation in its way is expected to end.
    WallTime start;
    /// True if the end of every allocation in its way is estimated.
    bool is_estimated{true};
    bool fits_now{};
    /// The number of scheduling passes that the forecast took.
    std::int64_t passes{};
};

/// Finds where the evaluation's job can be placed when the shortest possible prefix of `ending` has
/// ended. Returns nullopt if it cannot be placed even after all of them.
std::optional<Forecast> forecast_placement(Input input, std::span<const EndingAlloc> ending);

}  // namespace nl::sched
