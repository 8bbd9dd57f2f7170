#pragma once
// Whether an allocation is healthy, as its deployment or the drain that waits for it wants to know:
// all its tasks run and all its checks pass for `min_healthy_time`, before `healthy_deadline`. Said
// once for each deployment. Pure; owned by AllocRunner. Source: Nomad's documentation of the update
// and migrate blocks.

#include "client/effects.h"

#include <optional>
#include <string>

namespace nl::client {

class HealthWatch {
public:
    struct Rule {
        /// "checks", "task_states" or "manual".
        std::string check;
        Duration min_healthy_time;
        Duration healthy_deadline;
    };
    /// The allocation as it is now.
    struct Seen {
        bool tasks_run{};
        bool checks_pass{};
        bool any_failed{};
        /// Clients can find it: its services stand in the servers' catalogue.
        bool listed{};
        /// Why one of them can never stand there; "" if there is nothing.
        std::string problem{};
    };

    /// `reported`: it was said before the agent's restart.
    explicit HealthWatch(bool reported) : reported_(reported) {}

    /// A new deployment wants to know.
    void ask_anew() { *this = HealthWatch(false); }
    /// Counts the time since `since` toward `min_healthy_time`, if the next look finds no fault.
    void count_from(Instant since) { since_ = since; }
    /// True if it is decided now; see healthy() and why().
    bool look(const Rule& rule, const Seen& seen, const Now& now);
    /// Nobody wants to know now.
    void pause() { unlisted_ = false; }

    /// When to look again at the latest; Instant::max() for never.
    Instant deadline(const Rule& rule) const;
    std::optional<bool> healthy() const { return healthy_; }
    WallTime decided_at() const { return decided_at_; }
    /// Why it is not healthy.
    const std::string& why() const { return why_; }
    bool reported() const { return reported_; }
    /// It would be healthy, but clients cannot find it yet.
    bool unlisted() const { return unlisted_; }

private:
    std::optional<Instant> since_;
    std::optional<Instant> deadline_;
    std::optional<bool> healthy_;
    std::string why_;
    WallTime decided_at_;
    bool unlisted_ = false;
    bool reported_ = false;
};

}  // namespace nl::client
