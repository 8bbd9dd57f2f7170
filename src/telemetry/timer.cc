#include "telemetry/timer.h"

#include <algorithm>
#include <bit>
#include <limits>

namespace nl::telemetry {
namespace {

constexpr double kNsPerMs = 1e6;
/// The resolution, as a power of two in nanoseconds.
constexpr int kStepBits = 8;

}  // namespace

std::size_t Timer::bucket_of(std::uint64_t ns) {
    const std::uint64_t steps = ns >> kStepBits;
    if (steps < 4) {
        return static_cast<std::size_t>(steps);
    }
    const auto doubling = static_cast<unsigned>(std::bit_width(steps)) - 3;
    const std::size_t quarter = (steps >> doubling) & 3;
    return std::min<std::size_t>(kBuckets - 1, (doubling + 1) * 4 + quarter);
}

double Timer::middle_ms(std::size_t bucket) {
    const std::size_t doubling = bucket < 4 ? 0 : bucket / 4 - 1;
    const auto from = static_cast<double>(bucket < 4 ? bucket : 4 + bucket % 4);
    const auto width = static_cast<double>(std::uint64_t{1} << (doubling + kStepBits));
    return (from + 0.5) * width / kNsPerMs;
}

void Timer::add(Duration took) {
    const auto ns = static_cast<std::uint64_t>(std::max<std::int64_t>(0, took.ns));
    const double ms = static_cast<double>(ns) / kNsPerMs;
    counts_[bucket_of(ns)].fetch_add(1, std::memory_order_relaxed);
    count_.fetch_add(1, std::memory_order_relaxed);
    sum_ns_.fetch_add(ns, std::memory_order_relaxed);
    squares_.fetch_add(ms * ms, std::memory_order_relaxed);
    for (std::uint64_t seen = max_ns_.load(std::memory_order_relaxed);
         ns > seen && !max_ns_.compare_exchange_weak(seen, ns, std::memory_order_relaxed);) {
    }
    for (std::uint64_t seen = min_ns_.load(std::memory_order_relaxed);
         ns < seen && !min_ns_.compare_exchange_weak(seen, ns, std::memory_order_relaxed);) {
    }
}

api::Sample Timer::sample(std::string name, StringMap labels, Instant now) {
    Counts counts;
    for (std::size_t i = 0; i < kBuckets; ++i) {
        counts[i] = counts_[i].load(std::memory_order_relaxed);
    }
    const std::uint64_t max_ns = max_ns_.load(std::memory_order_relaxed);
    // The minimum exceeds the maximum until the first add() has stored both.
    const std::uint64_t min_ns = std::min(min_ns_.load(std::memory_order_relaxed), max_ns);
    api::Sample out{
        .name = std::move(name),
        .labels = std::move(labels),
        .count = count_.load(std::memory_order_relaxed),
        .sum = static_cast<double>(sum_ns_.load(std::memory_order_relaxed)) / kNsPerMs,
        .sum_of_squares = squares_.load(std::memory_order_relaxed),
        .min = static_cast<double>(min_ns) / kNsPerMs,
        .max = static_cast<double>(max_ns) / kNsPerMs
    };
    std::uint64_t recent = 0;
    for (std::size_t i = 0; i < kBuckets; ++i) {
        recent += counts[i] - before_[i];
    }
    for (const double part : {0.5, 0.9, 0.99}) {
        double value = std::numeric_limits<double>::quiet_NaN();
        auto left = static_cast<double>(recent) * part;
        for (std::size_t i = 0; i < kBuckets && recent > 0; ++i) {
            left -= static_cast<double>(counts[i] - before_[i]);
            if (left <= 0) {
                value = std::clamp(middle_ms(i), out.min, out.max);
                break;
            }
        }
        out.quantiles.push_back({part, value});
    }
    if (turned_ + kWindow <= now) {
        before_ = std::exchange(begun_, counts);
        turned_ = now;
    }
    return out;
}

}  // namespace nl::telemetry
