#pragma once
// Turns the starts, readings and exits of a node's tasks into usage records. It performs no I/O and
// reads no clock. A copy can be closed to see the record in progress.

#include "client/driver.h"
#include "drivers/usage/usage_record.h"
#include "protocol/usage_calls.h"

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace nl::drivers {

/// A restarted agent attributes what running tasks used in its absence, if that was no longer than
/// this. A longer absence is a gap, because an average would hide what happened.
inline constexpr Duration kUsageResumeMax = minutes(5);

struct MeteredTask {
    UsageOwner owner{};
    /// 0 if the driver enforces none.
    std::int64_t limit_mb{};
    /// The IDs of its GPUs.
    std::vector<std::string> cards{};
};

class UsageMeter {
public:
    struct Start {
        Instant now{};
        WallTime wall{};
        client::TaskCounters host{};
        std::int64_t cores{};
        /// That of the previous agent, if the machine has not rebooted since.
        std::optional<UsageCheckpoint> checkpoint{};
    };
    explicit UsageMeter(const Start& start);

    /// `is_recovered` is true for a task that an earlier agent started. Ignores a known task.
    void add(const client::TaskId& id, MeteredTask task, bool is_recovered, Instant now);
    /// These ignore an unknown task.
    void sample(const client::TaskId& id, const client::TaskCounters& counters, Instant now);
    void finish(const client::TaskId& id, const client::ExitResult& exit, Instant now);
    /// Records that a cgroup has counted the task's peak memory. For a batch task, only a
    /// successful exit counts, because its last moments may need the most. Call it before finish().
    void note_whole_peak(const client::TaskId& id, bool has_succeeded);
    /// Records the exit of a task that an earlier agent started, and may already have recorded.
    void finish_unwatched(
        const client::TaskId& id, MeteredTask task, client::ExitResult exit, Instant now
    );

    void sample_host(const client::TaskCounters& counters);
    /// `readings` has all of the node's cards.
    void sample_cards(const std::vector<protocol::CardStatus>& readings, Instant now);
    bool holds_cards() const;
    /// Omits the cards whose latest reading is too old to describe the present.
    std::vector<protocol::CardStatus> cards(Instant now) const;

    /// Returns the record in progress, and begins the next.
    UsageRecord close(Instant now, WallTime wall);
    /// Call it directly after close().
    UsageCheckpoint checkpoint(Instant now, WallTime wall) const;

private:
    struct Instance {
        MeteredTask task{};
        /// Its run time and memory are in the series up to here.
        Instant accounted_at{};
        /// Unset until the first reading of a recovered task without a checkpoint.
        std::optional<Duration> cpu_time{};
        /// A recovered task that the checkpoint lacks should have started after it, and cannot have
        /// used more than this.
        std::optional<Duration> cpu_time_max{};
        /// The latest reading. It is unset for a recovered task until its first one.
        std::optional<client::TaskCounters> counters{};
        bool was_killed{};
        /// The most file cache that a reading has shown.
        std::int64_t cache_bytes{};
    };
    struct Reservation {
        std::int64_t millicores{};
        std::int64_t memory_mb{};
        std::int64_t limit_mb{};

        void add(const MeteredTask& task, std::int64_t sign);
    };
    struct Series {
        UsageRow row{};
        /// Sums that the row would round too often.
        Duration run_time{};
        Duration cpu_time{};
        double memory_kib_seconds{};
        /// Of the running instances.
        std::int64_t instances{};
        std::int64_t memory_bytes{};
        Reservation reserved{};
    };
    struct Card {
        protocol::CardStatus latest{};
        CardRow row{};
        std::optional<Instant> read_at{};
        /// The tasks that held it last, and when.
        std::set<UsageKey> holders{};
        Instant held_at{};
        std::optional<Instant> idle_since{};
    };

    Series& series_of(const Instance& instance);
    void account_time(Instance& instance, Instant now);
    void account_cpu(Instance& instance, Duration cpu_time);
    void note_peak(const Instance& instance, std::int64_t bytes);
    void note_kills(Instance& instance, std::int64_t count, Instant now);
    void note_reservations(Series& series);
    void track_idleness(Card& card, const std::set<UsageKey>& holders, Instant now);

    /// The record in progress, without its rows and cards.
    UsageRecord record_;
    Instant record_start_;
    Duration host_cpu_time_;
    std::int64_t cores_;
    Reservation reserved_;
    std::map<client::TaskId, Instance> instances_;
    std::map<UsageKey, Series> series_;
    std::map<std::string, Card> cards_;
    /// The part of the previous agent's checkpoint that no task or card has claimed, and its time.
    std::optional<UsageCheckpoint> resumed_;
    Instant resumed_from_;
};

}  // namespace nl::drivers
