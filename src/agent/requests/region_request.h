#pragma once
// Asks another region as a client of its API would, for parts of this server that need an answer
// themselves. Requests of clients go there as a ForwardedRequest; both try servers in the order of
// ApiBackend::region_servers().

#include "agent/http/api_pump.h"
#include "api/request.h"
#include "base/error.h"
#include "base/time.h"

#include <functional>
#include <string>

namespace nl::agent {

/// Sends `request` to a server of `region`, which finds its leader (`stale`: answers itself). A
/// token goes into the header "x-nomad-token" (names of headers are in lower case); the query needs
/// no `region`. `timeout` is for all of it: a blocking query's `wait` and some seconds more.
///
/// `done` comes once, from any thread, and must not block: an answer with whatever status and
/// headers (X-Nomad-Index) the region gave, or an error. Errors: NotFound if no server of the
/// region is known (api::kNoRegion), Timeout, Unavailable, Cancelled, Unimplemented if the answer
/// is a stream. Another server there is asked if one cannot be reached; a request that is no GET
/// only if it is known not to have arrived.
///
/// Returns a function that gives the request up; `done` follows with Cancelled unless it has come.
/// `pump` outlives it.
std::function<void()> ask_region(
    ApiPump& pump,
    const std::string& region,
    api::Request request,
    Duration timeout,
    std::function<void(Result<api::Response>)> done
);

}  // namespace nl::agent
