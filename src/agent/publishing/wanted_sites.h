#pragma once
// Follows the sites that should run, so that the load balancer can tell one that is down from a
// name that it does not serve, and the sites in maintenance mode. Not thread-safe.

#include "agent/publishing/certificate_watch.h"
#include "api/cluster/wanted_sites.h"
#include "routing/host_owners.h"

#include <future>

namespace nl::agent {

struct ClosedSites {
    /// As api::maintenance_revision().
    std::string revision{api::kNoMaintenance};
    std::vector<routing::ClosedJob> jobs{};
    NL_FIELDS(ClosedSites, (1, revision), (2, jobs))
};

class WantedSites {
public:
    /// `file` keeps the closed sites, which must not open between a reboot and the first response.
    WantedSites(CertificateWatch::Ask ask, routing::Routes::Allowed allowed, std::string file);

    /// Takes the servers' response if it has arrived, and makes sure that a request is pending.
    /// Returns true if tags() or closed() has changed. After a failure, the last ones stay.
    bool poll(const Uuid& node, const Uuid& secret, Instant now);
    /// Returns true once a request has ended, in whatever way.
    bool has_response() const { return has_response_; }
    /// Returns the routes that this node may publish, as service tags.
    const std::vector<std::string>& tags() const { return tags_; }
    const ClosedSites& closed() const { return closed_; }
    /// Removes the routes for host names of other namespaces. The servers have checked the names in
    /// the jobs, but not those that a node has interpolated.
    void drop_foreign_routes(routing::Instance& instance);

private:
    void request_sites(const Uuid& node, const Uuid& secret, Instant now);
    std::vector<std::string> publishable(const std::string& ns, std::vector<std::string> tags)
        const;
    bool take_closed(const Value& body);
    bool take(const api::Response& response, Instant now);

    CertificateWatch::Ask ask_;
    routing::Routes::Allowed allowed_;
    std::shared_ptr<std::promise<api::Response>> promise_;
    std::future<api::Response> response_;
    /// When the next request is due, or the pending one is given up.
    Instant next_request_;
    std::string index_{"0"};
    bool has_response_{false};
    std::vector<std::string> tags_;
    routing::HostsByNamespace hosts_;
    /// The namespaces whose dropped routes have been logged.
    std::set<std::string> reported_;
    std::string file_;
    ClosedSites closed_;
};

}  // namespace nl::agent
