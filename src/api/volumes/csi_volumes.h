#pragma once
// What the files of CSI's routes share. Internal to api.

#include "api/context.h"
#include "api/outcome.h"
#include "api/request.h"
#include "api/routes.h"
#include "model/csi.h"
#include "protocol/csi_calls.h"

#include <functional>
#include <string>
#include <vector>

namespace nl::api {

// ---- csi_volumes.cc: reading, and the list of routes

/// `GET /v1/volumes?type=csi`.
Outcome list_csi_volumes(const Request& request, const Context& context);
/// As the API and events show it: with what its plugin says now and who holds it, without secrets.
std::string csi_volume_json(const model::CSIVolume& volume, const state::Snapshot& state);
/// For whoever stops the job: "" unless it is a plugin whose volumes are in use.
std::string csi_stop_warning(const model::Job& job, const state::Snapshot& state);

// ---- csi_controller.cc: reaching a plugin

/// What the plugin's controller can do. Errors: Nomad's texts for why there is none.
Result<model::CSIControllerInfo> controller_of(
    const Context& context, const std::string& plugin_id
);

using CsiAnswered = std::function<Outcome(const Context&, Result<protocol::CsiAnswer>)>;
/// Asks the first healthy controller, and the next one only if that one is not there.
Outcome ask_controller(const Context& context, protocol::CsiRequest request, CsiAnswered then);
Outcome ask_csi_node(const Uuid& node, const protocol::CsiRequest& request, CsiAnswered then);

/// The volume as a plugin is told it: with its secrets in clear, and `more` over them. Errors:
/// Unavailable: this server lacks their key.
Result<model::CSIVolume> with_secrets(
    const Context& context, model::CSIVolume volume, const StringMap& more = {}
);
/// Of the header X-Nomad-CSI-Secrets.
StringMap secrets_of(const Request& request);
/// With the headers that Nomad gives the answers of these writes.
Response from_leader(Response response);
/// 500, as all refusals of these routes are.
Response csi_failure(std::string text);

// ---- csi_writes.cc

Outcome create_csi_volumes(const Request& request, const PathValues& path, const Context& context);
Outcome register_csi_volumes(
    const Request& request, const PathValues& path, const Context& context
);

// ---- csi_removal.cc

Outcome deregister_csi_volume(
    const Request& request, const PathValues& path, const Context& context
);
Outcome delete_csi_volume(const Request& request, const PathValues& path, const Context& context);
Outcome detach_csi_volume(const Request& request, const PathValues& path, const Context& context);

// ---- csi_storage.cc: what only the storage knows

Outcome list_external_volumes(
    const Request& request, const PathValues& path, const Context& context
);
Outcome list_csi_snapshots(const Request& request, const PathValues& path, const Context& context);
Outcome create_csi_snapshots(
    const Request& request, const PathValues& path, const Context& context
);
Outcome delete_csi_snapshot(const Request& request, const PathValues& path, const Context& context);

}  // namespace nl::api
