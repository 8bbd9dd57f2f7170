#pragma once
// How long requests of the API take on the agent that answers them, under the name of the call that
// Nomad's servers would make of them ("nomad.nomad.job.register"), and how many there are.

#include "api/routes.h"
#include "telemetry/timer.h"

#include <cstdint>
#include <string_view>

namespace nl::telemetry {

/// One request, kept with its answer's way. Begun and ended by whoever has it, one after the other.
class RequestTimer {
public:
    /// This agent answers the request. Again (a quorum was asked first): counted once.
    void begin(std::string_view method, const api::Route& route, Instant now);
    /// The answer is there, or begins. Without begin() nothing happens.
    void end(std::int64_t status, Instant now);

private:
    bool running_{false};
    /// Null for a route without a name.
    Timer* timer_{nullptr};
    Instant begun_;
};

}  // namespace nl::telemetry
