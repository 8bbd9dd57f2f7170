#pragma once
// The values and causes of health statuses, and their names in the API. Hints and conditions may
// replace a rule's cause with the name of their own FailureCause or ConditionKind.

#include <cstdint>
#include <string_view>

namespace nl::server::verdicts {

// clang-format off
/// Worst first.
enum class Word : unsigned char {
    Down, Failing, Unhealthy, Failed, Disconnected, Unreachable, Degraded, Waiting, RolledBack,
    Outdated, NeedsPromotion, Draining, Ineligible, Paused, Maintenance, Updating, Starting,
    Running, Healthy, Scheduled, Ready, Finished, Stopped
};

enum class Cause : unsigned char {
    CanaryCheckFails, CanaryFails, ChangedFiles, CheckFails, ChecksPending, CountZero, CutOff,
    DataReplaced, Dispatchable, DriverBroken, Finished, FirstDeployment, Healthy, InternalError,
    LastRunFailed, LaunchInFuture, LinkBroken, MadeUp, Maintenance, NeedsPromotion, NoInstance,
    NoRoom, NodeAway, NodeDisconnected, NodeDiskFull, NodeDown, NodeDrained, NodeDraining,
    NodeIneligible, NodeLost, NodeReady, NodeStarting, NodeUnreachable, NothingRuns,
    OperationRetrying, OperationStalled,
    RolledBack, RunFailed, RunFailing, RunPaused, RunStopped, RunWaits, Running, ScheduleOff,
    Scheduled, SomeChecksFail, Starting, Stopped, SuccessorFailed, TaskBlocked, TaskFails,
    TaskPaused, TaskWaits, UpdateFailed, UpdatePaused, Updating, WaitsForTurn
};
// clang-format on

inline constexpr std::int64_t kWordCount = static_cast<std::int64_t>(Word::Stopped) + 1;

std::string_view name_of(Word word);
std::string_view name_of(Cause cause);
/// Returns the display category: good, busy, wait, bad or off.
std::string_view tone_of(Word word);
bool is_word(std::string_view text);

/// These compare the fields of model::Verdict, which is the API's form.
inline bool operator==(std::string_view name, Word word) {
    return name == name_of(word);
}
inline bool operator==(std::string_view name, Cause cause) {
    return name == name_of(cause);
}

}  // namespace nl::server::verdicts
