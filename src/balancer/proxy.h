#pragma once
// A reverse proxy for HTTP requests (RFC 9110, RFC 9112) and TCP connections to service instances.
// The agent supplies the routing::Table and certificates, and can replace both without closing
// connections. Each worker thread has its own upstream connections, so forwarding takes no lock
// (worker.h, session.h).

#include "balancer/certificates.h"
#include "balancer/forwarding.h"
#include "base/error.h"
#include "base/time.h"
#include "routing/table.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

namespace nl::balancer {

/// Records request metrics for one service. Thread-safe.
class Meter {
public:
    virtual ~Meter() = default;
    /// Records one response. For status 101, `took` is the time until the upgrade.
    virtual void answered(int status, Duration took) = 0;
};

struct ProxyLimits {
    std::size_t connections_max{10'000};
    /// The maximum number of connections per client IP address.
    std::size_t connections_per_client_max{1'000};
    std::size_t head_bytes_max{std::size_t{32} << 10};
    /// The time allowed to receive the request headers or complete the TLS handshake.
    Duration head_timeout{seconds(15)};
    /// The maximum idle time between a client's requests.
    Duration idle_timeout{seconds(75)};
    /// How long a body may stall in either direction.
    Duration body_timeout{seconds(60)};
    /// The time allowed to connect to an instance.
    Duration connect_timeout{seconds(3)};
    /// The time allowed for an instance to start its response.
    Duration answer_timeout{seconds(60)};
    /// The idle timeout for upgraded and TCP connections.
    Duration session_timeout{hours(1)};
    /// How long a request waits for an instance to become available.
    Duration instance_wait{seconds(5)};
};

struct ProxyOptions {
    /// Listen addresses such as "0.0.0.0:80". Port 0 selects a free port.
    std::vector<std::string> http;
    std::vector<std::string> https;
    /// Listen addresses whose ports services can publish as TCP.
    std::vector<std::string> tcp;
    int threads{2};
    /// Redirects HTTP to HTTPS for hosts that have a certificate.
    bool redirect{true};
    /// The networks of trusted proxies in front of this one.
    std::vector<Network> trusted;
    ProxyLimits limits;
    /// Where request bodies are kept until their length is known.
    std::string spool_directory{"."};
    /// How long to retry a port that is in use, because the previous agent may still be exiting.
    Duration bind_timeout{};
    /// Returns the meter that records a service's request metrics. Called once for each service in
    /// a new routing table.
    std::function<std::shared_ptr<Meter>(const routing::Owner&)> meter_of;
    /// Listening sockets to use instead of binding, by configured address. The proxy closes them.
    std::multimap<std::string, int> inherited;
    /// Callbacks for access log lines and warnings. Both are called on any thread, and must not
    /// block. They may be empty.
    std::function<void(const routing::Entry&, std::string_view line)> log_access;
    std::function<void(const std::string&)> warn;
};

struct ProxyStats {
    std::uint64_t connections_open{};
    std::uint64_t connections_accepted{};
    /// Connections closed immediately because of a connection limit.
    std::uint64_t connections_refused{};
    /// Requests that matched no route.
    std::uint64_t unpublished{};
};

class Proxy {
public:
    /// Starts listening, with no routes yet. Errors: Unavailable, with the address.
    static Result<std::unique_ptr<Proxy>> start(ProxyOptions options);
    /// Stops the proxy.
    ~Proxy();
    Proxy(const Proxy&) = delete;
    Proxy& operator=(const Proxy&) = delete;

    /// Returns the bound HTTP, HTTPS and TCP addresses, in that order.
    const std::vector<std::string>& addresses() const;
    /// Returns the listening sockets by configured address. They are valid until stop().
    const std::multimap<std::string, int>& listeners() const;
    // The following methods are thread-safe.
    void publish(std::shared_ptr<const routing::Table> table);
    Certificates& certificates();
    ProxyStats stats() const;
    /// Stops accepting connections, and waits up to `grace` for requests in flight.
    void stop(Duration grace = {});

    class Core;

private:
    explicit Proxy(std::unique_ptr<Core> core);
    std::unique_ptr<Core> core_;
};

}  // namespace nl::balancer
