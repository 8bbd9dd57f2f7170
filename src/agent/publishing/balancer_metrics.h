#pragma once
// Collects the load balancer's metrics. The meters are thread-safe; the rest is for one thread.

#include "api/metrics.h"
#include "balancer/proxy.h"

#include <map>
#include <memory>

namespace nl::agent {

class BalancerMetrics {
public:
    std::shared_ptr<balancer::Meter> meter_of(const routing::Owner& owner);
    /// Forgets the services that are no longer published.
    void keep_only(const routing::Table& table);
    api::Metrics collect(balancer::Proxy& proxy) const;

private:
    class ServiceMeter;

    std::map<routing::Owner, std::shared_ptr<ServiceMeter>> meters_;
};

}  // namespace nl::agent
