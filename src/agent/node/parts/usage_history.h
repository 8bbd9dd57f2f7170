#pragma once
// What allocations have used of late: a short history that the node keeps of itself, so that a
// chart begins with more than the moment in which it is opened. In memory, and gone with the agent.
// Any thread.

#include "base/time.h"
#include "base/uuid.h"
#include "model/answers/client_stats.h"
#include "model/answers/overview.h"

#include <array>
#include <cstdint>
#include <map>
#include <mutex>
#include <set>

namespace nl::agent {

/// A measurement every kUsageEvery, the last kUsageKept of them: 30 minutes.
inline constexpr Duration kUsageEvery = seconds(30);
inline constexpr std::size_t kUsageKept = 60;

class UsageHistory {
public:
    void add(const Uuid& alloc, const model::AllocResourceUsage& usage);
    /// Forgets all others.
    void keep_only(const std::set<Uuid>& allocs);
    /// The measurements that are kept, and `latest` behind them.
    model::AllocUsage of(const Uuid& alloc, const model::AllocResourceUsage& latest) const;

private:
    /// 16 bytes, because a node may run thousands of allocations.
    struct Measured {
        std::int64_t time;
        std::uint32_t cpu_mhz;
        std::uint32_t memory_kib;
    };
    /// Overwrites the oldest.
    struct Ring {
        std::array<Measured, kUsageKept> items{};
        std::size_t count = 0;
    };
    static Measured measured(const model::AllocResourceUsage& usage);

    mutable std::mutex mutex_;
    std::map<Uuid, Ring> allocs_;
};

}  // namespace nl::agent
