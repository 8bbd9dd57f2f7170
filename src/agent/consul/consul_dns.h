#pragma once
// Answers names below `.consul` on one address. Each question becomes a read of Consul's HTTP API,
// so that both tell the same, under the same ACLs. Has a thread of its own.

#include "agent/http/api_pump.h"
#include "base/error.h"

#include <memory>
#include <string>

namespace nl::agent {

class ConsulDns {
public:
    /// `pump` outlives this. Errors: those of io::DnsListener::open.
    static Result<std::unique_ptr<ConsulDns>> open(
        ApiPump& pump, const std::string& address, std::string token
    );
    virtual ~ConsulDns() = default;

    /// With the port that was taken.
    virtual std::string address() const = 0;
};

}  // namespace nl::agent
