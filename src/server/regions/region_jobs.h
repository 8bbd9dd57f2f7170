#pragma once
// What the leader of a region does for the jobs that several regions have: it brings what one
// region was given to the others, tells how far this one is, begins and ends deployments in turn
// with them, and takes over jobs from a region that is lost (server/regions/region_failover.h).
//
// Leaders tell each other what they hold: a report is sent, and answered with one. Any of them may
// be lost, come twice or late, for each holds the whole present and nothing of what happened. What
// a region is missing is sent along until it has it. Acts only by commands, and only on its own
// region. Asks no clock; the agent (agent/regions/region_jobs_host.h) or a simulator carries
// reports and commands.

#include "base/codec.h"
#include "base/rng.h"
#include "base/time.h"
#include "model/job/region_job.h"
#include "server/regions/region_rollout.h"
#include "state/command.h"
#include "state/snapshot.h"

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace nl::server {

/// How one region is with one job.
struct RegionJobNews {
    std::string namespace_{};
    std::string job_id{};
    std::uint64_t generation{};
    Uuid submission{};
    model::RegionPhase phase{};
    bool delivered{};
    std::uint64_t term{};
    std::string runs_in{};
    /// Another region is to run the job, and nothing of it is left there.
    bool idle{};

    NL_FIELDS(
        RegionJobNews,
        (1, namespace_),
        (2, job_id),
        (3, generation),
        (4, submission),
        (5, phase),
        (6, delivered),
        (7, term),
        (8, runs_in),
        (9, idle)
    )
};

struct FailoverView;

struct RegionSilence {
    std::string region{};
    /// Since its leader was last heard.
    Duration span{};
    NL_FIELDS(RegionSilence, (1, region), (2, span))
};

struct RegionReport {
    /// The sender's.
    std::string region{};
    /// False in the answer of a server that does not lead: then only `leader` counts.
    bool leads{};
    /// RPC address; "" if there is none.
    std::string leader{};
    /// Over the sender's list for the receiver; the list itself, unless the receiver has it
    /// already.
    std::uint64_t digest{};
    bool tells{};
    std::vector<RegionJobNews> jobs{};
    /// The receiver's list that the sender has.
    std::uint64_t knows{};
    /// What the receiver lacks.
    std::vector<model::RegionJob> records{};
    std::vector<RegionSilence> silent{};

    NL_FIELDS(
        RegionReport,
        (1, region),
        (2, leads),
        (3, leader),
        (4, digest),
        (5, tells),
        (6, jobs),
        (7, knows),
        (8, records),
        (9, silent)
    )
};

class RegionJobs {
public:
    /// Between two reports to a region while nothing changes. Answers do not count: only by those
    /// that it gets does a region know that others agree with it.
    static constexpr Duration kInterval = seconds(2);
    /// Between two reports at least. An answer counts, and what follows from the question is known
    /// some milliseconds later.
    static constexpr Duration kPause = milliseconds(5);
    /// What was asked of the state is not asked again for this long, unless the state changes.
    static constexpr Duration kAskedWait = seconds(2);
    /// The last region waits for the others to hear of the success for this long.
    static constexpr Duration kUnblockWait = seconds(30);
    /// Records in one report.
    static constexpr std::size_t kRecordsMax = 64;
    /// Launches of a job that are stopped in one tick.
    static constexpr std::size_t kRunsEndedMax = 64;
    /// A finished job is forgotten this long after it was registered.
    static constexpr Duration kForgetAfter = hours(24);

    struct Options {
        std::string region;
        /// As state::commands::JobRegister.
        std::uint32_t keep_versions{0};
    };
    explicit RegionJobs(Options options) : options_(std::move(options)) {}

    /// This server leads its region from now on, or no longer. What others said is forgotten.
    void lead(Instant now);
    void retire();
    bool leads() const { return began_.has_value(); }

    /// Commands that are due. To be called after each report that was heard, and several times a
    /// second.
    std::vector<state::Command> tick(
        const state::Snapshot& snapshot, Instant now, WallTime wall, Rng& rng
    );
    /// What operators have to know of: a job that changes its region.
    std::vector<std::string> take_news() { return std::exchange(news_, {}); }
    /// Regions that should hear from this one now.
    std::vector<std::string> to_tell(const state::Snapshot& snapshot, Instant now);
    /// Counts as told.
    RegionReport report(const std::string& to, const state::Snapshot& snapshot, Instant now);
    /// The leader of another region said so. `asked`: when the report was sent that this answers.
    void hear(RegionReport theirs, Instant now, std::optional<Instant> asked = {});

    /// Regions of the job that are not known to have this generation of it, or a later one.
    std::vector<std::string> lacking(const model::RegionJob& row) const;

    struct Peer {
        /// Its leader was last heard, and the last report was sent that it has answered.
        Instant heard;
        Instant acked;
        bool has_list{false};
        std::uint64_t digest{0};
        std::map<std::pair<std::string, std::string>, RegionJobNews> jobs;
        /// Our list that it has.
        std::uint64_t knows{0};
        std::map<std::string, Duration> silent;
        /// The last report to it, and the last one that was no answer.
        Instant told;
        Instant asked;
    };
    const std::map<std::string, Peer>& peers() const { return peers_; }

private:
    using Key = std::pair<std::string, std::string>;
    struct Asked {
        Index index;
        Instant until;
    };

    const RegionJobNews* news_of(const std::string& region, const Key& job) const;
    std::vector<RegionJobNews> list_for(const std::string& region, const state::Snapshot& s) const;
    bool lacks(const std::string& region, const model::RegionJob& row) const;
    /// Whether the job was not changed since something was asked for it.
    bool waits(const Key& key, Index version, Instant now) const;

    void take_offered(const state::Snapshot& snapshot);
    void look_at(const model::RegionJob& row, const state::Snapshot& snapshot);
    void take_turns(const model::RegionJob& row, const state::Snapshot& snapshot);
    /// This region's turn is over: it ended in `phase`.
    void close_turn(
        const model::RegionJob& row, model::RegionPhase phase, const state::Snapshot& snapshot
    );
    void fail_over(const model::RegionJob& row, const state::Snapshot& snapshot);
    /// A region that began in the same term as this one and is named before it; null if there is
    /// none.
    const std::string* rival_of(const model::RegionJob& row) const;
    FailoverView view_of(const model::RegionJob& row);
    /// Stops what a job has launched that must not run in two regions, where another one runs it.
    void end_runs(const model::RegionJob& row, const state::Snapshot& snapshot);
    void note(const model::RegionJob& row, Box<model::Evaluation> eval = {});
    void put(model::RegionJob row, const state::Snapshot& snapshot);
    void reap(const state::Snapshot& snapshot);

    Options options_;
    std::optional<Instant> began_;
    std::map<std::string, Peer> peers_;
    /// What others have and this region lacks.
    std::map<Key, model::RegionJob> offered_;
    std::map<Key, Asked> asked_;
    /// Since when a deployment tells the others of its success.
    std::map<Key, Instant> unblocking_;
    Instant reap_due_;

    // Of the tick under way.
    Instant now_;
    WallTime wall_;
    Rng* rng_{nullptr};
    std::vector<state::Command> out_;
    std::vector<std::string> news_;
};

}  // namespace nl::server
