#pragma once
// Tracks where each allocation's logs are stored on this node. When an allocation is removed, its
// logs move to <root>/.logs/<allocation> with the same layout and a metadata record. They are
// retained by age, run count and size, and until they are forwarded. Logs never move during a
// with_dir call. Thread-safe.

#include "base/time.h"
#include "base/uuid.h"
#include "protocol/node_calls.h"

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace nl::drivers {

class LogCatalog {
public:
    /// The maximum number of allocations with retained logs, regardless of the rules.
    static constexpr std::size_t kKeptMax = 20'000;
    /// Logs that are retained for at most this long, and for no number of runs, yield to a full
    /// disk.
    static constexpr Duration kBriefRetention = minutes(10);

    struct Rules {
        /// Logs are retained if the allocation was removed within `keep_for`, or is among its job's
        /// last `keep_runs` on this node.
        Duration keep_for = hours(24 * 7);
        std::int64_t keep_runs = 10;
        /// The total size limit for retained logs (log_shares.h).
        std::int64_t keep_bytes = std::int64_t{1} << 30;
        /// The size limit for logs that are retained only because they are not yet forwarded. The
        /// oldest are dropped first.
        std::int64_t unsent_bytes = std::int64_t{1} << 30;

        friend bool operator==(const Rules&, const Rules&) = default;
    };
    /// Callbacks that report whether logs have reached every destination: all of an allocation's
    /// logs, or a stream ("web.stdout") up to and including one file.
    struct Sent {
        std::function<bool(const Uuid& alloc)> all;
        std::function<bool(const Uuid& alloc, const std::string& stream, std::int64_t file)> file;
    };

    LogCatalog(std::string alloc_root, const Rules& rules);

    /// Loads the logs retained by an earlier run. Fails if the directory cannot be created.
    Result<void> open();
    void set_rules(const Rules& rules);
    /// Enables or disables forwarding. When enabled, logs are retained until sent, and live
    /// allocations get a directory for unsent files.
    void set_forwards(bool forwards);
    bool forwards() const { return forwards_; }

    /// Registers a live allocation. Its directory need not exist yet.
    void begin(protocol::KeptLogs about);
    /// Writes the log metadata into an allocation's directory before the directory is removed.
    void leave(const Uuid& alloc) const;
    /// Moves logs out of a directory that is about to be removed. Returns false if none are
    /// retained.
    bool keep(const Uuid& alloc, WallTime now);
    /// Deletes logs that no rule retains, and returns their allocation IDs. It also frees
    /// `missing_bytes` of the disk, unless all retained logs together are too small for that.
    std::vector<Uuid> prune(WallTime now, const Sent& sent, std::int64_t missing_bytes = 0);
    /// Records that an allocation's logs were rotated, so it may have unsent files.
    void note_rotation(const Uuid& alloc);

    /// Returns the directory of an allocation's retained logs, or "" if there are none.
    std::string retained_dir(const Uuid& alloc) const;
    bool is_kept(const Uuid& alloc) const {
        const std::lock_guard lock(mutex_);
        return retained_.contains(alloc);
    }
    /// Returns the matches for a CallMethod::KeptLogs request, newest first.
    std::vector<protocol::KeptLogs> find(const protocol::CallRequest& requested) const;
    /// Returns the log metadata of both live and removed allocations.
    std::vector<protocol::KeptLogs> all() const;

    /// Calls `use` with the directory that contains alloc/logs, while holding the lock.
    template <class Use>
    auto with_dir(const Uuid& alloc, const Use& use) const {
        const std::lock_guard lock(mutex_);
        return use(retained_.contains(alloc) ? retained_path(alloc) : live_path(alloc));
    }

    struct Totals {
        std::int64_t kept_allocs{};
        std::int64_t kept_bytes{};
        /// The size of rotated files that are waiting to be forwarded.
        std::int64_t held_bytes{};
    };
    Totals totals() const;

private:
    std::string live_path(const Uuid& alloc) const { return root_ + "/" + alloc.str(); }
    std::string retained_path(const Uuid& alloc) const { return root_ + "/.logs/" + alloc.str(); }
    /// Returns the allocations whose retained logs have expired under the rules, oldest first.
    std::vector<Uuid> unwanted(WallTime now, std::int64_t bytes_max) const;
    void prune_rotated(const Sent& sent);

    std::string root_;
    std::atomic<bool> forwards_{false};
    mutable std::mutex mutex_;
    Rules rules_;
    std::map<Uuid, protocol::KeptLogs> live_;
    std::map<Uuid, protocol::KeptLogs> retained_;
    /// The allocations with retained logs, oldest first.
    std::set<std::pair<WallTime, Uuid>> order_;
    std::int64_t retained_bytes_{0};
    WallTime next_prune_{};
    std::set<Uuid> rotated_;
    std::int64_t held_bytes_{0};
};

}  // namespace nl::drivers
