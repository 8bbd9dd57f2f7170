#pragma once
// Whose logs lie where on this node. Logs of an allocation that is removed move to
// <root>/.logs/<allocation>, in the layout that they had, with a record of whose they are; there
// they stay for a time, for some runs of their job and within a size, and until they were sent.
// Nothing moves while somebody opens a file by with_dir. Safe from any thread.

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
    /// Allocations whose logs are kept at most, whatever the rules say.
    static constexpr std::size_t kKeptMax = 20'000;
    /// What one call of `find` answers at most.
    static constexpr std::size_t kFoundMax = 1000;

    struct Rules {
        /// Logs stay while either holds: their allocation was removed within this time, or it is
        /// one of the last of its job on this node.
        Duration keep_for = hours(24 * 7);
        std::int64_t keep_runs = 10;
        /// Bytes of all logs that are kept; the oldest go first.
        std::int64_t keep_bytes = std::int64_t{1} << 30;
        /// Bytes that wait to be sent although rotation or a rule would have removed them; the
        /// oldest are given up first.
        std::int64_t unsent_bytes = std::int64_t{1} << 30;

        friend bool operator==(const Rules&, const Rules&) = default;
    };
    /// What was sent to everybody who wants it: all of an allocation, or one file of a stream
    /// ("web.stdout") and those before it.
    struct Sent {
        std::function<bool(const Uuid& alloc)> all;
        std::function<bool(const Uuid& alloc, const std::string& stream, std::int64_t file)> file;
    };

    LogCatalog(std::string alloc_root, const Rules& rules);

    /// Reads what an earlier run has kept. Errors: a directory cannot be made.
    Result<void> open();
    void set_rules(const Rules& rules);
    /// Whether there is anybody to send to: then logs wait for that, and allocations that are there
    /// get the directory for it.
    void set_forwards(bool forwards);
    bool forwards() const { return forwards_; }

    /// An allocation whose directory is there or will be.
    void begin(protocol::KeptLogs about);
    /// Its directory will be removed: records whose logs these are, for whoever finds them later.
    void leave(const Uuid& alloc) const;
    /// Takes the logs out of a directory that goes next. False if there are none to keep.
    bool keep(const Uuid& alloc, WallTime now);
    /// Removes what no rule keeps, and answers whose logs these were.
    std::vector<Uuid> prune(WallTime now, const Sent& sent);
    /// Files of this allocation were rotated: some may wait aside.
    void note_rotation(const Uuid& alloc);

    /// "" if none are kept.
    std::string kept_dir(const Uuid& alloc) const;
    bool is_kept(const Uuid& alloc) const {
        const std::lock_guard lock(mutex_);
        return kept_.contains(alloc);
    }
    /// What CallMethod::KeptLogs asks for, newest first.
    std::vector<protocol::KeptLogs> find(const protocol::CallRequest& asked) const;
    /// Of allocations that are there and of those that are gone.
    std::vector<protocol::KeptLogs> all() const;

    /// Calls `use` with the directory that has alloc/logs.
    template <class Use>
    auto with_dir(const Uuid& alloc, const Use& use) const {
        const std::lock_guard lock(mutex_);
        return use(kept_.contains(alloc) ? kept_path(alloc) : live_path(alloc));
    }

    struct Totals {
        std::int64_t kept_allocs{};
        std::int64_t kept_bytes{};
        /// Of rotated files that wait to be sent.
        std::int64_t held_bytes{};
    };
    Totals totals() const;

private:
    std::string live_path(const Uuid& alloc) const { return root_ + "/" + alloc.str(); }
    std::string kept_path(const Uuid& alloc) const { return root_ + "/.logs/" + alloc.str(); }
    /// Of those kept: what the rules would remove, oldest first.
    std::vector<Uuid> unwanted(WallTime now) const;
    void prune_rotated(const Sent& sent);

    std::string root_;
    std::atomic<bool> forwards_{false};
    mutable std::mutex mutex_;
    Rules rules_;
    std::map<Uuid, protocol::KeptLogs> live_;
    std::map<Uuid, protocol::KeptLogs> kept_;
    /// Of those in kept_, oldest first.
    std::set<std::pair<WallTime, Uuid>> order_;
    std::int64_t kept_bytes_{0};
    WallTime look_again_{};
    std::set<Uuid> rotated_;
    std::int64_t held_bytes_{0};
};

}  // namespace nl::drivers
