#pragma once
// The handlers that check a request and start an operation. A request for a move or a restore that
// is already running responds with that one.

#include "api/routes.h"
#include "model/operation.h"

#include <string>
#include <vector>

namespace nl::api {

// move_requests.cc
Outcome start_volume_move(const Request& request, const PathValues& path, const Context& context);
/// The released routes, whose client repeats its request until the response says Done.
Outcome advance_volume_move(const Request& request, const PathValues& path, const Context& context);
Outcome cancel_volume_move(const Request& request, const PathValues& path, const Context& context);

// restore_requests.cc
Outcome start_volume_restore(
    const Request& request, const PathValues& path, const Context& context
);
/// Checks that the volumes of lost nodes can be restored on `target`. Errors: InvalidArgument.
Result<void> check_volume_restores(
    const std::vector<const model::HostVolume*>& volumes,
    const model::Node& target,
    const Context& context
);

// removal_requests.cc
Outcome start_machine_removal(
    const Request& request, const PathValues& path, const Context& context
);
/// Returns a voter that can lead after the server is removed, or nothing if the server has no vote.
/// Errors: Unavailable if the other servers would lack quorum.
Result<std::optional<ServerId>> successor_of_server(const Context& context, const std::string& id);

}  // namespace nl::api
