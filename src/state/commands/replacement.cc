#include "state/commands/replacement.h"

#include "state/apply/applied_level.h"
#include "state/apply/applying.h"
#include "state/queries/replacements.h"

#include <string_view>
#include <utility>

namespace nl::state::commands {
namespace {

void stop_replaced(Applying& a, AllocRow row, AllocDetails details, std::string_view description) {
    row.desired = model::AllocDesiredStatus::Stop;
    set_desired_description(row, details, description);
    set_details(row, std::move(details));
    a.put_alloc(std::move(row), true);
}

void set_result(const Applying& a, model::AllocReplacement& record, const std::string& failure) {
    record.pending = false;
    if (is_open_replacement(&record)) {
        record.result = failure.empty() ? model::ReplacementResult::Succeeded
                                        : model::ReplacementResult::Failed;
    }
    if (!failure.empty()) {
        record.failure = failure;
        record.failed_at = a.time();
        record.failed_index = a.index();
    }
}

void complete_replacement(Applying& a, const AllocRow& old, AllocRow next) {
    AllocDetails old_details = all_details(old);
    set_result(a, *old_details.replacement, "");
    // A link before now would have made the successor wait for the old allocation to stop.
    old_details.next_allocation = next.id;
    AllocDetails next_details = all_details(next);
    next_details.previous_allocation = old.id;
    set_details(next, std::move(next_details));
    stop_replaced(a, old, std::move(old_details), "alloc is being migrated");
    a.put_alloc(std::move(next), true);
}

/// The allocation stays, because its successor has failed or is not wanted any more.
void abandon_replacement(Applying& a, AllocRow old, const ReplacementEnd& item) {
    AllocDetails details = all_details(old);
    details.desired_transition.migrate.reset();
    if (item.cancelled) {
        details.replacement.reset();
    } else {
        set_result(a, *details.replacement, item.failure);
    }
    set_details(old, std::move(details));
    a.put_alloc(std::move(old), true);
    if (const AllocRow* next = a.alloc(item.successor)) {
        stop_replaced(
            a,
            *next,
            all_details(*next),
            item.cancelled ? "alloc not needed as its replacement was cancelled"
                           : "alloc did not become healthy"
        );
    }
}

/// The allocation has stopped, so its successor stays whatever the result is.
void close_replacement(Applying& a, AllocRow old, const ReplacementEnd& item) {
    AllocDetails details = all_details(old);
    if (item.cancelled) {
        details.replacement.reset();
    } else {
        details.replacement->successor = item.successor;
        set_result(a, *details.replacement, item.failure);
    }
    set_details(old, std::move(details));
    a.put_alloc(std::move(old), false);
}

}  // namespace

bool is_promotable(const Tables& tables, const AllocView& canary) {
    const AllocDetails& details = canary.details();
    const bool is_about_to_stop = details.desired_transition.migrate.value_or(false) ||
                                  (details.rollout && model::is_tried(*details.rollout));
    return !canary.terminal() && canary.healthy().value_or(false) &&
           !(is_about_to_stop && feature_level(tables) >= kLevelOfPlannedReplacements);
}

Result<void> apply(Applying& a, const ReplacementsEnd& command) {
    for (const ReplacementEnd& item : command.items) {
        const AllocRow* old = a.alloc(item.alloc_id);
        const model::AllocReplacement* record =
            old == nullptr ? nullptr : AllocView(*old).details().replacement.get();
        if (record == nullptr) {
            continue;
        }
        const bool is_open = is_open_replacement(record);
        if (AllocView(*old).terminal()) {
            if (is_open) {
                close_replacement(a, *old, item);
            }
            continue;
        }
        if ((!record->pending && !is_open) || record->successor != item.successor) {
            continue;
        }
        if (item.cancelled || !item.failure.empty()) {
            abandon_replacement(a, *old, item);
        } else if (const AllocRow* next = a.alloc(item.successor);
                   next != nullptr && !AllocView(*next).terminal()) {
            complete_replacement(a, *old, *next);
        }
    }
    for (const model::Evaluation& eval : command.evals) {
        a.put_eval(eval);
    }
    return {};
}

}  // namespace nl::state::commands
