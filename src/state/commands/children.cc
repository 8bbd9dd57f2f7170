#include "state/commands/children.h"

#include "state/apply/applying.h"
#include "state/apply/item_sequences.h"

namespace nl::state::commands {

Result<void> apply(Applying& a, const ChildrenControl& command) {
    if (command.pause) {
        model::JobSummary* summary = a.summary(command.namespace_, command.parent_id);
        if (summary == nullptr) {
            return fail(ErrorCode::NotFound, "job \"{}\" not found", command.parent_id);
        }
        summary->paused = *command.pause;
        end_sequences(a, command.namespace_, command.parent_id);
    }
    for (const JobDeregister& stop : command.stops) {
        static_cast<void>(apply(a, stop));
    }
    for (const RunControl& rerun : command.reruns) {
        static_cast<void>(apply(a, rerun));
    }
    return apply(a, command.retries);
}

}  // namespace nl::state::commands
