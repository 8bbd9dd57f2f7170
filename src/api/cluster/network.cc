// Routes of the private network, which Nomad does not have.

#include "state/queries/network.h"

#include "api/cluster/network_status.h"
#include "api/handling/access.h"
#include "api/handling/body.h"
#include "api/handling/params.h"
#include "api/handling/writing.h"
#include "api/routes.h"
#include "api/status.h"
#include "overlay/jobs.h"
#include "overlay/links.h"
#include "overlay/selector.h"
#include "server/network/derive.h"
#include "wire/value_json.h"

namespace nl::api {
namespace {

constexpr std::size_t kNetworkPeersMax = 200;
constexpr Duration kPeerTtlMax = hours(24 * 3650);

/// Returns a write that fails if the network is enabled, disabled or reconfigured in the meantime.
commands::NetworkWrite guarded_network_write(const Context& context) {
    commands::NetworkWrite write;
    write.expected[overlay::key_of<overlay::Config>()] = state::network_config_index(context.state);
    return write;
}

Outcome propose_network_write(
    const commands::NetworkWrite& write, const Context& context, Value::Map response = {}
) {
    return propose(
        write,
        context,
        [json = wire::write_json(Value(std::move(response)))](
            const Context&, const Applied& applied
        ) -> Outcome { return write_response(json, applied.index); }
    );
}

Outcome get_network(const Request& request, const PathValues&, const Context& context) {
    return json_response(wire::write_json(
        network_status(context.state, *caller_of(context).acl, text_param(request, "node"))
    ));
}

Outcome get_rejected_calls(const Request&, const PathValues& path, const Context& context) {
    const auto alloc = context.state.alloc(Uuid::parse(path[0]).value_or(Uuid{}));
    if (!alloc) {
        return text_response(404, "alloc not found");
    }
    std::set<std::string> messages;
    if (const auto report =
            state::network_record<overlay::Report>(context.state, alloc->node_id().str())) {
        for (const overlay::Rejection& rejection : report->rejections) {
            if (rejection.alloc == alloc->id()) {
                messages.insert(rejection.message);
            }
        }
    }
    return json_response(wire::write_json(Value::List(messages.begin(), messages.end())));
}

Outcome enable_network(const Request& request, const PathValues&, const Context& context) {
    NL_TRY(const auto& body, optional_body(request));
    overlay::Config config = state::network_record<overlay::Config>(context.state)
                                 .value_or(overlay::Config{.port = overlay::kDefaultPort});
    if (member(body, "Range") != nullptr) {
        NL_TRY(const overlay::Cidr range, overlay::parse_range(text_member(body, "Range")));
        if (config.range.bits != 0 && config.range != range) {
            return text_response(
                400,
                fmt::format(
                    "the private network already uses {}; disable it before changing the range",
                    config.range.str()
                )
            );
        }
        config.range = range;
    }
    const auto number = [&](const char* name, std::int64_t current) {
        return member(body, name) == nullptr ? current : int_member(body, name).value_or(-1);
    };
    const std::int64_t port = number("Port", config.port);
    const std::int64_t mtu = number("MTU", config.mtu);
    if (port < 1 || port > UINT16_MAX) {
        return text_response(400, "the port must be a number from 1 to 65535");
    }
    if (mtu != 0 && (mtu < overlay::kMtuMin || mtu > overlay::kMtuMax)) {
        return text_response(
            400,
            fmt::format(
                "the MTU must be a number from {} to {}, or 0 for automatic",
                overlay::kMtuMin,
                overlay::kMtuMax
            )
        );
    }
    config.port = static_cast<overlay::Port>(port);
    config.mtu = static_cast<std::uint32_t>(mtu);
    commands::NetworkWrite write = guarded_network_write(context);
    write.values[overlay::key_of<overlay::Config>()] = encode(config);
    return propose_network_write(write, context);
}

/// Returns the jobs that would break without the network.
std::set<std::string> network_users(
    const state::Snapshot& snapshot, Index enabled_at, bool only_required
) {
    std::set<std::string> out;
    for (const state::JobRow& row : snapshot.jobs()) {
        if (!row.job->stop && row.job->parent_id.empty() &&
            std::ranges::any_of(row.job->task_groups, overlay::requires_network)) {
            out.insert(row.job->namespace_ + "/" + row.job->id);
        }
    }
    for (const state::AllocView alloc : snapshot.allocs()) {
        const bool uses_resolver =
            alloc.modify_index() > enabled_at &&
            std::ranges::count(alloc.group().tasks, "docker", &model::Task::driver) > 0;
        if (!only_required && !alloc.terminal() &&
            (uses_resolver || server::reported_private_address(alloc) != 0)) {
            out.insert(alloc.namespace_() + "/" + alloc.job_id());
        }
    }
    return out;
}

Outcome disable_network(const Request& request, const PathValues&, const Context& context) {
    NL_TRY(const auto force, bool_param(request, "force"));
    const state::NetworkRow* config = state::network_row(context.state, overlay::Config::kPrefix);
    if (config == nullptr) {
        return write_response("{}", context.state.index());
    }
    for (const bool required : {true, force.value_or(false)}) {
        const auto jobs = network_users(context.state, config->create_index, required);
        if (jobs.empty()) {
            continue;
        }
        std::vector<std::string> shown;
        std::ranges::copy_if(jobs, std::back_inserter(shown), [&](const std::string& job) {
            return caller_of(context).acl->allows_namespace(job.substr(0, job.find('/')));
        });
        if (shown.size() < jobs.size()) {
            shown.emplace_back("jobs in other namespaces");
        }
        return text_response(
            400,
            fmt::format(
                "the private network is in use by {}; {}",
                fmt::join(shown, ", "),
                required ? "stop the jobs that have allow or a sidecar first"
                         : "stop them first, or use -force and then replace their allocations, "
                           "which lose DNS"
            )
        );
    }
    commands::NetworkWrite write = guarded_network_write(context);
    write.clear = true;
    return propose_network_write(write, context);
}

Result<overlay::Peer> read_network_peer(
    const Request& request, const std::string& name, const Context& context
) {
    NL_TRY(const auto& body, body_object(request));
    overlay::Peer peer{
        .name = name,
        .namespace_ = text_member(body, "Namespace"),
        .public_key = base64_decode(text_member(body, "PublicKey")).value_or("")
    };
    peer.namespace_ = peer.namespace_.empty() ? "default" : peer.namespace_;
    const Duration ttl{member(body, "TTL") == nullptr ? 0 : int_member(body, "TTL").value_or(-1)};
    if (!overlay::is_plain_name(name)) {
        return fail(
            ErrorCode::InvalidArgument,
            "invalid peer name \"{}\": use up to 128 letters, digits, dashes and underscores",
            name
        );
    }
    if (peer.public_key.size() != overlay::kKeyBytes) {
        return fail(
            ErrorCode::InvalidArgument, "PublicKey must be a WireGuard public key in base64"
        );
    }
    if (context.state.namespace_(peer.namespace_) == nullptr) {
        return fail(
            ErrorCode::InvalidArgument,
            "the peer's namespace \"{}\" does not exist",
            peer.namespace_
        );
    }
    if (ttl.ns < 0 || ttl > kPeerTtlMax) {
        return fail(
            ErrorCode::InvalidArgument,
            "the peer's TTL must be positive and at most 10 years, or 0 for no expiry"
        );
    }
    peer.expires = ttl.ns == 0 ? WallTime{} : context.wall + ttl;
    const auto peers = state::network_records<overlay::Peer>(context.state);
    for (const auto& [other_name, other] : peers) {
        if (other_name == name || other.public_key == peer.public_key) {
            return fail(
                ErrorCode::InvalidArgument,
                "peer \"{}\" already has this name or key; delete it first",
                other_name
            );
        }
    }
    if (peers.size() >= kNetworkPeersMax) {
        return fail(
            ErrorCode::InvalidArgument,
            "the limit of {} peers has been reached; delete one first",
            kNetworkPeersMax
        );
    }
    return peer;
}

Outcome add_network_peer(const Request& request, const PathValues& path, const Context& context) {
    const auto stored = state::network_record<overlay::Config>(context.state);
    if (!stored) {
        return text_response(400, "the private network is disabled; run `network enable` first");
    }
    NL_TRY(overlay::Peer peer, read_network_peer(request, path[0], context));
    server::NetworkLeases leases(context.state);
    const auto nodes = server::derive_nodes(context.state, leases);
    const overlay::Config config = overlay::effective_config(*stored, nodes);
    const std::string wanted = text_param(request, "node");
    const auto found = std::ranges::find_if(nodes, [&](const auto& one) {
        const overlay::Node& node = one.second;
        return node.is_usable() && !node.report.endpoints.empty() &&
               (wanted.empty() ? node.id == config.relay : node.name == wanted);
    });
    if (found == nodes.end()) {
        return text_response(
            400, "no matching node is ready and has an endpoint; see `network status`"
        );
    }
    const overlay::Node& node = found->second;
    const std::string key = overlay::key_of<overlay::Peer>(peer.name);
    commands::NetworkWrite write = guarded_network_write(context);
    peer.node = node.id;
    peer.address = leases.lease_host(node, key, write);
    if (peer.address == 0) {
        return text_response(
            400, fmt::format("node {} has no free address; choose another with -node", node.name)
        );
    }
    write.expected[key] = Index{};
    write.values[key] = encode(peer);
    return propose_network_write(
        write,
        context,
        {{"Address", overlay::format_address(peer.address)},
         {"DNS", overlay::format_address(node.router_address())},
         {"MTU", std::int64_t{config.mtu}},
         {"Range", config.range.str()},
         {"NodePublicKey", base64_encode(node.report.public_key)},
         {"Endpoint", node.report.endpoints.front()}}
    );
}

Outcome delete_network_peer(const Request&, const PathValues& path, const Context& context) {
    const auto peer = state::network_record<overlay::Peer>(context.state, path[0]);
    if (!peer) {
        return text_response(404, "peer not found");
    }
    const std::string key = overlay::key_of<overlay::Peer>(peer->name);
    commands::NetworkWrite write;
    write.expected[key] = state::network_row(context.state, key)->modify_index;
    write.values = {{key, ""}, {server::NetworkLeases::key_for(peer->address), ""}};
    return propose_network_write(write, context);
}

constexpr Route kNetworkRoutes[] = {
    {{kGet, "/v1/network", Where::Server, "any", "node"},
     "Read the status of the private network.",
     get_network},
    {{kPut, "/v1/network/enable", Where::Leader, "operator:write", ""},
     "Enable the private network, or change its port or MTU.",
     enable_network},
    {{kPut, "/v1/network/disable", Where::Leader, "operator:write", "force"},
     "Disable the private network.",
     disable_network},
    {{kPut, "/v1/network/peer/{name}", Where::Leader, "operator:write", "node"},
     "Add a machine outside the cluster to the private network.",
     add_network_peer},
    {{kDelete, "/v1/network/peer/{name}", Where::Leader, "operator:write", ""},
     "Remove a peer from the private network.",
     delete_network_peer},
    {{kGet, "/v1/allocation/{id}/rejected-calls", Where::Server, "alloc:read-job", ""},
     "List the calls to an allocation that the private network rejected.",
     get_rejected_calls},
};

}  // namespace

std::span<const Route> network_routes() {
    return kNetworkRoutes;
}

}  // namespace nl::api
