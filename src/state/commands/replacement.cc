#include "state/commands/replacement.h"

#include "state/apply/applying.h"

#include <string_view>
#include <utility>

namespace nl::state::commands {
namespace {

void stop_replaced(AllocRow& row, AllocDetails& details, std::string_view description) {
    row.desired = model::AllocDesiredStatus::Stop;
    set_desired_description(row, details, description);
}

void end_replacement(Applying& a, const ReplacementEnd& item, AllocRow old, AllocRow next) {
    AllocDetails old_details = all_details(old);
    AllocDetails next_details = all_details(next);
    model::AllocReplacement& replacement = *old_details.replacement;
    replacement.pending = false;
    if (item.failure.empty()) {
        stop_replaced(old, old_details, "alloc is being migrated");
        // A link before now would have made the successor wait for the old allocation to stop.
        old_details.next_allocation = next.id;
        next_details.previous_allocation = old.id;
    } else {
        stop_replaced(next, next_details, "alloc did not become healthy next to its predecessor");
        old_details.desired_transition.migrate.reset();
        replacement.failure = item.failure;
        replacement.failed_at = a.time();
        replacement.failed_index = a.index();
    }
    set_details(old, std::move(old_details));
    set_details(next, std::move(next_details));
    a.put_alloc(std::move(old), true);
    a.put_alloc(std::move(next), true);
}

}  // namespace

Result<void> apply(Applying& a, const ReplacementsEnd& command) {
    for (const ReplacementEnd& item : command.items) {
        const AllocRow* old = a.alloc(item.alloc_id);
        const AllocRow* next = a.alloc(item.successor);
        if (old == nullptr || next == nullptr || AllocView(*old).terminal() ||
            (item.failure.empty() && AllocView(*next).terminal())) {
            continue;
        }
        const auto& replacement = AllocView(*old).details().replacement;
        if (replacement && replacement->pending && replacement->successor == item.successor) {
            end_replacement(a, item, *old, *next);
        }
    }
    for (const model::Evaluation& eval : command.evals) {
        a.put_eval(eval);
    }
    return {};
}

}  // namespace nl::state::commands
