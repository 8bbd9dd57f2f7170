// Routes for the settings that agents share (api/handling/stored_settings.h). Each agent reports
// in its node's metadata whether it could apply them.
#include "api/access/acl.h"
#include "api/access/keyring.h"
#include "api/handling/body.h"
#include "api/handling/cas.h"
#include "api/handling/reading.h"
#include "api/handling/stored_settings.h"
#include "api/handling/writing.h"
#include "api/status.h"
#include "policy/variable_items.h"
#include "state/commands/settings.h"
#include "wire/value_json.h"

#include <algorithm>
#include <array>

namespace nl::api {
namespace {

constexpr std::size_t kClusterSettingsBytesMax = 64U << 10;

Value::List settings_of_nodes(const Context& c, const ValueMap& sections) {
    const std::string of_servers = settings_digest(sections);
    const std::string of_nodes = settings_digest(settings_for_roles(sections, false, true));
    Value::List out;
    for (const model::Node& node : c.state.nodes()) {
        const auto meta = [&](const char* key) {
            const auto found = node.meta.find(key);
            return found == node.meta.end() ? std::string() : found->second;
        };
        const bool is_server = std::ranges::any_of(c.cluster.peers, [&](const Peer& peer) {
            return peer.name == node.name + "." + peer.region;
        });
        // A separate node may have the same host name as a server.
        const bool may_be_separate = !is_server || meta("nomad_lite.server_id").empty();
        const std::string digest = meta(kSettingsDigestMeta);
        const bool is_current =
            (is_server && digest == of_servers) || (may_be_separate && digest == of_nodes);
        const std::string problem = is_current ? meta(kSettingsProblemMeta) : "";
        const char* status = problem.empty() ? "applied" : "failed";
        if (node.status == model::NodeStatus::Down ||
            node.status == model::NodeStatus::Disconnected) {
            status = "offline";
        } else if (!is_current) {
            status = "pending";
        }
        out.emplace_back(ValueMap{
            {"ID", node.id.str()}, {"Name", node.name}, {"Status", status}, {"Problem", problem}
        });
    }
    return out;
}

Outcome get_cluster_settings(const Request&, const PathValues&, const Context& c) {
    NL_TRY(const StoredSettings stored, stored_cluster_settings(c));
    return json_response(wire::write_json(ValueMap{
        {"Settings", stored.sections},
        {"ModifyIndex", static_cast<std::int64_t>(stored.index.value)},
        {"Nodes", settings_of_nodes(c, stored.sections)},
    }));
}

Result<Look> get_node_settings(const Context& c, const Query&) {
    NL_TRY(const StoredSettings stored, stored_cluster_settings(c));
    return Look{
        json_response(wire::write_json(settings_for_roles(stored.sections, false, true))),
        std::max(stored.index, Index(1)),
        {state::watch_row(
            state::TableId::Variables, kClusterSettingsNamespace, kClusterSettingsPath
        )},
        {}
    };
}

Outcome store_cluster_settings(
    const Context& c, const std::string& json, std::optional<Index> cas
) {
    const policy::RootKey* key = active_key(c);
    if (key == nullptr) {
        return await_key(c, [=](const Context& later) {
            return store_cluster_settings(later, json, cas);
        });
    }
    commands::VariableApply command;
    command.op = cas ? commands::VariableOp::CheckAndSet : commands::VariableOp::Set;
    command.check_index = cas.value_or(Index(0));
    command.variable.meta.namespace_ = kClusterSettingsNamespace;
    command.variable.meta.path = kClusterSettingsPath;
    command.variable.key_id = key->id;
    command.variable.data.bytes = policy::seal_items(
        *key,
        kClusterSettingsNamespace,
        kClusterSettingsPath,
        {{kClusterSettingsItem, json}},
        BytesView(c.secret_entropy.data(), c.secret_entropy.size())
    );
    return propose(
        command,
        c,
        [](const Context&, const Applied& applied) -> Outcome {
            return write_response("{}", applied.index);
        },
        [](const Context&, const Applied& applied) -> Outcome {
            const Error& error = applied.result.error();
            return coded_response(error.code == ErrorCode::Conflict ? 409 : 400, error.message);
        }
    );
}

Outcome put_cluster_settings(const Request& request, const PathValues&, const Context& c) {
    NL_TRY(const auto cas, cas_param(request));
    NL_TRY(const Value body, body_object(request));
    const Value* sections = member(body, "Settings");
    if (sections == nullptr || sections->as_map() == nullptr ||
        request.body.size() > kClusterSettingsBytesMax) {
        return coded_response(
            400,
            fmt::format("Settings must be an object of at most {} bytes", kClusterSettingsBytesMax)
        );
    }
    if (const auto valid = cluster_settings_validator()(*sections->as_map()); !valid) {
        return coded_response(400, valid.error().message);
    }
    if (text_member(c.agent->config, "DataDir").empty()) {
        return coded_response(
            400,
            "cluster settings require a data directory, because agents restart to apply them; use "
            "a configuration file with -dev"
        );
    }
    return store_cluster_settings(c, wire::write_json(*sections), cas);
}

// The settings contain secrets, and can run commands on servers and expose the nodes' files.
constexpr Route kClusterSettingsRoutes[] = {
    {{kGet, "/v1/cluster/settings", Where::Server, "management", ""},
     "Read the cluster settings and their status on each node.",
     get_cluster_settings},
    {{kPut, "/v1/cluster/settings", Where::Leader, "management", "cas"},
     "Replace the cluster settings.",
     put_cluster_settings,
     {.body = "{Settings:object}"}},
    {{kGet, "/v1/cluster/settings/node/{node}", Where::Server, "own-node", ""},
     "Read the cluster settings as a node.",
     reads<get_node_settings>},
};

}  // namespace

std::span<const Route> cluster_settings_routes() {
    return kClusterSettingsRoutes;
}

}  // namespace nl::api
