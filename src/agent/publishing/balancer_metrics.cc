#include "agent/publishing/balancer_metrics.h"

#include "io/clock.h"
#include "telemetry/timer.h"

#include <array>
#include <atomic>
#include <set>
#include <utility>

namespace nl::agent {

class BalancerMetrics::ServiceMeter final : public balancer::Meter {
public:
    void answered(int status, Duration took) override {
        const int at = status >= kFirst && status < kFirst + kCount ? status - kFirst : 0;
        counts_[static_cast<std::size_t>(at)].fetch_add(1, std::memory_order_relaxed);
        timer_.add(took);
    }
    void add(api::Metrics& metrics, const StringMap& labels) {
        for (std::size_t i = 0; i < counts_.size(); ++i) {
            const std::uint64_t count = counts_[i].load(std::memory_order_relaxed);
            if (count > 0) {
                StringMap own = labels;
                own["code"] = std::to_string(kFirst + static_cast<int>(i));
                metrics.counters.push_back(
                    {"nomad.client.publish.requests",
                     std::move(own),
                     count,
                     static_cast<double>(count)}
                );
            }
        }
        metrics.samples.push_back(
            timer_.sample("nomad.client.publish.response_time", labels, io::now())
        );
    }

private:
    /// The range of HTTP status codes.
    static constexpr int kFirst = 100;
    static constexpr int kCount = 500;
    std::array<std::atomic<std::uint64_t>, kCount> counts_{};
    telemetry::Timer timer_;
};

std::shared_ptr<balancer::Meter> BalancerMetrics::meter_of(const routing::Owner& owner) {
    std::shared_ptr<ServiceMeter>& found = meters_[owner];
    if (!found) {
        found = std::make_shared<ServiceMeter>();
    }
    return found;
}

void BalancerMetrics::keep_only(const routing::Table& table) {
    std::set<routing::Owner> published;
    for (const routing::Entry& entry : table.entries()) {
        published.insert(entry.owner);
    }
    std::erase_if(meters_, [&](const auto& one) { return !published.contains(one.first); });
}

api::Metrics BalancerMetrics::collect(balancer::Proxy& proxy) const {
    api::Metrics metrics;
    const balancer::ProxyStats stats = proxy.stats();
    metrics.gauges.push_back(
        {"nomad.client.publish.connections", {}, static_cast<double>(stats.connections_open)}
    );
    for (const auto& [name, count] :
         {std::pair("nomad.client.publish.accepted_connections", stats.connections_accepted),
          std::pair("nomad.client.publish.refused_connections", stats.connections_refused),
          std::pair("nomad.client.publish.unknown_requests", stats.unpublished)}) {
        metrics.counters.push_back({name, {}, count, static_cast<double>(count)});
    }
    const WallTime now = io::wall_now();
    for (const auto& one : proxy.certificates().in_use()) {
        StringMap labels;
        labels["certificate"] = one.source;
        metrics.gauges.push_back(
            {"nomad.client.publish.certificate_seconds",
             std::move(labels),
             (one.not_after - now).seconds()}
        );
    }
    for (const auto& [owner, meter] : meters_) {
        StringMap labels;
        labels["namespace"] = owner.namespace_;
        labels["service"] = owner.service;
        meter->add(metrics, labels);
    }
    return metrics;
}

}  // namespace nl::agent
