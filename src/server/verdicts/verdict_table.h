#pragma once
// The one place that says which states make which verdict. What is seen of a job, a node or a
// service is reduced to a few states, and the first row of its table that takes them all decides.
// No table ends in a row that takes everything: verdicts_test.cc goes through all combinations.

#include <cstdint>
#include <span>
#include <string_view>

namespace nl::server::verdicts {

// ---- words

struct Word {
    std::string_view text;
    /// good, busy, wait, bad or off.
    std::string_view tone;
};
/// All of them, the worst first.
std::span<const Word> words();
bool is_word(std::string_view text);

// ---- states

enum class Kind : unsigned char { Service, Batch, Periodic, Parameterized };
enum class Life : unsigned char {
    Live,
    /// Nothing of it runs or will.
    Over,
    /// Its count is 0, or its schedule is switched off.
    Off,
    Stopped,
};
/// Of a job's allocations the one that does worst counts: later ones are worse.
enum class Tasks : unsigned char {
    None,
    Running,
    Starting,
    Paused,
    /// For another task or a service.
    Waiting,
    /// They started on empty or different data.
    DataReplaced,
    /// For what somebody has to provide, such as a secret.
    Blocked,
    /// Their node is out of reach.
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
    /// And an older version runs in its place.
    Failed,
    /// An allocation does badly with changed files.
    BadFiles,
};
/// The job's own run, or those of its children.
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

struct JobStates {
    Kind kind{};
    Life life{};
    Tasks tasks{};
    Checks checks{};
    Room room{};
    Release release{};
    Run run{};
};

enum class Contact : unsigned char {
    Initializing,
    Ready,
    /// Ready by its status, but without a connection.
    Lost,
    Down,
    Disconnected
};
enum class Intake : unsigned char { Eligible, Draining, Drained, Ineligible };
enum class Drivers : unsigned char { Working, Broken };

struct NodeStates {
    Contact contact{};
    Intake intake{};
    Drivers drivers{};
};

// ---- rows

/// What a row's reason and time are taken from.
enum class Source : unsigned char { Job, Tasks, Checks, Room, Release, Run };

struct Ruling {
    std::string_view cause;
    std::string_view word;
    /// Both may have names in braces (evidence.h). What has no help is no problem.
    std::string_view reason{};
    std::string_view help{};
    Source source{};
    std::string_view action{};
};

/// Null if no row takes these states, which the test rules out.
const Ruling* ruling_for(const JobStates& states);
const Ruling* ruling_for(const NodeStates& states);
/// Of a service.
const Ruling* ruling_for(Checks checks);

/// The rows of all three tables.
std::size_t count_of_rulings();

}  // namespace nl::server::verdicts
