#pragma once
// The loop with which every command waits:
//
//     for (Wait wait(env, &api, {.subject = "the drain"}); wait.next_round();) {
//         NL_TRY(const Value node, wait.watch({"node", id}));
//         if (is_drained(node)) { return {}; }
//     }
//
// While a Wait exists, the reads of its Api outlast an election or a server's restart.

#include "cli/requests/api.h"

#include <cstdint>
#include <optional>
#include <string>

namespace nl::cli {

/// Long enough for an election, or for a node to reconnect afterwards.
inline constexpr Duration kFailoverTimeout = seconds(30);

/// While it exists, Ctrl-C prints the notice and ends the process, even during a request. It has no
/// effect if the signal is ignored or handled already. Use it only on the main thread.
class InterruptNotice {
public:
    explicit InterruptNotice(std::string notice);
    ~InterruptNotice();
    InterruptNotice(const InterruptNotice&) = delete;
    InterruptNotice& operator=(const InterruptNotice&) = delete;

private:
    const std::string notice_;
    bool is_installed_{};
};

/// A wait has a subject, a timeout, or both.
struct WaitOptions {
    /// What continues in the cluster if the command is interrupted, as in "the drain".
    std::string subject{};
    std::optional<Duration> timeout{};
    /// The time between two rounds, unless watch() sees a change first.
    Duration interval{milliseconds(250)};
    /// How long a read may keep failing.
    Duration outage{kFailoverTimeout};
};

class Wait {
public:
    /// `api` may be null if the rounds need none, or handle its failures themselves.
    Wait(const Environment& env, Api* api, WaitOptions options);
    ~Wait();
    Wait(const Wait&) = delete;
    Wait& operator=(const Wait&) = delete;

    /// Pauses until the next round is due. Returns false after the timeout. The first round is due
    /// at once.
    bool next_round();
    /// Reads with a blocking query, which returns when the result has changed since the last round,
    /// or after the interval. Call it at most once per round.
    Result<Value> watch(const ApiPath& path, Query query = {});
    /// Starts the next round this long after the current one, whether or not anything has changed.
    void pace(Duration time) { pace_ = time; }
    /// Starts the timeout again, because there is progress.
    void extend() { started_ = env_.now(); }
    Duration elapsed() const { return env_.now() - started_; }

private:
    const Environment& env_;
    Api* api_;
    WaitOptions options_;
    ReadRetries outer_retries_;
    std::optional<InterruptNotice> notice_;
    WallTime started_;
    std::optional<WallTime> round_started_;
    std::optional<Duration> pace_;
    std::string watched_;
    std::uint64_t index_{};
    bool has_changed_{};
};

/// Repeats `attempt`, which returns a Result and is idempotent, until it succeeds or `timeout` has
/// passed. Returns the last result.
template <class Attempt>
auto retry_for(const Environment& env, Duration timeout, Attempt attempt) {
    decltype(attempt()) result{};
    for (Wait wait(env, nullptr, {.timeout = timeout}); wait.next_round();) {
        result = attempt();
        if (result) {
            break;
        }
    }
    return result;
}

}  // namespace nl::cli
