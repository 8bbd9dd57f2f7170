#pragma once
// How long something takes, as the metrics that Nomad calls timers show it: how often, the sum, the
// extremes and quantiles. Writing takes no lock, so that it may stand where every request passes.

#include "api/cluster/metrics.h"
#include "base/time.h"

#include <array>
#include <atomic>
#include <cstdint>
#include <string>

namespace nl::telemetry {

class Timer {
public:
    /// Quantiles are of what was added within the last one to two of these, as Nomad's are of the
    /// last ten seconds.
    static constexpr Duration kWindow = seconds(10);

    Timer() = default;
    Timer(const Timer&) = delete;
    Timer& operator=(const Timer&) = delete;

    /// Any thread.
    void add(Duration took);
    /// Milliseconds. Readers take turns.
    api::Sample sample(std::string name, StringMap labels, Instant now);

private:
    /// Four for each doubling, from 256 ns to 18 minutes: a quantile is at most an eighth off.
    static constexpr std::size_t kBuckets = 128;
    using Counts = std::array<std::uint32_t, kBuckets>;
    static std::size_t bucket_of(std::uint64_t ns);
    static double middle_ms(std::size_t bucket);

    std::array<std::atomic<std::uint32_t>, kBuckets> counts_{};
    std::atomic<std::uint64_t> count_{0};
    std::atomic<std::uint64_t> sum_ns_{0};
    std::atomic<std::uint64_t> min_ns_{UINT64_MAX};
    std::atomic<std::uint64_t> max_ns_{0};
    std::atomic<double> squares_{0};

    // The readers': the counts when this window began, and when the one before it did.
    Counts begun_{};
    Counts before_{};
    Instant turned_;
};

}  // namespace nl::telemetry
