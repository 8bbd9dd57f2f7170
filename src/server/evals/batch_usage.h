#pragma once
// Tracks the batch work: each namespace's current and recent share of the cluster, and when each
// allocation is expected to end. Owned by the queue (job_queue.h), and rebuilt from a snapshot.

#include "base/time.h"
#include "base/uuid.h"
#include "model/job/job.h"
#include "sched/turn.h"
#include "server/evals/broker.h"
#include "server/evals/queue_shape.h"
#include "state/effects.h"
#include "state/snapshot.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

namespace nl::server {

class BatchUsage {
public:
    struct Amounts {
        std::int64_t allocs{0};
        std::int64_t cpu{0};
        std::int64_t memory_mb{0};
        /// In hundredths of a device.
        std::int64_t devices{0};

        void add(const Amounts& other, std::int64_t sign);
    };

    /// `snapshot` refers to the latest state during every call.
    explicit BatchUsage(const state::Snapshot& snapshot);

    /// Returns true if a batch allocation has started or ended.
    bool alloc_changed(const state::AllocChange& change, WallTime wall);
    /// Sets the time as of which recent usage is counted.
    void set_time(WallTime wall) { time_ = std::max(time_, wall); }
    void nodes_changed() { capacity_.reset(); }
    void job_removed(const JobKey& job) { durations_.erase(job); }

    /// The namespaces with running batch work.
    const Map<Amounts>& by_namespace() const { return by_namespace_; }
    /// Returns the largest part of the cluster's CPU, memory or devices that the namespace's batch
    /// work holds when `more` is added.
    double share(const std::string& ns, const Amounts& more) const;
    /// Returns the part of the cluster that the namespace's finished work has held, as a moving
    /// average over about an hour.
    double recent_share(const std::string& ns) const;
    /// Returns the sum of both shares, by which namespaces take turns.
    double fair_share(const std::string& ns, const Amounts& more) const {
        return share(ns, more) + recent_share(ns);
    }

    /// Returns the group's time limit, or else the longer of its last two runs in this job or its
    /// siblings.
    std::optional<Duration> estimate(const model::Job& job, const model::TaskGroup& group) const;
    /// Returns the moving average of the run times of batch work, if any has finished.
    std::optional<Duration> typical_duration() const;
    /// Returns true if the allocation has ended, or has a time limit that it has not yet passed.
    bool ends_in_time(const Uuid& id, WallTime wall) const;
    /// Returns the longest run without a time limit that has ended since then, or zero.
    Duration longest_run_since(WallTime since) const;
    /// Returns until when it is credible that the allocation will end by itself: while it is
    /// stopping, has only just started, or has run for less than twice its estimate or twice
    /// `longest_run`.
    WallTime credible_until(const Uuid& id, Duration longest_run, WallTime wall) const;
    /// Returns the allocations whose end is credible and could make room for the job, the earliest
    /// first.
    std::vector<sched::EndingAlloc> ending_for(
        const model::Job& job, Duration longest_run, WallTime wall
    ) const;

private:
    struct Running {
        Map<Amounts>::iterator of_namespace;
        Amounts takes;
    };
    struct Finished {
        WallTime at;
        Duration took;
    };
    /// Moving averages of the amounts that finished work has held, as they were at `at`.
    struct RecentUsage {
        WallTime at;
        double cpu{0};
        double memory_mb{0};
        double devices{0};
    };

    void add(const state::AllocView& alloc);
    void add_recent(const std::string& ns, const Amounts& held, Finished run);
    void add_unlimited_run(Finished run);
    void learn(const state::AllocView& alloc, WallTime ended);
    const Amounts& capacity() const;

    const state::Snapshot& snapshot_;
    std::unordered_map<Uuid, Running> running_;
    Map<Amounts> by_namespace_;
    /// The last two runs of each group, the latest first, by the parent or else the job.
    std::map<JobKey, Map<std::array<Finished, 2>>> durations_;
    /// The runs without a time limit that no later run has outlasted, by their ends.
    std::map<WallTime, Duration> longest_runs_;
    Map<RecentUsage> recent_;
    WallTime time_;
    Duration typical_;
    std::int64_t finished_{0};
    mutable std::optional<Amounts> capacity_;
};

}  // namespace nl::server
