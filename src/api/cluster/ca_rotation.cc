#include "api/cluster/ca_rotation.h"

#include "api/cluster/internal_record.h"
#include "api/cluster/node_certificates.h"
#include "api/handling/body.h"
#include "api/routes.h"
#include "api/status.h"
#include "wire/json.h"
#include "wire/value_json.h"

#include <algorithm>

namespace nl::api {
namespace {

constexpr const char* kCaRecordPath = "nomad/private/ca";

struct PendingMachine {
    std::string name;
    bool is_up{};
};

/// Returns up to `limit` machines that have not confirmed the switch to `ca`.
std::vector<PendingMachine> pending_machines(
    const Context& context, const CaState& ca, std::size_t limit
) {
    std::vector<PendingMachine> out;
    const ClusterCa& local = *context.agent->authority;
    for (const Peer& peer : context.cluster.peers) {
        if (out.size() < limit && !local.has_confirmed(ca.pin, fmt::format("{}", peer.id))) {
            out.push_back({peer.name, peer.alive});
        }
    }
    for (const model::Node& node : context.state.nodes()) {
        if (out.size() >= limit) {
            break;
        }
        if (!local.has_confirmed(ca.pin, node.id.str())) {
            out.push_back({node.name, node.status == model::NodeStatus::Ready});
        }
    }
    return out;
}

Outcome ca_status(const Context& context) {
    NL_TRY(const CaState ca, latest_ca(context));
    Value::List pending;
    if (ca.is_rotating()) {
        for (const PendingMachine& machine : pending_machines(context, ca, SIZE_MAX)) {
            pending.emplace_back(Value::Map{{"Name", machine.name}, {"Up", machine.is_up}});
        }
    }
    Value::List servers;
    for (const Peer& peer : context.cluster.peers) {
        servers.emplace_back(Value::Map{{"Name", peer.name}, {"Address", peer.address}});
    }
    Value::List nodes;
    for (const model::Node& node : context.state.nodes()) {
        nodes.emplace_back(
            Value::Map{{"ID", node.id.str()}, {"Name", node.name}, {"Address", node.http_addr}}
        );
    }
    return json_response(wire::write_json(Value::Map{
        {"Servers", std::move(servers)},
        {"Nodes", std::move(nodes)},
        {"CopiedCertificates", nodes_with_copied_certificates(context)},
        {"Pin", ca.pin},
        {"Rotating", ca.is_rotating() || context.agent->authority->facts().is_rotating()},
        {"Pending", std::move(pending)}
    }));
}

/// Ends the trust in the predecessors of the CA `pin`, unless another rotation has started since.
Outcome retire_old_cas(const Context& context, const std::string& pin) {
    const auto make = [pin](const Context& c) -> Result<std::string> {
        NL_TRY(CaState ca, latest_ca(c));
        if (ca.pin == pin) {
            ca.previous.clear();
        }
        return wire::to_json(ca);
    };
    return write_internal_record(
        {kCaRecordPath, make, [](const Context&) -> Outcome { return json_response("{}"); }},
        context
    );
}

Outcome get_ca_status(const Request&, const Context& context) {
    return ca_status(context);
}

Outcome start_ca_rotation(const Request&, const Context& context) {
    for (const state::ServerRow& server : context.state.servers()) {
        if (server.region != context.agent->region && server.status != "left") {
            return fail(
                ErrorCode::InvalidArgument,
                "the CA cannot be rotated, because the region \"{}\" also depends on it",
                server.region
            );
        }
    }
    const auto make = [](const Context& c) -> Result<std::string> {
        NL_TRY(const CaState current, latest_ca(c));
        NL_TRY(const CaState next, c.agent->authority->make_successor(current));
        return wire::to_json(next);
    };
    return write_internal_record({kCaRecordPath, make, ca_status}, context);
}

Outcome finish_ca_rotation(const Request&, const Context& context) {
    NL_TRY(const CaState ca, latest_ca(context));
    if (!ca.is_rotating()) {
        return json_response("{}");
    }
    for (const Peer& peer : context.cluster.peers) {
        if (peer.alive &&
            !context.agent->authority->has_confirmed(ca.pin, fmt::format("{}", peer.id))) {
            return text_response(
                409,
                fmt::format(
                    "the server {} is up but does not use the new CA yet: check its log", peer.name
                )
            );
        }
    }
    return retire_old_cas(context, ca.pin);
}

/// Agents repeat this request throughout a rotation, so a new leader needs no stored progress.
Outcome confirm_ca_switch(const Request& request, const Context& context) {
    const ClusterCa& local = *context.agent->authority;
    NL_TRY(const Value body, body_object(request));
    NL_TRY(const Bytes signature, base64_decode(text_member(body, "Signature")));
    NL_TRY(
        const auto holder,
        local.check_holder(text_member(body, "Certificate"), kCaConfirmation, signature)
    );
    NL_TRY(const CaState ca, latest_ca(context));
    if (holder.issuer_pin != ca.pin || !ca.is_rotating()) {
        return json_response("{}");
    }
    if (const auto node = Uuid::parse(text_member(body, "NodeID"));
        node && is_of_known_node(body, context)) {
        local.confirm(ca.pin, node->str());
    }
    if (!holder.is_server) {
        return json_response("{}");
    }
    const std::string server = text_member(body, "ServerID");
    for (const Peer& peer : context.cluster.peers) {
        if (fmt::format("{}", peer.id) == server) {
            local.confirm(ca.pin, server);
        }
    }
    if (pending_machines(context, ca, 1).empty()) {
        return retire_old_cas(context, ca.pin);
    }
    return json_response("{}");
}

template <Outcome (*Handle)(const Request&, const Context&)>
Outcome with_managed_ca(const Request& request, const PathValues&, const Context& context) {
    if (!context.agent->authority) {
        return text_response(
            400, "this cluster does not use managed_tls, so it has no CA to rotate"
        );
    }
    return Handle(request, context);
}

constexpr Route kCaRotationRoutes[] = {
    {{kGet, "/v1/cluster/ca", Where::Leader, "operator:read", ""},
     "Read the progress of a CA rotation.",
     with_managed_ca<get_ca_status>},
    {{kPut, "/v1/cluster/ca/rotate", Where::Leader, "management", ""},
     "Start a CA rotation.",
     with_managed_ca<start_ca_rotation>,
     {.body = "none"}},
    {{kPut, "/v1/cluster/ca/finish", Where::Leader, "management", ""},
     "Retire the old CA although some machines still use it.",
     with_managed_ca<finish_ca_rotation>,
     {.body = "none"}},
    {{kPut, "/v1/cluster/ca/confirm", Where::Leader, "anon", ""},
     "Report that an agent has switched to the new CA.",
     with_managed_ca<confirm_ca_switch>,
     {.body = "{Certificate:string Signature:string NodeID:string SecretID:string ServerID:string}"}
    },
};

}  // namespace

bool supersedes(const CaState& candidate, const CaState& current) {
    return candidate.pin == current.pin ? current.is_rotating() && !candidate.is_rotating()
                                        : candidate.descends_from(current.pin);
}

Result<CaState> latest_ca(const Context& context) {
    NL_TRY(const std::string json, read_internal_record(context, kCaRecordPath));
    NL_TRY(const CaState replicated, wire::from_json<CaState>(json));
    const CaState local = context.agent->authority->facts();
    return supersedes(replicated, local) ? replicated : local;
}

bool is_of_known_node(const Value& body, const Context& context) {
    const auto id = Uuid::parse(text_member(body, "NodeID"));
    const auto secret = Uuid::parse(text_member(body, "SecretID"));
    const auto* node = id && secret && context.state ? context.state.node(*id) : nullptr;
    return node != nullptr && node->secret_id == *secret;
}

std::span<const Route> ca_rotation_routes() {
    return kCaRotationRoutes;
}

}  // namespace nl::api
