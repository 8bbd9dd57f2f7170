#include "server/verdicts/verdict_table.h"

#include <algorithm>
#include <array>
#include <initializer_list>
#include <iterator>

namespace nl::server::verdicts {
namespace {

/// A set of state values. The default matches every value.
template <class State>
class AnyOf {
public:
    constexpr AnyOf() = default;
    constexpr AnyOf(std::initializer_list<State> states) : bits_(0) {
        for (const State state : states) {
            bits_ |= 1U << static_cast<unsigned>(state);
        }
    }
    constexpr bool has(State state) const {
        return (bits_ >> static_cast<unsigned>(state) & 1U) != 0;
    }

private:
    std::uint32_t bits_ = UINT32_MAX;
};

struct JobPattern {
    AnyOf<Kind> kind{};
    AnyOf<Life> life{};
    AnyOf<Tasks> tasks{};
    AnyOf<Checks> checks{};
    AnyOf<Room> room{};
    AnyOf<Release> release{};
    AnyOf<Run> run{};
    AnyOf<Sites> sites{};
};
struct JobRule {
    JobPattern when;
    StatusRule then;
};

constexpr AnyOf<Kind> kLaunchers{Kind::Periodic, Kind::Parameterized};

// clang-format off
constexpr JobRule kJobRules[] = {
    {{.life = {Life::Stopped}, .sites = {Sites::Closed}},
     {Cause::Maintenance, Word::Maintenance, "it is stopped, and its sites show the maintenance page"}},
    {{.life = {Life::Stopped}},
     {Cause::Stopped, Word::Stopped}},

    // Periodic and parameterized jobs take their status from their runs.
    {{.kind = kLaunchers, .run = {Run::Failed}},
     {Cause::LastRunFailed, Word::Failed, "its last run failed: {what}", "{hint} The next run that succeeds clears this.", Source::Run}},
    {{.kind = kLaunchers, .run = {Run::Failing}},
     {Cause::RunFailing, Word::Failing, "in a run, {what}", "{hint}", Source::Run}},
    {{.kind = kLaunchers, .run = {Run::Blocked}},
     {Cause::RunWaits, Word::Waiting, "a run is waiting: {what}", "{hint}", Source::Run}},
    {{.kind = kLaunchers, .life = {Life::Off}},
     {Cause::ScheduleOff, Word::Paused, "its schedule is {what}"}},
    {{.kind = {Kind::Periodic}},
     {Cause::Scheduled, Word::Scheduled}},
    {{.kind = {Kind::Parameterized}},
     {Cause::Dispatchable, Word::Ready, "waiting for dispatch"}},

    {{.life = {Life::Off}, .sites = {Sites::Closed}},
     {Cause::Maintenance, Word::Maintenance, "its count is 0, and its sites show the maintenance page"}},

    // Finished jobs.
    {{.life = {Life::Off}},
     {Cause::CountZero, Word::Stopped, "its count is 0"}},
    {{.run = {Run::Failed}},
     {Cause::RunFailed, Word::Failed, "{what}", "{hint} Then run the job again.", Source::Run}},
    {{.life = {Life::Over}, .run = {Run::Succeeded}},
     {Cause::Finished, Word::Finished, "", "", Source::Run}},
    {{.life = {Life::Over}, .run = {Run::Stopped}},
     {Cause::RunStopped, Word::Stopped, "{what}", "", Source::Run}},

    // Active failures.
    {{.tasks = {Tasks::Failing}},
     {Cause::TaskFails, Word::Failing, "{share} failed: {what}", "{hint}", Source::Tasks}},
    {{.checks = {Checks::AllFail}, .release = {Release::Failed}},
     {Cause::CheckFails, Word::Unhealthy, "{what}", "{hint} The last update failed. Run a corrected version, or go back: nomad-lite job rollback{namespace} {job}", Source::Checks}},
    {{.checks = {Checks::AllFail}},
     {Cause::CheckFails, Word::Unhealthy, "{what}", "{hint}", Source::Checks}},
    {{.tasks = {Tasks::CanaryFailing}},
     {Cause::CanaryFails, Word::Failing, "the canary of version {version} failed: {what}", "{hint} Run a corrected version, or abort this deployment: nomad-lite deployment fail{namespace} {deployment}", Source::Tasks}},
    {{.checks = {Checks::CanaryFails}},
     {Cause::CanaryCheckFails, Word::Unhealthy, "the canary of version {version} is not healthy: {what}", "{hint} Run a corrected version, or abort this deployment: nomad-lite deployment fail{namespace} {deployment}", Source::Checks}},
    {{.release = {Release::BadFiles}},
     {Cause::ChangedFiles, Word::Failing, "unhealthy after a template change: {what}", "Correct the changed variable or secret. Until then, the other allocations keep their old files.", Source::Release, "variables"}},
    {{.release = {Release::NotReplaced}},
     {Cause::SuccessorFailed, Word::Degraded, "a new allocation failed, so the old one keeps running with its old files: {what}", "{hint} Correct the cause, such as a changed secret, or try again: nomad-lite job restart -rolling{namespace} {job}", Source::Release}},
    {{.checks = {Checks::SomeFail}, .release = {Release::Failed}},
     {Cause::SomeChecksFail, Word::Degraded, "the last update failed, and in {share}, {what}", "{hint} Run a corrected version, or go back: nomad-lite job rollback{namespace} {job}", Source::Checks}},
    {{.checks = {Checks::SomeFail}},
     {Cause::SomeChecksFail, Word::Degraded, "in {share}, {what}", "{hint}", Source::Checks}},
    {{.tasks = {Tasks::Away}},
     {Cause::NodeAway, Word::Degraded, "{share} cannot be reached: {what}", "{hint}", Source::Tasks, "alloc"}},

    // Conditions that keep the job from its desired state.
    {{.tasks = {Tasks::Blocked}},
     {Cause::TaskBlocked, Word::Waiting, "{what}", "{hint}", Source::Tasks}},
    {{.room = {Room::Lacking}},
     {Cause::NoRoom, Word::Waiting, "{what}", "{hint} More: nomad-lite job status -explain{namespace} {job}", Source::Room, "explain"}},
    {{.release = {Release::RolledBack}},
     {Cause::RolledBack, Word::RolledBack, "version {version} was rolled back: {what}", "{hint} Then run a corrected version.", Source::Release, "versions"}},
    {{.release = {Release::Failed}},
     {Cause::UpdateFailed, Word::Outdated, "the update to version {version} failed, and an older version is running: {what}", "{hint} Then run a corrected version, or revert.", Source::Release, "versions"}},
    {{.release = {Release::AwaitsPromotion}},
     {Cause::NeedsPromotion, Word::NeedsPromotion, "the canaries of version {version} are healthy", "Promote them: nomad-lite job promote{namespace} {job}", Source::Release, "promote"}},
    {{.life = {Life::Over}},
     {Cause::NothingRuns, Word::Failing, "no allocations are running, and none will be rescheduled", "Run the job again, or force rescheduling: nomad-lite job eval -force-reschedule{namespace} {job}", Source::Job, "explain"}},
    {{.tasks = {Tasks::DataReplaced}},
     {Cause::DataReplaced, Word::Degraded, "{what}", "If the earlier data is needed, restore it. This status clears after a day, or when the allocation is replaced: nomad-lite alloc stop{namespace} {alloc}", Source::Tasks, "alloc"}},
    {{.tasks = {Tasks::ImageReplaced}},
     {Cause::DataReplaced, Word::Degraded, "{what}", "{hint}", Source::Tasks, "alloc"}},

    // In progress or healthy.
    {{.run = {Run::Paused}},
     {Cause::RunPaused, Word::Paused, "its run is paused"}},
    {{.release = {Release::Paused}},
     {Cause::UpdatePaused, Word::Paused, "the update to version {version} is paused", "", Source::Release}},
    {{.room = {Room::Turn}},
     {Cause::WaitsForTurn, Word::Waiting, "{what}", "", Source::Room}},
    {{.tasks = {Tasks::Waiting}},
     {Cause::TaskWaits, Word::Waiting, "{what}", "", Source::Tasks}},
    {{.tasks = {Tasks::Paused}},
     {Cause::TaskPaused, Word::Paused, "{what}", "", Source::Tasks}},
    {{.release = {Release::Rolling}},
     {Cause::Updating, Word::Updating, "version {version}: {what}", "", Source::Release}},
    {{.release = {Release::First}},
     {Cause::FirstDeployment, Word::Starting, "{what}", "", Source::Release}},
    {{.kind = {Kind::Batch}, .run = {Run::Going}},
     {Cause::Running, Word::Running, "", "", Source::Run}},
    {{.tasks = {Tasks::None, Tasks::Starting}},
     {Cause::Starting, Word::Starting}},
    {{.kind = {Kind::Batch}, .tasks = {Tasks::Running}},
     {Cause::Running, Word::Running}},
    {{.kind = {Kind::Service}, .tasks = {Tasks::Running}, .checks = {Checks::Pending}},
     {Cause::ChecksPending, Word::Starting, "its checks have not passed yet"}},
    {{.tasks = {Tasks::Running}, .checks = {Checks::Passing}, .sites = {Sites::Closed}},
     {Cause::Maintenance, Word::Maintenance, "its sites show the maintenance page"}},
    {{.kind = {Kind::Service}, .tasks = {Tasks::Running}, .checks = {Checks::Passing}},
     {Cause::Healthy, Word::Healthy}},
};

struct NodeRule {
    AnyOf<Contact> contact;
    AnyOf<Intake> intake;
    AnyOf<Drivers> drivers;
    StatusRule then;
};

constexpr NodeRule kNodeRules[] = {
    {{Contact::Down}, {}, {},
     {Cause::NodeDown, Word::Down, "it has stopped sending heartbeats", "Check that the machine is on, and that its agent runs and can reach the servers. Its allocations are rescheduled if other nodes have capacity. If the machine is lost, remove it: nomad-lite node remove {node}"}},
    {{Contact::Disconnected}, {}, {},
     {Cause::NodeDisconnected, Word::Disconnected, "it has stopped sending heartbeats; its allocations may still reconnect", "Check that the machine is on, and that its agent runs and can reach the servers."}},
    {{Contact::Lost}, {}, {},
     {Cause::NodeUnreachable, Word::Unreachable, "it is not connected to the servers", "Check that the machine is on, and that its agent runs and can reach the servers. The node gets no new allocations, and is marked down when its heartbeat expires."}},
    {{}, {Intake::Draining}, {},
     {Cause::NodeDraining, Word::Draining, "its allocations are migrating to other nodes", "Wait, or cancel the drain: nomad-lite node drain -disable {node}"}},
    {{Contact::Initializing}, {}, {},
     {Cause::NodeStarting, Word::Starting}},
    {{}, {}, {Drivers::DiskFull},
     {Cause::NodeDiskFull, Word::Unhealthy, "its disk is nearly full, so it gets no new allocations", "Free space on that machine, or enlarge its disk. To delete the files of finished allocations: nomad-lite system gc"}},
    {{}, {}, {Drivers::Broken},
     {Cause::DriverBroken, Word::Unhealthy, "{what}", "Fix the driver's error on that machine. Until then, no tasks that use the driver are placed on the node."}},
    {{}, {Intake::Drained}, {},
     {Cause::NodeDrained, Word::Ineligible, "it was drained and gets no allocations", "To return the node to service: nomad-lite node eligibility -enable {node}"}},
    {{}, {Intake::Ineligible}, {},
     {Cause::NodeIneligible, Word::Ineligible, "it gets no new allocations", "To return the node to service: nomad-lite node eligibility -enable {node}"}},
    {{Contact::Ready}, {Intake::Eligible}, {Drivers::Working},
     {Cause::NodeReady, Word::Ready}},
};

struct ServiceRule {
    AnyOf<Checks> checks;
    StatusRule then;
};

constexpr ServiceRule kServiceRules[] = {
    {{Checks::AllFail},
     {Cause::CheckFails, Word::Unhealthy, "{what}", "{hint}"}},
    {{Checks::SomeFail, Checks::CanaryFails},
     {Cause::SomeChecksFail, Word::Degraded, "in {share}, {what}", "{hint}"}},
    {{Checks::Pending},
     {Cause::ChecksPending, Word::Starting, "its checks have not passed yet"}},
    {{Checks::Passing},
     {Cause::Healthy, Word::Healthy}},
};
// clang-format on

}  // namespace

const StatusRule* matching_rule(const JobStates& s) {
    for (const auto& [when, then] : kJobRules) {
        if (when.kind.has(s.kind) && when.life.has(s.life) && when.tasks.has(s.tasks) &&
            when.checks.has(s.checks) && when.room.has(s.room) && when.release.has(s.release) &&
            when.run.has(s.run) && when.sites.has(s.sites)) {
            return &then;
        }
    }
    return nullptr;
}

const StatusRule* matching_rule(const NodeStates& s) {
    for (const NodeRule& rule : kNodeRules) {
        if (rule.contact.has(s.contact) && rule.intake.has(s.intake) &&
            rule.drivers.has(s.drivers)) {
            return &rule.then;
        }
    }
    return nullptr;
}

const StatusRule* matching_rule(Checks checks) {
    for (const ServiceRule& rule : kServiceRules) {
        if (rule.checks.has(checks)) {
            return &rule.then;
        }
    }
    return nullptr;
}

std::size_t status_rule_count() {
    return std::size(kJobRules) + std::size(kNodeRules) + std::size(kServiceRules);
}

}  // namespace nl::server::verdicts
