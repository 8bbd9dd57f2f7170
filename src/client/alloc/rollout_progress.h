#pragma once
// How far an allocation is with changed files that it takes in its turn (template change_mode
// "rollout"): clients are sent elsewhere first, then the tasks start again with the new files, then
// they are watched as the group's update block wants. Data of AllocRunner, whose alloc_rollout.cc
// moves it on.
//
//   Idle -(turn)-> Leaving -(services taken back)-> Delay -(shutdown_delay)-> Restarting -> Idle

#include "client/local_state.h"
#include "client/services/health_watch.h"
#include "model/allocation/rollout.h"

#include <algorithm>

namespace nl::client {

struct RolloutProgress {
    enum class Stage : unsigned char { Idle, Leaving, Delay, Restarting };

    /// An agent that restarts goes on with tasks that have their new files and were not started
    /// again; anything else that was begun waits for another turn.
    explicit RolloutProgress(const RestoredAlloc* restored) {
        if (restored != nullptr && restored->rollout) {
            said = *restored->rollout;
            if (said.healthy.value_or(false)) {
                // Nobody has watched it meanwhile.
                said.healthy.reset();
            }
            to_restart = restored->to_restart;
            stage = to_restart.empty() ? Stage::Idle : Stage::Restarting;
        }
    }

    /// Its services are not offered.
    bool is_away() const { return stage != Stage::Idle; }
    /// The tasks run with the files that they have, or are to, and are not known to do well.
    bool is_watched() const {
        return is_used && !said.healthy.value_or(false) &&
               (stage == Stage::Idle || stage == Stage::Restarting);
    }
    bool waits_for_catalogue() const { return stage == Stage::Leaving || trial.unlisted(); }
    Instant deadline(const HealthWatch::Rule& rule) const {
        return std::min(due, is_watched() ? trial.deadline(rule) : Instant::max());
    }
    /// For the servers; null if there never was anything to say.
    Box<model::AllocRollout> report() const {
        Box<model::AllocRollout> out;
        if (said != model::AllocRollout{}) {
            out = said;
        }
        return out;
    }

    /// The group has such files: the servers count on the allocation once it is healthy with them.
    bool is_used = false;
    model::AllocRollout said;
    Stage stage = Stage::Idle;
    /// When the stage ends at the latest.
    Instant due{Instant::max()};
    /// By task: the attempt that had the old files.
    Map<std::uint64_t> to_restart;
    HealthWatch trial{false};
};

}  // namespace nl::client
