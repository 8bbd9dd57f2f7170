#pragma once
// Follows the sites that should run, so that the load balancer can tell one that is down from a
// name that it does not serve. Not thread-safe, and never blocks.

#include "agent/publishing/certificate_watch.h"

#include <future>

namespace nl::agent {

class WantedSites {
public:
    WantedSites(CertificateWatch::Ask ask, routing::Routes::Allowed allowed)
        : ask_(std::move(ask)), allowed_(std::move(allowed)) {}

    /// Takes the servers' response if it has arrived, and otherwise makes sure that a request is
    /// pending. Returns true if tags() has changed. After a failure, the last ones stay.
    bool poll(const Uuid& node, const Uuid& secret, Instant now);
    /// Returns true once a request has ended, in whatever way.
    bool has_response() const { return has_response_; }
    /// Returns the routes that this node may publish, as service tags.
    const std::vector<std::string>& tags() const { return tags_; }

private:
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
};

}  // namespace nl::agent
