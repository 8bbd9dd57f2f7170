#pragma once
// Rebalancing: moving allocations to nodes where the scheduler would put them today. How it is set,
// what a plan says, and how far a run is. Plain values, no behaviour. A time of integer type holds
// nanoseconds since the Unix epoch; absent text is "".

#include "base/codec.h"

#include <string>
#include <string_view>
#include <vector>

namespace nl::model {

/// What an evaluation is triggered by that moves allocations (Evaluation::moves).
inline constexpr std::string_view kRebalance = "rebalance";
/// And one that no state has: a worker answers it with a plan of moves (Plan::rebalance).
inline constexpr std::string_view kRebalancePlan = "rebalance-plan";

/// One allocation that an evaluation moves.
struct AllocMove {
    Uuid alloc_id{};
    /// Where it goes, or stays where it is if there is no room. Nil: it ends, because another one
    /// has taken its name.
    Uuid node_id{};
    /// It runs on beside the new one, until an evaluation ends one of the two.
    bool start_first{};

    NL_FIELDS(AllocMove, (1, alloc_id), (2, node_id), (3, start_first))
};

/// How the cluster rebalances by itself. Numbers are at least 1.
struct RebalanceConfiguration {
    bool enabled{};
    /// A cron expression: a run begins at these times. "": whenever there is something to move.
    std::string schedule{};
    /// Of the schedule; "" for UTC.
    std::string time_zone{};
    /// Of what the cluster moves by itself.
    std::int64_t moves_per_hour{};
    /// Moves under way at the same time, also of runs that an operator begins.
    std::int64_t moves_at_once{};
    Index create_index{};
    Index modify_index{};
    std::int64_t modify_time{};

    NL_FIELDS(
        RebalanceConfiguration,
        (1, enabled),
        (2, schedule),
        (3, time_zone),
        (4, moves_per_hour),
        (5, moves_at_once),
        (6, create_index),
        (7, modify_index),
        (8, modify_time)
    )
};

struct RebalanceMove {
    Uuid alloc_id{};
    std::string namespace_{};
    std::string job_id{};
    std::string task_group{};
    /// "job.group[N]".
    std::string name{};
    Uuid from_node_id{};
    std::string from_node_name{};
    Uuid to_node_id{};
    std::string to_node_name{};
    /// The scheduler's score of the node that it leaves, and of the one that it goes to.
    double score_before{};
    double score_after{};
    /// Why the new node is better, for people.
    std::string reason{};
    /// The new one is healthy before the old one stops.
    bool start_first{};
    /// About how long one instance fewer runs meanwhile.
    Duration less_capacity{};
    /// What is copied of its ephemeral disk, at most.
    std::int64_t disk_mb{};

    NL_FIELDS(
        RebalanceMove,
        (1, alloc_id),
        (2, namespace_),
        (3, job_id),
        (4, task_group),
        (5, name),
        (6, from_node_id),
        (7, from_node_name),
        (8, to_node_id),
        (9, to_node_name),
        (10, score_before),
        (11, score_after),
        (12, reason),
        (13, start_first),
        (14, less_capacity),
        (15, disk_mb)
    )
};

struct RebalancePlan {
    /// In the order in which they are made: those that gain most first.
    std::vector<RebalanceMove> moves{};
    /// There are more, which a plan made afterwards shows.
    bool has_more{};
    /// Allocations that were looked at.
    std::int64_t considered{};
    /// Those that are never moved, by why.
    Map<std::int64_t> staying{};

    NL_FIELDS(RebalancePlan, (1, moves), (2, has_more), (3, considered), (4, staying))
};

/// A move under way.
struct RebalanceStep {
    RebalanceMove move{};
    WallTime started_at{};
    /// The evaluation that carries it out, or ends it.
    Uuid eval_id{};
    /// Of two that run, one has been told to stop.
    bool is_ending{};
    /// The new allocation was made after it.
    Index after_index{};

    NL_FIELDS(
        RebalanceStep, (1, move), (2, started_at), (3, eval_id), (4, is_ending), (5, after_index)
    )
};

/// Who began a run.
inline constexpr std::string_view kByOperator = "operator";
inline constexpr std::string_view kBySchedule = "schedule";
inline constexpr std::string_view kBySteady = "steady";

struct RebalanceRun {
    Uuid id{};
    std::string started_by{};
    /// "running", "complete", "stopped" or "failed".
    std::string status{};
    std::string status_description{};
    WallTime started_at{};
    WallTime ended_at{};
    /// Moves that it may make; 0: as many as there are.
    std::int64_t max_moves{};
    std::int64_t begun{};
    std::int64_t moved{};
    std::int64_t failed{};

    NL_FIELDS(
        RebalanceRun,
        (1, id),
        (2, started_by),
        (3, status),
        (4, status_description),
        (5, started_at),
        (6, ended_at),
        (7, max_moves),
        (8, begun),
        (9, moved),
        (10, failed)
    )
};

inline constexpr std::string_view kRunGoesOn = "running";

struct RebalanceProgress {
    /// The last one; absent before the first.
    Box<RebalanceRun> run{};
    std::vector<RebalanceStep> moves{};
    /// The cluster moves nothing by itself before.
    WallTime not_before{};
    Index modify_index{};

    NL_FIELDS(RebalanceProgress, (1, run), (2, moves), (3, not_before), (4, modify_index))
};

/// The only row of its table.
struct Rebalancing {
    RebalanceConfiguration config{};
    RebalanceProgress progress{};

    NL_FIELDS(Rebalancing, (1, config), (2, progress))
};

}  // namespace nl::model
