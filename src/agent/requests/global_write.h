#pragma once
// A write of something that all regions share, asked of a region that is not the authoritative one:
// it is carried out there, as Nomad does, and comes back with the copy
// (agent/regions/access_replication.h).

#include "agent/http/api_pump.h"

namespace nl::agent {

/// Sends such a request to the authoritative region, which checks the caller's token, and takes
/// both arguments; false for any other request. On the leader. Any thread.
bool forward_global_write(
    ApiPump& pump, api::Request& request, const api::Context& context, Asker& asker
);

}  // namespace nl::agent
