#pragma once
// How an allocation takes files that have changed and whose template has change_mode "rollout": it
// keeps the old ones until the servers give it its turn, one after the other of its group. Content
// is known by the time at which it came and never leaves the node.
// Field names as in model/allocation/allocation.h. Plain values.

#include "base/codec.h"
#include "base/time.h"

#include <optional>
#include <string>
#include <vector>

namespace nl::model {

struct AllocRollout {
    /// What the node says. When the content came that waits for the turn; zero: none waits.
    WallTime waiting{};
    /// The files that wait, as "task/destination".
    std::vector<std::string> files{};
    /// The content that was taken last; zero: none.
    WallTime taken{};
    /// How the tasks do with it; unset while they are being tried.
    std::optional<bool> healthy{};
    /// Why they are not healthy.
    std::string why{};
    /// What the servers say: the content whose turn has come, and when that was.
    WallTime turn{};
    WallTime turned_at{};

    NL_FIELDS(
        AllocRollout,
        (1, waiting),
        (2, files),
        (3, taken),
        (4, healthy),
        (5, why),
        (6, turn),
        (7, turned_at)
    )
};

/// The node may take what waits, and may be doing so.
inline bool has_turn(const AllocRollout& rollout) {
    return !rollout.waiting.is_zero() && rollout.turn == rollout.waiting;
}
/// Nobody knows yet how the tasks do with what they took, or are about to take.
inline bool is_tried(const AllocRollout& rollout) {
    return has_turn(rollout) || (!rollout.taken.is_zero() && !rollout.healthy.has_value());
}
/// The tasks do badly with what they took.
inline bool has_failed(const AllocRollout& rollout) {
    return !rollout.healthy.value_or(true);
}

}  // namespace nl::model
