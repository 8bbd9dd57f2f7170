#pragma once
// Which jobs lose instances by commands that are on their way through the log. Whoever takes
// instances of a job down on purpose decides from a state that shows everything that was decided
// about the job before, so that no two use the same room (server/updates/group_capacity.h).
//
// Owned by server::Leader, alive only while leading. A new leader needs nothing of it: it begins
// with a state that shows every command of its predecessors that will ever be committed.

#include "base/error.h"
#include "base/strong.h"
#include "base/time.h"

#include <map>
#include <string>
#include <utility>

namespace nl::server {

/// A command whose outcome is unknown, and which has had no effect by then, is lost.
inline constexpr Duration kDisruptionLost = seconds(30);

class Disruptions {
public:
    /// Namespace and id.
    using JobKey = std::pair<std::string, std::string>;

    /// The state shows everything that was decided about the job.
    bool is_settled(const JobKey& job) const { return !jobs_.contains(job); }
    /// Instances of the job go with a command that is about to be proposed.
    void begin(const JobKey& job) { jobs_[job] = {}; }
    /// That command was proposed, the last of several with `ticket`.
    void proposed(Ticket ticket);
    /// A command's end. True if the state shows more than before of what was decided.
    bool finished(Ticket ticket, const Result<Index>& result, Instant now);
    /// Commands that must be lost are forgotten. True as above.
    bool tick(Instant now);
    Instant next_deadline() const;

private:
    struct OnItsWay {
        /// None before it is proposed.
        Ticket ticket{};
        /// When it is lost, once nobody knows what became of it.
        Instant until = Instant::max();
    };
    std::map<JobKey, OnItsWay> jobs_;
};

}  // namespace nl::server
