#pragma once
// The services that programs register at this node by Consul's API (api/consul/agent_service.h).
// As Consul's agent does, it keeps them on its disk, runs their checks, and keeps the catalogue in
// step with them. It has a loop of its own; its functions may be called on any thread.

#include "agent/http/api_pump.h"

#include <memory>
#include <string>

namespace nl::agent {

class ConsulRegistrar {
public:
    struct Options {
        Uuid node;
        Uuid node_secret;
        /// Holds a file for each service; made with the first.
        std::string folder;
    };

    /// Goes on with the services in the folder. `pump` outlives it.
    static std::unique_ptr<ConsulRegistrar> open(ApiPump& pump, Options options);
    virtual ~ConsulRegistrar() = default;

    /// Whether a translated request (api/consul/consul.h) is one for serve().
    static bool takes(const api::Request& request);
    virtual void serve(api::Request request, std::shared_ptr<AnswerSink> sink) = 0;
};

}  // namespace nl::agent
