#include "server/verdicts/status_names.h"

#include <algorithm>
#include <array>

namespace nl::server::verdicts {
namespace {

struct WordRow {
    Word value;
    std::string_view name;
    std::string_view tone;
};
constexpr auto kWordRows = std::to_array<WordRow>({
    {Word::Down, "down", "bad"},
    {Word::Failing, "failing", "bad"},
    {Word::Unhealthy, "unhealthy", "bad"},
    {Word::Failed, "failed", "bad"},
    {Word::Disconnected, "disconnected", "bad"},
    {Word::Unreachable, "unreachable", "bad"},
    {Word::Degraded, "degraded", "wait"},
    {Word::Waiting, "waiting", "wait"},
    {Word::RolledBack, "rolled back", "wait"},
    {Word::Outdated, "outdated", "wait"},
    {Word::NeedsPromotion, "needs promotion", "wait"},
    {Word::Draining, "draining", "busy"},
    {Word::Ineligible, "ineligible", "wait"},
    {Word::Paused, "paused", "wait"},
    {Word::Maintenance, "maintenance", "wait"},
    {Word::Updating, "updating", "busy"},
    {Word::Starting, "starting", "busy"},
    {Word::Running, "running", "good"},
    {Word::Healthy, "healthy", "good"},
    {Word::Scheduled, "scheduled", "good"},
    {Word::Ready, "ready", "good"},
    {Word::Finished, "finished", "off"},
    {Word::Stopped, "stopped", "off"},

});

struct CauseRow {
    Cause value;
    std::string_view name;
};
constexpr auto kCauseRows = std::to_array<CauseRow>({
    {Cause::CanaryCheckFails, "canary-check-fails"},
    {Cause::CanaryFails, "canary-fails"},
    {Cause::ChangedFiles, "changed-files"},
    {Cause::CheckFails, "check-fails"},
    {Cause::ChecksPending, "checks-pending"},
    {Cause::CountZero, "count-zero"},
    {Cause::CutOff, "cut-off"},
    {Cause::DataReplaced, "data-replaced"},
    {Cause::Dispatchable, "dispatchable"},
    {Cause::DriverBroken, "driver-broken"},
    {Cause::Finished, "finished"},
    {Cause::FirstDeployment, "first-deployment"},
    {Cause::Healthy, "healthy"},
    {Cause::InternalError, "internal-error"},
    {Cause::LastRunFailed, "last-run-failed"},
    {Cause::LaunchInFuture, "launch-in-future"},
    {Cause::LinkBroken, "link-broken"},
    {Cause::MadeUp, "made-up"},
    {Cause::Maintenance, "maintenance"},
    {Cause::NeedsPromotion, "needs-promotion"},
    {Cause::NoInstance, "no-instance"},
    {Cause::NoRoom, "no-room"},
    {Cause::NodeAway, "node-away"},
    {Cause::NodeDisconnected, "node-disconnected"},
    {Cause::NodeDiskFull, "node-disk-full"},
    {Cause::NodeDown, "node-down"},
    {Cause::NodeDrained, "node-drained"},
    {Cause::NodeDraining, "node-draining"},
    {Cause::NodeIneligible, "node-ineligible"},
    {Cause::NodeLost, "node-lost"},
    {Cause::NodeReady, "node-ready"},
    {Cause::NodeStarting, "node-starting"},
    {Cause::NodeUnreachable, "node-unreachable"},
    {Cause::NothingRuns, "nothing-runs"},
    {Cause::OperationRetrying, "operation-retrying"},
    {Cause::OperationStalled, "operation-stalled"},
    {Cause::RolledBack, "rolled-back"},
    {Cause::RunFailed, "run-failed"},
    {Cause::RunFailing, "run-failing"},
    {Cause::RunPaused, "run-paused"},
    {Cause::RunStopped, "run-stopped"},
    {Cause::RunWaits, "run-waits"},
    {Cause::Running, "running"},
    {Cause::ScheduleOff, "schedule-off"},
    {Cause::Scheduled, "scheduled"},
    {Cause::SomeChecksFail, "some-checks-fail"},
    {Cause::Starting, "starting"},
    {Cause::Stopped, "stopped"},
    {Cause::SuccessorFailed, "successor-failed"},
    {Cause::TaskBlocked, "task-blocked"},
    {Cause::TaskFails, "task-fails"},
    {Cause::TaskPaused, "task-paused"},
    {Cause::TaskWaits, "task-waits"},
    {Cause::UpdateFailed, "update-failed"},
    {Cause::UpdatePaused, "update-paused"},
    {Cause::Updating, "updating"},
    {Cause::WaitsForTurn, "waits-for-turn"},

});

constexpr bool is_indexed_by_value(const auto& rows) {
    return std::ranges::all_of(rows, [&](const auto& row) {
        return &row == &rows.at(static_cast<std::size_t>(row.value));
    });
}
static_assert(is_indexed_by_value(kWordRows) && is_indexed_by_value(kCauseRows));

}  // namespace

std::string_view name_of(Word word) {
    return kWordRows.at(static_cast<std::size_t>(word)).name;
}

std::string_view name_of(Cause cause) {
    return kCauseRows.at(static_cast<std::size_t>(cause)).name;
}

std::string_view tone_of(Word word) {
    return kWordRows.at(static_cast<std::size_t>(word)).tone;
}

bool is_word(std::string_view text) {
    return std::ranges::count(kWordRows, text, &WordRow::name) > 0;
}

}  // namespace nl::server::verdicts
