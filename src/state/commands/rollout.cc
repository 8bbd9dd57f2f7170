#include "state/commands/rollout.h"

#include "state/apply/applying.h"

#include <utility>

namespace nl::state::commands {

Result<void> apply(Applying& a, const RolloutTurns& command) {
    for (const RolloutTurn& turn : command.turns) {
        const AllocRow* old = a.alloc(turn.alloc_id);
        if (old == nullptr || AllocView(*old).terminal()) {
            continue;
        }
        AllocDetails details = all_details(*old);
        if (!details.rollout || details.rollout->waiting != turn.content) {
            continue;
        }
        details.rollout->turn = turn.content;
        details.rollout->turned_at = a.time();
        AllocRow row = *old;
        set_details(row, std::move(details));
        a.put_alloc(std::move(row), true);
    }
    return {};
}

}  // namespace nl::state::commands
