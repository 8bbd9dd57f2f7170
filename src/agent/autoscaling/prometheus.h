#pragma once
// Asks a Prometheus, or whatever speaks its HTTP API, for the measurements of scaling policies.
// Each has a thread of its own that asks one query after another. Source: Prometheus HTTP API,
// /api/v1/query and /api/v1/query_range.

#include "agent/autoscaling/autoscaler_settings.h"
#include "base/error.h"
#include "base/time.h"
#include "io/loop.h"
#include "server/autoscaling/autoscaler_look.h"

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace nl::agent {

/// Queries that wait; more fail at once.
inline constexpr std::size_t kScalingQueriesMax = 256;
/// An answer's size in bytes.
inline constexpr std::size_t kScalingAnswerMax = 4U << 20;
/// Measurements of one answer: Prometheus gives no more than 11,000.
inline constexpr std::int64_t kScalingPointsMax = 10'000;

class PrometheusSource {
public:
    explicit PrometheusSource(PrometheusSettings settings);
    PrometheusSource(const PrometheusSource&) = delete;
    PrometheusSource& operator=(const PrometheusSource&) = delete;
    ~PrometheusSource() { stop(); }

    const std::string& name() const { return settings_.name; }
    void start() { loop_.start(); }
    void stop();
    /// `done` once, on any thread; not after stop().
    void ask(
        server::ScalingQuery query, WallTime at, std::function<void(server::ScalingReading)> done
    );

private:
    Result<std::vector<double>> fetch(const server::ScalingQuery& query, WallTime at);

    PrometheusSettings settings_;
    std::atomic<bool> stopping_{false};
    // The loop's own.
    /// After a failure to reach it, the queries that wait fail with it and do not each take the
    /// whole timeout.
    Instant rests_until_;
    std::string problem_;
    io::EventLoop loop_;
};

/// The path and query of the request: a range unless the window is zero.
std::string prometheus_request(const server::ScalingQuery& query, WallTime at);
/// The values of the one series that the answer holds, oldest first. Errors: InvalidArgument (the
/// query is refused, or gives no series or several), Unavailable (the server is busy).
Result<std::vector<double>> read_prometheus_answer(
    std::string_view body, std::int64_t status = 200
);

}  // namespace nl::agent
