#pragma once
// One scheduling pass: an evaluation and a snapshot in, a plan out. Pure: the same inputs give the
// same plan, on any thread. Stages, a file each: reconcile (what should change), feasible (where
// may it), rank (where best), placer (one node after another), and here the assembly of the plan
// with the evaluation as it shall stand afterwards. Every decision leaves its reason in the plan.
//
// The stages are those of Nomad's scheduling concepts.

#include "base/codec.h"
#include "base/rng.h"
#include "base/time.h"
#include "model/allocation/evaluation.h"
#include "model/allocation/plan.h"
#include "model/runs/run.h"
#include "state/snapshot.h"

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

namespace nl::sched {

/// Plans made for one evaluation before it is given up because others keep taking the room.
inline constexpr int kMaxServiceAttempts = 5;
inline constexpr int kMaxBatchAttempts = 2;

/// What other plans take of a node that the snapshot does not know of yet. cpu in MHz.
struct NodeTaken {
    Uuid node;
    std::int64_t cpu{};
    std::int64_t memory_mb{};
    std::int64_t disk_mb{};
    std::int64_t allocs{};
    NL_FIELDS(NodeTaken, (1, node), (2, cpu), (3, memory_mb), (4, disk_mb), (5, allocs))
};

struct Turn;

struct Input {
    const model::Evaluation& eval;
    const state::Snapshot& snapshot;
    /// The caller's calendar: decides which delayed reschedules are due.
    WallTime now;
    Rng rng;
    /// A dry run: the job to assume in place of the one in the snapshot, with version and indexes
    /// as they would be. Null: the snapshot's.
    std::shared_ptr<const model::Job> proposed{};
    /// By node. The plan avoids it where it can; that there is no room is concluded from the
    /// snapshot alone, since these plans may yet fail.
    std::span<const NodeTaken> taken{};
    /// Nodes that the servers have no connection to: they get nothing new, and what is on them
    /// stays.
    std::span<const Uuid> unreachable{};
    /// Steps of the job's run as they will stand when the plan is carried out, where the snapshot
    /// has them otherwise (server/runs/step_plans.h).
    std::span<const model::RunStep> steps{};
    /// The claims of waiting jobs that this pass must respect (sched/turn.h). May be null.
    const Turn* turn{nullptr};
};

/// Never fails: an evaluation that cannot be understood gives a plan that only ends it as failed.
model::Plan schedule(Input input);

/// The evaluation given up after too many conflicting plans: it ends as failed, and a blocked one
/// (triggered by max-plan-attempts) takes its place.
model::Plan give_up(const model::Evaluation& eval, Index snapshot_index, Rng rng);

int max_attempts(std::string_view job_type);

}  // namespace nl::sched
