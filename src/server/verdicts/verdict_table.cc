#include "server/verdicts/verdict_table.h"

#include <algorithm>
#include <array>
#include <initializer_list>
#include <iterator>

namespace nl::server::verdicts {
namespace {

constexpr auto kWords = std::to_array<Word>({
    {"down", "bad"},        {"failing", "bad"},          {"unhealthy", "bad"},
    {"failed", "bad"},      {"disconnected", "bad"},     {"unreachable", "bad"},
    {"degraded", "wait"},   {"waiting", "wait"},         {"rolled back", "wait"},
    {"outdated", "wait"},   {"needs promotion", "wait"}, {"draining", "busy"},
    {"ineligible", "wait"}, {"paused", "wait"},          {"updating", "busy"},
    {"starting", "busy"},   {"running", "good"},         {"healthy", "good"},
    {"scheduled", "good"},  {"ready", "good"},           {"finished", "off"},
    {"stopped", "off"},
});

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
};
struct JobRule {
    JobPattern when;
    StatusRule then;
};

constexpr AnyOf<Kind> kLaunchers{Kind::Periodic, Kind::Parameterized};

// clang-format off
constexpr JobRule kJobRules[] = {
    {{.life = {Life::Stopped}},
     {"stopped", "stopped"}},

    // Periodic and parameterized jobs take their status from their runs.
    {{.kind = kLaunchers, .run = {Run::Failed}},
     {"last-run-failed", "failed", "its last run failed: {what}", "{hint} The next run that succeeds clears this.", Source::Run}},
    {{.kind = kLaunchers, .run = {Run::Failing}},
     {"run-failing", "failing", "in a run, {what}", "{hint}", Source::Run}},
    {{.kind = kLaunchers, .run = {Run::Blocked}},
     {"run-waits", "waiting", "a run is waiting: {what}", "{hint}", Source::Run}},
    {{.kind = kLaunchers, .life = {Life::Off}},
     {"schedule-off", "paused", "its schedule is disabled"}},
    {{.kind = {Kind::Periodic}},
     {"scheduled", "scheduled"}},
    {{.kind = {Kind::Parameterized}},
     {"dispatchable", "ready", "waiting for dispatch"}},

    // Finished jobs.
    {{.life = {Life::Off}},
     {"count-zero", "stopped", "its count is 0"}},
    {{.run = {Run::Failed}},
     {"run-failed", "failed", "{what}", "{hint} Then run the job again.", Source::Run}},
    {{.life = {Life::Over}, .run = {Run::Succeeded}},
     {"finished", "finished", "", "", Source::Run}},
    {{.life = {Life::Over}, .run = {Run::Stopped}},
     {"run-stopped", "stopped", "it was stopped before it finished", "", Source::Run}},

    // Active failures.
    {{.tasks = {Tasks::Failing}},
     {"task-fails", "failing", "{share} failed: {what}", "{hint}", Source::Tasks}},
    {{.checks = {Checks::AllFail}, .release = {Release::Failed}},
     {"check-fails", "unhealthy", "{what}", "{hint} The last update failed. Run a corrected version, or go back: nomad-lite job rollback{namespace} {job}", Source::Checks}},
    {{.checks = {Checks::AllFail}},
     {"check-fails", "unhealthy", "{what}", "{hint}", Source::Checks}},
    {{.tasks = {Tasks::CanaryFailing}},
     {"canary-fails", "failing", "the canary of version {version} failed: {what}", "{hint} Run a corrected version, or abort this deployment: nomad-lite deployment fail{namespace} {deployment}", Source::Tasks}},
    {{.checks = {Checks::CanaryFails}},
     {"canary-check-fails", "unhealthy", "the canary of version {version} is not healthy: {what}", "{hint} Run a corrected version, or abort this deployment: nomad-lite deployment fail{namespace} {deployment}", Source::Checks}},
    {{.release = {Release::BadFiles}},
     {"changed-files", "failing", "unhealthy after a template change: {what}", "Correct the changed variable or secret. Until then, the other allocations keep their old files.", Source::Release, "variables"}},
    {{.release = {Release::NotReplaced}},
     {"successor-failed", "degraded", "a new allocation failed, so the old one keeps running with its old files: {what}", "{hint} Correct the cause, such as a changed secret, or try again: nomad-lite job restart -rolling{namespace} {job}", Source::Release}},
    {{.checks = {Checks::SomeFail}, .release = {Release::Failed}},
     {"some-checks-fail", "degraded", "the last update failed, and in {share}, {what}", "{hint} Run a corrected version, or go back: nomad-lite job rollback{namespace} {job}", Source::Checks}},
    {{.checks = {Checks::SomeFail}},
     {"some-checks-fail", "degraded", "in {share}, {what}", "{hint}", Source::Checks}},
    {{.tasks = {Tasks::Away}},
     {"node-away", "degraded", "{share} cannot be reached: {what}", "Bring the node back, or have the allocation replaced now: nomad-lite alloc stop{namespace} {alloc}", Source::Tasks, "alloc"}},

    // Conditions that keep the job from its desired state.
    {{.tasks = {Tasks::Blocked}},
     {"task-blocked", "waiting", "{what}", "{hint}", Source::Tasks}},
    {{.room = {Room::Lacking}},
     {"no-room", "waiting", "{what}", "{hint} More: nomad-lite job status -explain{namespace} {job}", Source::Room, "explain"}},
    {{.release = {Release::RolledBack}},
     {"rolled-back", "rolled back", "version {version} was rolled back: {what}", "{hint} Then run a corrected version.", Source::Release, "versions"}},
    {{.release = {Release::Failed}},
     {"update-failed", "outdated", "the update to version {version} failed, and an older version is running: {what}", "{hint} Then run a corrected version, or revert.", Source::Release, "versions"}},
    {{.release = {Release::AwaitsPromotion}},
     {"needs-promotion", "needs promotion", "the canaries of version {version} are healthy", "Promote them: nomad-lite job promote{namespace} {job}", Source::Release, "promote"}},
    {{.life = {Life::Over}},
     {"nothing-runs", "failing", "no allocations are running, and none will be rescheduled", "Run the job again, or force rescheduling: nomad-lite job eval -force-reschedule{namespace} {job}", Source::Job, "explain"}},
    {{.tasks = {Tasks::DataReplaced}},
     {"data-replaced", "degraded", "{what}", "If the earlier data is needed, restore it. This status clears after a day, or when the allocation is replaced: nomad-lite alloc stop{namespace} {alloc}", Source::Tasks, "alloc"}},

    // In progress or healthy.
    {{.run = {Run::Paused}},
     {"run-paused", "paused", "its run is paused"}},
    {{.release = {Release::Paused}},
     {"update-paused", "paused", "the update to version {version} is paused", "", Source::Release}},
    {{.room = {Room::Turn}},
     {"waits-for-turn", "waiting", "{what}", "", Source::Room}},
    {{.tasks = {Tasks::Waiting}},
     {"task-waits", "waiting", "{what}", "", Source::Tasks}},
    {{.tasks = {Tasks::Paused}},
     {"task-paused", "paused", "{what}", "", Source::Tasks}},
    {{.release = {Release::Rolling}},
     {"updating", "updating", "version {version}: {what}", "", Source::Release}},
    {{.release = {Release::First}},
     {"first-deployment", "starting", "{what}", "", Source::Release}},
    {{.kind = {Kind::Batch}, .run = {Run::Going}},
     {"running", "running", "", "", Source::Run}},
    {{.tasks = {Tasks::None, Tasks::Starting}},
     {"starting", "starting"}},
    {{.kind = {Kind::Batch}, .tasks = {Tasks::Running}},
     {"running", "running"}},
    {{.kind = {Kind::Service}, .tasks = {Tasks::Running}, .checks = {Checks::Pending}},
     {"checks-pending", "starting", "its checks have not passed yet"}},
    {{.kind = {Kind::Service}, .tasks = {Tasks::Running}, .checks = {Checks::Passing}},
     {"healthy", "healthy"}},
};

struct NodeRule {
    AnyOf<Contact> contact;
    AnyOf<Intake> intake;
    AnyOf<Drivers> drivers;
    StatusRule then;
};

constexpr NodeRule kNodeRules[] = {
    {{Contact::Down}, {}, {},
     {"node-down", "down", "it has stopped sending heartbeats", "Check that the machine is on, and that its agent runs and can reach the servers. Its allocations are rescheduled if other nodes have capacity. If the machine is lost, remove it: nomad-lite node remove {node}"}},
    {{Contact::Disconnected}, {}, {},
     {"node-disconnected", "disconnected", "it has stopped sending heartbeats; its allocations may still reconnect", "Check that the machine is on, and that its agent runs and can reach the servers."}},
    {{Contact::Lost}, {}, {},
     {"node-unreachable", "unreachable", "it is not connected to the servers", "Check that the machine is on, and that its agent runs and can reach the servers. The node gets no new allocations, and is marked down when its heartbeat expires."}},
    {{}, {Intake::Draining}, {},
     {"node-draining", "draining", "its allocations are migrating to other nodes", "Wait, or cancel the drain: nomad-lite node drain -disable {node}"}},
    {{Contact::Initializing}, {}, {},
     {"node-starting", "starting"}},
    {{}, {}, {Drivers::DiskFull},
     {"node-disk-full", "unhealthy", "its disk is nearly full, so it gets no new allocations", "Free space on that machine, or enlarge its disk. To delete the files of finished allocations: nomad-lite system gc"}},
    {{}, {}, {Drivers::Broken},
     {"driver-broken", "unhealthy", "{what}", "Fix the driver's error on that machine. Until then, no tasks that use the driver are placed on the node."}},
    {{}, {Intake::Drained}, {},
     {"node-drained", "ineligible", "it was drained and gets no allocations", "To return the node to service: nomad-lite node eligibility -enable {node}"}},
    {{}, {Intake::Ineligible}, {},
     {"node-ineligible", "ineligible", "it gets no new allocations", "To return the node to service: nomad-lite node eligibility -enable {node}"}},
    {{Contact::Ready}, {Intake::Eligible}, {Drivers::Working},
     {"node-ready", "ready"}},
};

struct ServiceRule {
    AnyOf<Checks> checks;
    StatusRule then;
};

constexpr ServiceRule kServiceRules[] = {
    {{Checks::AllFail},
     {"check-fails", "unhealthy", "{what}", "{hint}"}},
    {{Checks::SomeFail, Checks::CanaryFails},
     {"some-checks-fail", "degraded", "in {share}, {what}", "{hint}"}},
    {{Checks::Pending},
     {"checks-pending", "starting", "its checks have not passed yet"}},
    {{Checks::Passing},
     {"healthy", "healthy"}},
};
// clang-format on

}  // namespace

std::span<const Word> words() {
    return kWords;
}

bool is_word(std::string_view text) {
    return std::ranges::find(kWords, text, &Word::text) != kWords.end();
}

const StatusRule* matching_rule(const JobStates& s) {
    for (const auto& [when, then] : kJobRules) {
        if (when.kind.has(s.kind) && when.life.has(s.life) && when.tasks.has(s.tasks) &&
            when.checks.has(s.checks) && when.room.has(s.room) && when.release.has(s.release) &&
            when.run.has(s.run)) {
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
