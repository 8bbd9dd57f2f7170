#pragma once
// The rules that map states to a health status. A job, node or service is reduced to a few states,
// and the first matching row of its table applies. No table has a catch-all row; verdicts_test.cc
// checks that every combination is covered.

#include "server/verdicts/status_names.h"

#include <cstdint>
#include <string_view>

namespace nl::server::verdicts {

// ---- states

enum class Kind : unsigned char { Service, Batch, Periodic, Parameterized };
enum class Life : unsigned char {
    Live,
    /// No allocation is running or will run.
    Over,
    /// The count is 0, or the schedule is disabled or suspended.
    Off,
    Stopped,
};
/// The task state of a job's worst allocation. Later values are worse.
enum class Tasks : unsigned char {
    None,
    Running,
    Starting,
    Paused,
    /// Waiting for another task or a service.
    Waiting,
    /// The tasks started on empty or different data.
    DataReplaced,
    /// A task runs an image that was not released, because its node lacks the pinned one.
    ImageReplaced,
    /// Waiting for something that a user must provide, such as a secret.
    Blocked,
    /// The node is unreachable.
    Away,
    CanaryFailing,
    Failing,
};
enum class Checks : unsigned char { Passing, Pending, CanaryFails, SomeFail, AllFail };
enum class Room : unsigned char { Enough, Turn, Lacking };
enum class Release : unsigned char {
    Settled,
    First,
    Rolling,
    Paused,
    AwaitsPromotion,
    RolledBack,
    /// The update failed, and an older version is running.
    Failed,
    /// A successor that started first has failed, and the old allocation is running.
    NotReplaced,
    /// An allocation is unhealthy after a template change.
    BadFiles,
};
/// The state of the job's own run, or of its children's runs.
enum class Run : unsigned char {
    None,
    Going,
    Paused,
    Blocked,
    Failing,
    Succeeded,
    Failed,
    Stopped
};

enum class Sites : unsigned char { Open, Closed };

struct JobStates {
    Kind kind{};
    Life life{};
    Tasks tasks{};
    Checks checks{};
    Room room{};
    Release release{};
    Run run{};
    Sites sites{};
};

enum class Contact : unsigned char {
    Initializing,
    Ready,
    /// The node's status is ready, but it is not connected.
    Lost,
    Down,
    Disconnected
};
enum class Intake : unsigned char { Eligible, Draining, Drained, Ineligible };
enum class Drivers : unsigned char { Working, DiskFull, Broken };

struct NodeStates {
    Contact contact{};
    Intake intake{};
    Drivers drivers{};
};

// ---- rows

/// Selects the evidence that provides a rule's reason and time.
enum class Source : unsigned char { Job, Tasks, Checks, Room, Release, Run };

struct StatusRule {
    Cause cause{};
    Word word{};
    /// The reason for the status and the suggested fix. Both may contain placeholders (evidence.h).
    /// A rule without help does not indicate a problem.
    std::string_view reason{};
    std::string_view help{};
    Source source{};
    std::string_view action{};
};

/// Returns the first matching rule. Tests ensure that the result is never null.
const StatusRule* matching_rule(const JobStates& states);
const StatusRule* matching_rule(const NodeStates& states);
/// Returns the rule for a service.
const StatusRule* matching_rule(Checks checks);

/// Returns the total number of rules in the three tables.
std::size_t status_rule_count();

}  // namespace nl::server::verdicts
