#pragma once
// max_run_duration of a task group, counted from its first task's start, and of tasks, counted for
// each run by itself. Pure; owned by AllocRunner. Source: Nomad's documentation of the group's
// max_run_duration; a task's is ours (docs/guides/jobs.md).

#include "client/effects.h"

#include <map>
#include <string>

namespace nl::client {

class RunLimits {
public:
    /// `began`: when the group's first task did, from the local state; zero if it has not.
    explicit RunLimits(WallTime began) : began_(began) {}

    /// Whether the group's time is up; true once. `limit` 0 is none. `first_start`: of the tasks
    /// that have run, zero if none has.
    bool group_is_up(Duration limit, WallTime first_start, const Now& now);
    /// The same of a task's run that began at `began`.
    bool task_is_up(const std::string& task, Duration limit, WallTime began, const Now& now);
    /// The task does not run now.
    void forget(const std::string& task) { tasks_.erase(task); }
    /// Nothing is to be ended any more.
    void clear();

    /// When the next one is up; Instant::max() for never.
    Instant deadline() const;
    /// To be kept: a task that is restarted says only when its last run began.
    WallTime began() const { return began_; }

private:
    struct Until {
        WallTime began;
        Duration limit;
        Instant at;
    };

    WallTime began_;
    /// The group's limit as last seen, and its end (max: none, or it has come).
    Duration limit_;
    Instant until_{Instant::max()};
    std::map<std::string, Until> tasks_;
};

}  // namespace nl::client
