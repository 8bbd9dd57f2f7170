#pragma once
// Passes the body of `PUT /v1/operator/snapshot` to the leader in parts. Each part is an API
// request with the client's token, so an agent holds one part at most, and only the leader of an
// authorized client writes anything to disk.

#include "agent/http/api_pump.h"
#include "io/http/server.h"

namespace nl::agent {

/// Makes a server with these limits send the parts of large snapshots to `serve`. The last part
/// goes to the server's handler.
void relay_snapshot_uploads(io::http::Limits& limits, ApiPump::Answer serve);

}  // namespace nl::agent
