#pragma once
// Interprets the requests to replace an allocation: its desired transition, and its record of a
// planned replacement (model/allocation/replacement.h).

#include "model/allocation/replacement.h"
#include "state/snapshot.h"

#include <cstdint>
#include <string_view>

namespace nl::state {

/// The TriggeredBy value of the evaluation that represents a rolling restart.
inline constexpr std::string_view kJobRestart = "job-restart";

enum class MoveKind : std::uint8_t {
    None,
    /// The allocation stops only within its group's disruption limit, and if a successor has room.
    Planned,
    /// It was planned by an owner that has ended, so the allocation stays.
    Cancelled,
    /// The allocation stops regardless, as after `alloc stop` or a drain's deadline.
    Immediate,
};

struct MoveRequest {
    MoveKind kind{MoveKind::None};
    /// Of a planned move. Below feature level 10 it is not stored, and is inferred.
    model::ReplacementOwner owner{model::ReplacementOwner::None};
};

MoveRequest move_request(const Snapshot& snapshot, const AllocView& alloc);

/// Returns how long a successor may take to become healthy.
Duration successor_deadline(const model::TaskGroup& group);

/// Returns true if the record has an owner and no result yet. `record` may be null.
bool is_open_replacement(const model::AllocReplacement* record);

}  // namespace nl::state
