#pragma once
// Tells whether a waiting batch job will get its turn. The scheduler decides, under the assumption
// that the queue makes for a reservation: that the running batch work has ended (sched/turn.h).

#include "base/time.h"
#include "base/uuid.h"
#include "base/value.h"
#include "model/allocation/evaluation.h"
#include "model/job/job.h"
#include "state/snapshot.h"

#include <optional>
#include <vector>

namespace nl::server {

/// A job counts as held once it has had room for this long, while no batch work started or ended.
inline constexpr Duration kIdleReservationLimit = minutes(30);

enum class QueueStanding : unsigned char {
    /// It will fit when running batch work ends, or it is paused.
    Moving,
    /// There is room for it, which has been kept idle for another job for too long.
    Held,
    /// It would not fit even if all running batch work ended.
    Unfit,
};

struct QueueAnswer {
    QueueStanding standing{QueueStanding::Moving};
    /// When the standing may change without a change of the state. Zero means never.
    WallTime until{};
};

/// Returns true if the job or its parent is paused.
bool is_paused_in_queue(const state::Snapshot& snapshot, const model::Job& job);

/// Remembers its answers by shape, so that a backlog costs no more than one job. All calls must
/// therefore pass the same snapshot and time.
class QueueAnswers {
public:
    /// `eval` is the job's newest evaluation that failed to place something.
    QueueAnswer of(
        const state::Snapshot& snapshot,
        const model::Job& job,
        const model::Evaluation& eval,
        WallTime now
    );

private:
    struct BatchWork {
        std::vector<Uuid> running;
        WallTime last_change;
    };
    /// Whether the waiting groups fit now, and without the running batch work. Unset until needed.
    struct Fit {
        std::optional<bool> now;
        std::optional<bool> eventually;
    };

    const BatchWork& batch_work(const state::Snapshot& snapshot);

    std::optional<BatchWork> batch_work_;
    Map<Fit> by_shape_;
};

}  // namespace nl::server
