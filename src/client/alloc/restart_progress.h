#pragma once
// An allocation's progress through the restarts that users have requested, one at a time.
// AllocRunner owns it and advances it in alloc_restart.cc.
//
//   Idle -> Deregistering -> Delay -> Restarting -> Registering -> Idle
//
// A restart that only waits for checks gives way to the next one, and shares its result.
// Every stage but Idle ends at `due` at the latest, and every request gets exactly one result.

#include "base/error.h"
#include "base/time.h"

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace nl::client {

/// How long restarted tasks may take to start, beyond the time that they may take to stop.
inline constexpr Duration kRestartStartLimit = minutes(5);

struct RestartScope {
    /// If empty, the running tasks restart, and the group's services and delay take part.
    std::string task;
    /// Tasks that have finished run again too.
    bool all_tasks{};
    bool skip_delay{};

    friend bool operator==(const RestartScope&, const RestartScope&) = default;
};

struct RestartRequest {
    /// Identifies the request's result.
    std::uint64_t id{};
    RestartScope scope;
};

struct RestartResult {
    std::uint64_t id{};
    Result<void> result;
};

struct RestartProgress {
    enum class Stage : unsigned char { Idle, Deregistering, Delay, Restarting, Registering };

    /// Returns true if the services of a task, or of the group for "", must get no traffic.
    bool withholds(const std::string& owner) const {
        return (stage == Stage::Deregistering || stage == Stage::Delay) &&
               (scope.task.empty() || scope.task == owner);
    }
    bool waits_for_catalogue() const {
        return stage == Stage::Deregistering || stage == Stage::Registering;
    }

    Stage stage{Stage::Idle};
    Instant due{Instant::max()};
    /// The restart in progress, and the requests that it fulfills.
    RestartScope scope;
    std::vector<std::uint64_t> served;
    /// The tasks that must start again, with the attempt that the restart ends.
    std::map<std::string, std::uint64_t> awaited;
    bool had_group_services{};
    /// The instance worked when the restart began.
    bool was_working{};
    /// When its tasks will have run long enough to prove the last restart, which may have its
    /// result by then.
    Instant proof_due{Instant::max()};
    Duration start_limit{kRestartStartLimit};
    /// The IDs of the checks that count for deployments and passed before the restart.
    std::vector<std::string> awaited_checks;
    /// Probes up to this one may have reached the old processes.
    std::uint64_t last_stale_probe{};
    /// Oldest first; protocol::kMaxOpenCalls at most.
    std::vector<RestartRequest> queued;
    std::vector<RestartResult> results;
};

}  // namespace nl::client
