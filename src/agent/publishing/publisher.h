#pragma once
// Publishes services from this node: the healthy instances of the whole cluster, as the node knows
// them, become routes of a proxy (io/proxy), whose certificates come from files and variables.
// Owned by the client side of the agent; nothing listens unless client { publish } says where.

#include "agent/publishing/certificate_watch.h"
#include "agent/publishing/publish_settings.h"
#include "api/cluster/metrics.h"
#include "client/services/published_services.h"
#include "io/loop.h"
#include "telemetry/timer.h"

#include <array>
#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

namespace nl::agent {

class Publisher {
public:
    /// What requests under way may take when the agent ends.
    static constexpr Duration kEndWithin = seconds(5);

    /// Null if nothing is to be published. Errors: InvalidArgument, Unavailable (an address cannot
    /// be listened on).
    static Result<std::unique_ptr<Publisher>> open(
        const ValueMap& settings, CertificateWatch::Ask ask, Duration port_patience
    );
    /// Stops.
    ~Publisher();
    Publisher(const Publisher&) = delete;
    Publisher& operator=(const Publisher&) = delete;

    /// Once the API can be asked. `attributes_changed` is called on any thread, until stop().
    void start(std::function<void()> attributes_changed);
    /// On the node's loop, once. Nothing is published before the catalogue is complete.
    void follow(client::ServiceCatalogue& catalogue, const Uuid& own_node);
    void add_metrics(api::Metrics& metrics, const std::string& host) const;
    void stop();
    /// What the node says of it: the ports of each protocol, as `nomad.publish.http` = "80,8080",
    /// and what the leader orders certificates by (acme/publishers.h).
    StringMap attributes() const;

private:
    class ServiceMeter;

    Publisher(PublishSettings settings, CertificateWatch::Ask ask);
    /// After each batch of changes.
    void publish();
    std::shared_ptr<io::proxy::Meter> meter_of(const routing::Owner& owner);
    void tell_changes(const routing::Table& before, const routing::Table& after) const;

    PublishSettings settings_;
    CertificateWatch::Ask ask_;
    mutable std::mutex mutex_;
    /// Guarded by it.
    std::map<routing::Owner, std::shared_ptr<ServiceMeter>> meters_;

    // The loop's.
    Uuid own_node_;
    client::PublishedServices services_;
    bool is_complete_{false};
    bool has_changed_{false};
    routing::Routes routes_;
    std::shared_ptr<const routing::Table> table_;

    std::unique_ptr<io::proxy::Proxy> proxy_;
    std::unique_ptr<CertificateWatch> certificates_;
    io::EventLoop loop_;
};

}  // namespace nl::agent
