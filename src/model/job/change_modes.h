#pragma once
// What `change_mode` of templates, tokens of Vault and identities can be beside Nomad's words.

#include "model/job/task.h"

#include <algorithm>
#include <string_view>

namespace nl::model {

/// The allocation takes what changed, and restarts the task, when its turn comes
/// (model/allocation/rollout.h).
inline constexpr std::string_view kRollout = "rollout";

/// Whether anything that the task uses changes so.
inline bool changes_in_turn(const Task& task) {
    const auto in_turn = [](const auto& one) { return one.change_mode == kRollout; };
    return std::ranges::any_of(task.templates, in_turn) ||
           std::ranges::any_of(task.identities, in_turn) ||
           (task.identity && in_turn(*task.identity)) || (task.vault && in_turn(*task.vault));
}

}  // namespace nl::model
