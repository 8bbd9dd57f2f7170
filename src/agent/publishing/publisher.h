#pragma once
// Publishes services from this node by routing the load balancer process to the cluster's healthy
// instances. Certificates come from files and variables. It listens only if client { publish } is
// configured.

#include "agent/config/features/publish_settings.h"
#include "agent/publishing/balancer_client.h"
#include "agent/publishing/certificate_watch.h"
#include "agent/publishing/wanted_sites.h"
#include "api/metrics.h"
#include "client/services/published_services.h"
#include "io/loop.h"
#include "model/node_problems.h"
#include "overlay/tunnel_routes.h"

#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace nl::agent {

class Publisher {
public:
    /// Creates the publisher from the client { publish } block. Returns null if nothing is to be
    /// published. If an address cannot be listened on, it retries and reports a problem, unless
    /// `must_listen` is set. Errors: InvalidArgument, Unavailable.
    static Result<std::unique_ptr<Publisher>> open(
        const ValueMap& settings,
        const std::string& directory,
        CertificateWatch::Ask ask,
        Duration bind_timeout,
        bool must_listen
    );
    /// Calls stop().
    ~Publisher();
    Publisher(const Publisher&) = delete;
    Publisher& operator=(const Publisher&) = delete;

    /// Starts the publisher. Call once the API is available. `attributes_changed` runs on any
    /// thread until stop().
    void start(std::function<void()> attributes_changed);
    /// Subscribes to the catalog, and publishes once it has synced. Call once, on the node's loop.
    void follow(client::ServiceCatalogue& catalogue, const Uuid& own_node, const Uuid& secret);
    /// Sets which instances are reached through the private network. Thread-safe.
    void set_tunnel_routes(overlay::TunnelRoutes routes);
    void add_metrics(api::Metrics& metrics, const std::string& host) const;
    /// Stops updating the load balancer.
    void stop();
    /// Call after stop(). Stops the load balancer unless it has instances that outlive the agent.
    void release_balancer(bool has_local_tasks);
    /// Returns node attributes: the ports per protocol, such as `nomad.publish.http` = "80,8080",
    /// and the data for certificate orders (acme/publishers.h).
    StringMap attributes() const;
    /// Thread-safe.
    std::vector<model::NodeProblem> problems() const;

private:
    Publisher(
        PublishSettings settings,
        std::string directory,
        BalancerSetup setup,
        CertificateWatch::Ask ask
    );
    /// Publishes for the first time once the wanted sites are known, or at `deadline`.
    void await_wanted_sites(Instant deadline);
    void update_service(client::ServiceCatalogue::Service service);
    /// Updates the routes after a batch of changes.
    void publish();
    /// Periodically restarts a failed process, and expires old instances.
    void check_balancer();
    void report_maintenance_revision();
    model::NodeProblem withheld_instances_problem() const;
    CertificateWatch::Uses install_certificates(const CertificateSet& set);
    void log_route_changes(const routing::Table& before, const routing::Table& after) const;

    PublishSettings settings_;
    mutable BalancerClient balancer_;
    std::function<void()> attributes_changed_;
    /// Guards the next four members.
    mutable std::mutex mutex_;
    /// Empty until the load balancer has started.
    std::vector<std::string> addresses_;
    std::vector<model::NodeProblem> problems_;
    /// The certificates that the load balancer uses.
    CertificateWatch::Uses certificates_in_use_;
    /// The revision of the closed sites that the load balancer has.
    std::string maintenance_revision_;

    // Accessed only on the loop.
    Uuid own_node_;
    Uuid node_secret_;
    client::PublishedServices services_;
    overlay::TunnelRoutes tunnel_routes_;
    /// The services as registered, to which new tunnel routes are applied.
    std::map<routing::Owner, client::ServiceCatalogue::ServicePtr> catalog_;
    /// The nodes whose instances get no requests, because those would be unencrypted, by service.
    std::map<routing::Owner, std::set<std::string>> withheld_;
    /// Until then, the inherited table stays rather than withhold an instance.
    Instant links_known_by_{};
    bool is_complete_{false};
    bool has_changed_{false};
    bool is_balancer_up_{true};
    routing::Routes routes_;
    WantedSites wanted_;
    std::shared_ptr<const routing::Table> table_;

    std::unique_ptr<CertificateWatch> certificates_;
    io::EventLoop loop_;
};

}  // namespace nl::agent
