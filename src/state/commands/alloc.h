#pragma once
// Commands about allocations beside plans: what nodes report, what operators and duties wish.

#include "model/allocation/alloc_status.h"
#include "model/allocation/allocation.h"
#include "model/allocation/evaluation.h"
#include "state/command.h"

#include <string>
#include <vector>

namespace nl::state {
class Applying;
}

namespace nl::state::commands {

/// Reports of any nodes, and the evaluations the leader makes of them. Updates job summaries, job
/// status and deployment counts. Reports of unknown allocations are passed over.
struct AllocClientUpdate {
    static constexpr CommandType kType = CommandType::AllocClientUpdate;
    std::vector<model::AllocStatus> reports{};
    std::vector<model::Evaluation> evals{};
    NL_FIELDS(AllocClientUpdate, (1, reports), (2, evals))
};

struct TransitionItem {
    Uuid alloc_id{};
    /// Only the fields set are changed.
    model::DesiredTransition transition{};
    /// With `migrate`: the successor starts first (model/allocation/replacement.h).
    bool start_first{};
    /// With `migrate`: creates the record of a planned replacement.
    model::ReplacementOwner owner{};
    Uuid owner_id{};
    /// Instead of `transition`: stops a running item, which starts again once it has exited.
    bool requeue{};
    NL_FIELDS(
        TransitionItem,
        (1, alloc_id),
        (2, transition),
        (3, start_first),
        (4, owner),
        (5, owner_id),
        (6, requeue)
    )
};

/// Migrate, reschedule or stop, as the drainer, deployments or an operator wish; the scheduler acts
/// on it.
struct AllocDesiredTransition {
    static constexpr CommandType kType = CommandType::AllocDesiredTransition;
    std::vector<TransitionItem> items{};
    std::vector<model::Evaluation> evals{};
    NL_FIELDS(AllocDesiredTransition, (1, items), (2, evals))
};

Result<void> apply(Applying& a, const AllocClientUpdate& command);
Result<void> apply(Applying& a, const AllocDesiredTransition& command);

}  // namespace nl::state::commands

namespace nl::codec {
extern template const StructType& struct_type<state::commands::AllocClientUpdate>();
extern template const StructType& struct_type<state::commands::AllocDesiredTransition>();
}  // namespace nl::codec
