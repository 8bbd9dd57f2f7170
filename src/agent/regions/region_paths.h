#pragma once
// Which server of another region is asked next. Their list is in the state (state::ServerRow); what
// this server has seen of them itself is kept here and lost with it. Any thread.

#include "api/cluster/metrics.h"
#include "base/time.h"
#include "state/snapshot.h"

#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <vector>

namespace nl::agent {

/// What ServerRow::status says. A server that left is kept for a while, so that nobody who has not
/// heard of it brings it back.
inline constexpr const char* kServerAlive = "alive";
inline constexpr const char* kServerFailed = "failed";
inline constexpr const char* kServerLeft = "left";

class RegionPaths {
public:
    /// How long a server that could not be reached is asked after the others.
    static constexpr Duration kAvoidFor = seconds(10);
    /// Servers that one request is tried with.
    static constexpr std::size_t kTriesMax = 4;
    /// The same while the whole region is said to have failed.
    static constexpr std::size_t kFailedTriesMax = 1;

    /// `seed`: servers of one region spread over those of another by it.
    explicit RegionPaths(std::uint64_t seed) : seed_(seed) {}

    /// RPC addresses, the best first; none if no server of the region is known.
    std::vector<std::string> order(
        const state::Snapshot& state, const std::string& region, Instant now
    ) const;

    void note(const std::string& address, bool reached, Instant now);
    /// The region's leader is asked first: others would pass requests on to it.
    void prefer(const std::string& region, const std::string& address);
    /// A request without work went there and back.
    void measured(const std::string& region, Duration delay);

    /// Of each region, as this server knows them: delays in ms, and servers by their status.
    void add_metrics(
        api::Metrics& metrics,
        const state::Snapshot& state,
        const std::string& own,
        const std::string& host
    ) const;

private:
    const std::uint64_t seed_;
    mutable std::mutex mutex_;
    /// Until when they are avoided.
    std::map<std::string, Instant> avoided_;
    std::map<std::string, std::string> preferred_;
    std::map<std::string, Duration> delays_;
};

}  // namespace nl::agent
