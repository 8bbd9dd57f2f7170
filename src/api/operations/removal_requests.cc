#include "api/handling/access.h"
#include "api/handling/body.h"
#include "api/host_volumes/volume_moves.h"
#include "api/operations/operation_handlers.h"
#include "api/operations/operation_record.h"
#include "api/status.h"
#include "api/volumes/volume_nodes.h"
#include "wire/json.h"

#include <fmt/ranges.h>

#include <algorithm>

namespace nl::api {
namespace {

/// A server counts as up only if it has contacted the leader within this interval.
constexpr Duration kServerContactWindow = seconds(1);
constexpr Duration kRemovalDeadlineDefault = hours(1);
constexpr Duration kRemovalDeadlineMax = hours(24 * 365);

struct RemovalRequest {
    std::string node_id;
    std::string server_id;
    std::string move_to;
    std::string restore_to;
    bool force{};
    /// The caller has found the node unreachable, although its heartbeat has not expired yet.
    bool lost{};
    std::int64_t deadline{};
    bool dry_run{};
    NL_FIELDS(
        RemovalRequest,
        (1, node_id),
        (2, server_id),
        (3, move_to),
        (4, restore_to),
        (5, force),
        (6, lost),
        (7, deadline),
        (8, dry_run)
    )
};

const Peer* server_with_id(const Context& context, const std::string& id) {
    const auto found = std::ranges::find_if(context.cluster.peers, [&](const Peer& peer) {
        return fmt::format("{}", peer.id) == id;
    });
    return found == context.cluster.peers.end() ? nullptr : &*found;
}

/// Strips the region from a server's name.
std::string machine_name_of(const Peer& peer) {
    return peer.name.substr(0, peer.name.rfind('.'));
}

/// Returns the tokens that the server received when it joined, if they are certain to be its own.
std::vector<std::string> tokens_of_server(const model::Operation& removal, const Context& context) {
    std::vector<std::string> out;
    const Peer* own = server_with_id(context, removal.server_id);
    if (std::ranges::any_of(context.cluster.peers, [&](const Peer& peer) {
            return &peer != own && machine_name_of(peer) == removal.machine_name;
        })) {
        return out;
    }
    const auto& caller = caller_of(context).token;
    for (const model::ACLToken& token : context.state.acl_tokens()) {
        if (token.name == "Administrator of " + removal.machine_name &&
            !(caller && caller->accessor_id == token.accessor_id)) {
            out.push_back(token.accessor_id);
        }
    }
    return out;
}

Result<void> identify_machine(
    const RemovalRequest& wanted, const Context& context, model::Operation& removal
) {
    const model::Node* node = node_by_id(context, wanted.node_id);
    const Peer* peer = server_with_id(context, wanted.server_id);
    // A lost server may have left the list of servers. Its node still names it.
    const bool is_former_server = node != nullptr && peer == nullptr &&
                                  node->meta.contains("nomad_lite.server_id") &&
                                  node->meta.at("nomad_lite.server_id") == wanted.server_id;
    if ((node == nullptr && (peer == nullptr || !wanted.node_id.empty())) ||
        (peer == nullptr && !wanted.server_id.empty() && !is_former_server)) {
        return fail(
            ErrorCode::InvalidArgument, "NodeID and ServerID must be the full IDs of one machine"
        );
    }
    removal.machine_name = node != nullptr ? node->name : machine_name_of(*peer);
    removal.node_id = node != nullptr ? node->id.str() : "";
    removal.server_id = wanted.server_id;
    removal.drain = node != nullptr && node->status == model::NodeStatus::Ready && !wanted.lost;
    if (!removal.server_id.empty()) {
        NL_TRY_VOID(successor_of_server(context, removal.server_id));
        removal.token_accessors = tokens_of_server(removal, context);
    }
    return {};
}

/// Returns the node that receives the volumes.
Result<const model::Node*> target_of_removal(
    const RemovalRequest& wanted,
    const model::Operation& removal,
    const std::vector<const model::HostVolume*>& volumes,
    const Context& context
) {
    const std::string& id = removal.drain ? wanted.move_to : wanted.restore_to;
    if (id.empty()) {
        std::vector<std::string_view> names;
        names.reserve(volumes.size());
        for (const model::HostVolume* volume : volumes) {
            names.push_back(volume->name);
        }
        return fail(
            ErrorCode::InvalidArgument,
            "\"{}\" is {} and has volumes ({}). Use {}",
            removal.machine_name,
            removal.drain ? "up" : "down",
            fmt::join(names, ", "),
            removal.drain ? "-move-to NODE to move them"
                          : "-restore-to NODE to restore their backups"
        );
    }
    const model::Node* target = node_by_id(context, id);
    if (target == nullptr || target->id.str() == removal.node_id) {
        return fail(ErrorCode::InvalidArgument, "the volumes must go to a different node");
    }
    return target;
}

}  // namespace

Result<std::optional<ServerId>> successor_of_server(const Context& context, const std::string& id) {
    const Peer* removed = server_with_id(context, id);
    if (removed == nullptr || !removed->voter) {
        return std::nullopt;
    }
    std::vector<ServerId> up;
    std::vector<std::string_view> down;
    for (const Peer& peer : context.cluster.peers) {
        if (&peer == removed || !peer.voter) {
            continue;
        }
        if (peer.is_healthy() && peer.last_contact < kServerContactWindow) {
            up.push_back(peer.id);
        } else {
            down.push_back(peer.name);
        }
    }
    if (up.empty() && down.empty()) {
        return fail(
            ErrorCode::Unavailable,
            "no other server is a voter yet. Wait until `nomad-lite operator raft list-peers` "
            "shows one"
        );
    }
    if (up.size() <= down.size()) {
        return fail(
            ErrorCode::Unavailable,
            "too many other servers are down ({}). Start them, or remove those that are "
            "permanently lost with `nomad-lite operator raft remove-peer`",
            fmt::join(down, ", ")
        );
    }
    return up.front();
}

Outcome start_machine_removal(const Request& request, const PathValues&, const Context& context) {
    NL_TRY(const auto wanted, read_body<RemovalRequest>(request));
    NL_TRY(
        model::Operation removal,
        new_operation(
            model::kRemoveOperation, model::operation_phase::kEvacuating, nullptr, context
        )
    );
    NL_TRY_VOID(identify_machine(wanted, context, removal));
    if (wanted.deadline < 0) {
        return text_response(400, "Deadline must be positive");
    }
    removal.drain_deadline = wanted.deadline == 0
                                 ? kRemovalDeadlineDefault
                                 : std::min(Duration{wanted.deadline}, kRemovalDeadlineMax);
    removal.force = wanted.force;
    std::vector<const model::HostVolume*> volumes;
    for (const model::HostVolume& volume : context.state.host_volumes()) {
        if (!removal.force && volume.node_id == removal.node_id) {
            volumes.push_back(&volume);
            removal.volumes.push_back({.original = volume});
        }
    }
    const model::Node* target = nullptr;
    if (!volumes.empty()) {
        NL_TRY(target, target_of_removal(wanted, removal, volumes, context));
        removal.target_id = target->id.str();
        removal.target_name = target->name;
    }
    NL_TRY(server::OperationList list, stored_operations(context));
    NL_TRY_VOID(list.add(removal, context.wall));
    if (target != nullptr && removal.drain) {
        for (std::string& warning : backup_warnings_for_move(volumes, *target, context)) {
            server::add_operation_message(removal, {.text = std::move(warning), .warning = true});
        }
    } else if (target != nullptr) {
        NL_TRY_VOID(check_volume_restores(volumes, *target, context));
        removal.phase = model::operation_phase::kChecking;
    }
    const NextVolumeStep start = [removal, is_dry = wanted.dry_run](const Context& c) -> Outcome {
        return is_dry ? json_response(wire::to_json(removal))
                      : add_operation(removal, c, respond_with_operation(removal.id));
    };
    return target != nullptr && removal.drain
               ? check_volume_moves(volumes, *target, false, context, start)
               : start(context);
}

}  // namespace nl::api
