#pragma once
// Tracks the jobs for which a command that stops instances is in flight. A controller must wait for
// that command before it disrupts the job again, so that two controllers never spend the same
// disruption budget (sched/reconcile/group_capacity.h).
//
// Owned by server::Leader; exists only during leadership. A new leader starts empty, because its
// state already includes every earlier command that will ever commit.

#include "base/error.h"
#include "base/strong.h"
#include "base/time.h"

#include <map>
#include <string>
#include <utility>

namespace nl::server {

/// A command with an unknown outcome is considered lost after this time.
inline constexpr Duration kDisruptionLost = seconds(30);

class Disruptions {
public:
    /// Namespace and id.
    using JobKey = std::pair<std::string, std::string>;

    /// Returns true if no disruption of the job is in flight.
    bool is_settled(const JobKey& job) const { return !jobs_.contains(job); }
    /// Call before proposing a command that stops instances of the job.
    void begin(const JobKey& job) { jobs_[job] = {}; }
    /// Call after proposing such commands, with the ticket of the last one.
    void proposed(Ticket ticket);
    /// Handles a command's result. Returns true if it resolved an in-flight disruption.
    bool finished(Ticket ticket, const Result<Index>& result, Instant now);
    /// Expires lost commands. Returns true if there were any.
    bool tick(Instant now);
    Instant next_deadline() const;

private:
    struct PendingDisruption {
        /// The ticket of the command that stops instances. Unset until the command is proposed.
        Ticket ticket{};
        /// When to consider the command lost, once its outcome is unknown.
        Instant until = Instant::max();
    };
    std::map<JobKey, PendingDisruption> jobs_;
};

}  // namespace nl::server
