#include "state/queries/replacements.h"

namespace nl::state {
namespace {

using model::ReplacementOwner;

bool is_draining(const Snapshot& snapshot, const AllocView& alloc) {
    const model::Node* node = snapshot.node(alloc.node_id());
    return node != nullptr && node->drain_strategy;
}

bool has_ended_owner(const Snapshot& snapshot, const AllocView& alloc) {
    const model::AllocReplacement& record = *alloc.details().replacement;
    if (record.owner == ReplacementOwner::Restart) {
        const model::Evaluation* restart = snapshot.eval(record.owner_id);
        return restart == nullptr || restart->status != model::EvalStatus::Pending;
    }
    return record.owner == ReplacementOwner::Drain && !is_draining(snapshot, alloc);
}

/// Finds the owner of a request that was made below feature level 10.
MoveRequest inferred_request(const Snapshot& snapshot, const AllocView& alloc) {
    if (is_draining(snapshot, alloc)) {
        return {MoveKind::Planned, ReplacementOwner::Drain};
    }
    const model::Node* node = snapshot.node(alloc.node_id());
    bool had_owner = node != nullptr && node->last_drain && node->last_drain->status == "canceled";
    for (const model::Evaluation& eval :
         snapshot.evals_of_job(alloc.namespace_(), alloc.job_id())) {
        if (eval.triggered_by == kJobRestart && eval.status == model::EvalStatus::Pending) {
            return {MoveKind::Planned, ReplacementOwner::Restart};
        }
        had_owner = had_owner || eval.triggered_by == kJobRestart;
    }
    const auto& record = alloc.details().replacement;
    if (record && record->pending && !record->content.is_zero()) {
        return {MoveKind::Planned, ReplacementOwner::Template};
    }
    return {had_owner ? MoveKind::Cancelled : MoveKind::Planned};
}

}  // namespace

Duration successor_deadline(const model::TaskGroup& group) {
    constexpr Duration kWithoutSetting = minutes(5);
    const Duration healthy = group.update    ? group.update->healthy_deadline
                             : group.migrate ? group.migrate->healthy_deadline
                                             : Duration{};
    return (healthy.ns > 0 ? healthy : kWithoutSetting) +
           (group.migrate ? group.migrate->min_healthy_time : Duration{});
}

bool is_open_replacement(const model::AllocReplacement* record) {
    return record != nullptr && record->owner != ReplacementOwner::None &&
           record->result == model::ReplacementResult::Open;
}

MoveRequest move_request(const Snapshot& snapshot, const AllocView& alloc) {
    const AllocDetails& details = alloc.details();
    const model::DesiredTransition& requested = details.desired_transition;
    if (!requested.migrate.has_value()) {
        return {};
    }
    if (is_open_replacement(details.replacement.get())) {
        return {
            has_ended_owner(snapshot, alloc) ? MoveKind::Cancelled : MoveKind::Planned,
            details.replacement->owner
        };
    }
    if (!*requested.migrate) {
        // `alloc stop` asks for a batch allocation to be rescheduled instead of migrated.
        return {requested.reschedule.value_or(false) ? MoveKind::Immediate : MoveKind::None};
    }
    const bool starts_first = details.replacement && details.replacement->pending;
    const bool is_forced = requested.force_reschedule.value_or(false) ||
                           requested.reschedule.has_value() ||
                           requested.migrate_disable_placement.value_or(false);
    return is_forced && !starts_first ? MoveRequest{MoveKind::Immediate}
                                      : inferred_request(snapshot, alloc);
}

}  // namespace nl::state
