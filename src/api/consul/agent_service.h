#pragma once
// A service that a program registers at an agent by Consul's API, with the state of its checks. A
// value machine: the agent probes, and tells the servers (agent/consul/consul_registrar.h).

#include "api/request.h"
#include "base/error.h"
#include "base/time.h"
#include "base/value.h"
#include "model/service_registration.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace nl::api::consul {

struct AgentCheck {
    std::string id{};
    /// "ttl", "http", "tcp" or "grpc".
    std::string type{};
    std::string host{};
    std::int64_t port{};
    /// Of "http" the path with its query, of "grpc" the service.
    std::string path{};
    std::string method{};
    std::string body{};
    Map<std::vector<std::string>> headers{};
    bool tls{};
    bool tls_skip_verify{};
    /// Between probes; of "ttl" how long a report holds.
    Duration interval{};
    Duration timeout{};
    /// Results in a row that change its status.
    std::int64_t to_pass{};
    std::int64_t to_fail{};
    /// The service ends when this has failed for so long; zero: never.
    Duration patience{};

    bool passes{};
    Instant since{};
    /// Results in a row that say otherwise than `passes`.
    std::int64_t against{};
    /// Of its next probe, or the end of the last report; Instant::max() while it is being probed.
    Instant due{};
};

class AgentService {
public:
    /// From the body of `agent/service/register`. Errors: InvalidArgument; Unimplemented for what
    /// would not be done.
    static Result<AgentService> read(std::string_view json, Instant now);

    const std::string& id() const { return row_.id; }
    /// With the id as it was given, and without its node.
    model::ServiceRegistration row() const;
    bool unhealthy() const;
    bool has_ttl_check(std::string_view check) const;

    /// Registering a service again does not take it out of use: checks keep their status.
    void continue_from(const AgentService& before);
    /// Ends reports that are too old, and gives the checks to probe now.
    std::vector<AgentCheck> take_due(Instant now);
    /// What a probe found, or a program reports.
    void note(std::string_view check, bool passes, Instant now);
    /// Whether a check has failed for longer than its DeregisterCriticalServiceAfter.
    bool is_given_up(Instant now) const;
    /// When one of the last two has something new to say.
    Instant deadline(Instant now) const;

private:
    model::ServiceRegistration row_;
    std::vector<AgentCheck> checks_;
};

// What an agent asks of the servers, without a token. No request from outside has their path.
/// Answers `true`.
Request put_service_request(const Uuid& node, const AgentService& service);
/// Answers whether it was there.
Request delete_service_request(const Uuid& node, const std::string& id);

}  // namespace nl::api::consul
