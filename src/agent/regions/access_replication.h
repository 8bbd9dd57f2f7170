#pragma once
// Keeps what this region holds of the objects that all regions share the same as in the
// authoritative one: a duty of the leader. It asks that region with blocking reads, so that changes
// come as they are made, and applies what differs (server/regions/access_replication.h). While the
// region cannot be asked everything here stays in force. On one loop; add_gauges() and stats() too.

#include "api/cluster/metrics.h"
#include "api/outcome.h"
#include "api/regions/global_objects.h"
#include "io/loop.h"
#include "server/regions/access_replication.h"
#include "state/snapshot.h"

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

namespace nl::agent {

class AccessReplication : public std::enable_shared_from_this<AccessReplication> {
public:
    /// How long the authoritative region waits for a change before it says that there is none.
    static constexpr Duration kWait = seconds(2);
    /// How long an answer may take beyond that.
    static constexpr Duration kAnswerTimeout = seconds(10);
    /// Between two questions at least: many changes in a row are taken over together.
    static constexpr Duration kPause = milliseconds(100);
    /// Between two looks whether this server leads.
    static constexpr Duration kLookAgain = milliseconds(250);
    /// After a failed question: doubled from the first to the second.
    static constexpr Duration kRetryMin = milliseconds(500);
    static constexpr Duration kRetryMax = seconds(10);
    /// What the state refused is tried again after this.
    static constexpr Duration kRefusedPause = minutes(1);
    /// Of such objects, in the log and in stats().
    static constexpr std::size_t kRefusedTold = 10;
    /// Between two lines about the same kind of problem.
    static constexpr Duration kLogPause = minutes(1);

    struct Options {
        /// The authoritative region.
        std::string authority;
        /// A management token of that region; "" where it has no ACLs.
        std::string token;
        /// Whether this region has ACLs.
        bool acl_enabled{false};
    };
    struct Parts {
        io::EventLoop& loop;
        std::function<bool()> leads;
        std::function<state::Snapshot()> snapshot;
        std::function<void(const state::Command&, std::function<void(Result<api::Applied>)>)>
            propose;
        /// Asks the authoritative region; the answer comes once, on any thread.
        std::function<void(api::Request, Duration, std::function<void(Result<api::Response>)>)> ask;
    };

    AccessReplication(Options options, Parts parts)
        : options_(std::move(options)), parts_(std::move(parts)) {}

    /// Begins to look whether this server leads.
    void start() { look_in({}); }

    /// From the next question on.
    void set_token(std::string token) { options_.token = std::move(token); }

    /// While this server leads: for how long the copy has not been known to be the newest.
    void add_gauges(api::Metrics& to) const;
    /// For `agent/self`.
    StringMap stats() const;

private:
    void look_in(Duration pause);
    void look();
    void ask();
    void take(Instant sent, Result<api::Response> answer);
    /// Errors: what the region answered, in words for an operator.
    Result<api::GlobalAnswer> read(Result<api::Response> answer);
    void compare();
    /// Applies the next step; after the last one the region is asked again.
    void apply();
    void applied(const server::ReplicationStep& step, const Result<api::Applied>& outcome);
    void finish();
    void fail_with(const Error& error);
    void recover();

    Options options_;
    Parts parts_;

    bool leads_{false};
    /// What the authoritative region told, and what it needs to know to tell the rest.
    server::GlobalObjects theirs_;
    api::ListDigests digests_;
    std::uint64_t seen_{0};

    /// When the last question was sent, and the last one whose answer has been applied.
    Instant sent_;
    Instant confirmed_;
    std::vector<server::ReplicationStep> steps_;
    std::size_t next_{0};
    std::size_t written_{0};
    std::size_t deleted_{0};
    /// Nothing has been taken over since this agent began.
    bool is_first_{true};
    /// A command with many rows was refused: the next round shows which of them it is.
    bool one_by_one_{false};

    struct Refused {
        std::string why;
        Instant again;
        /// And no deletion.
        bool is_write{false};
    };
    /// By the step's words; only what the last comparison still wanted.
    std::map<std::string, Refused> refused_;

    std::string problem_;
    Duration retry_{kRetryMin};
    /// Kinds of problems that were logged since the region last answered.
    std::set<ErrorCode> logged_;
    std::map<ErrorCode, Instant> logged_at_;
};

}  // namespace nl::agent
