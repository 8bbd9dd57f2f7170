#pragma once
// Moving a dynamic host volume to another node. Each request makes one bounded step, and the client
// repeats it until the response says Done. The volume's row records the phase:
//
//     state    node_id  move_node_id  stale_node_id
//     ready    source   target                       copying while the job runs
//     moving   source   target                       users stopped; last changes and verification
//     ready    target                 source         moved; the source's copy is to be removed
//     ready    source                 target         cancelled; the target's copy is to be removed
//
// The complete data is always on node_id, and only that node offers the volume to tasks.

#include "api/routes.h"
#include "model/host_volume.h"

namespace nl::api {

Outcome move_host_volume(const Request& request, const PathValues& path, const Context& context);
Outcome cancel_host_volume_move(
    const Request& request, const PathValues& path, const Context& context
);

/// Corrects the record of a volume that server::node_of_moved_volume() has found on `node`.
Outcome record_volume_node(
    model::HostVolume volume, const model::Node& node, const Context& context
);

}  // namespace nl::api
