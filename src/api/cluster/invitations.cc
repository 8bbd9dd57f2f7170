// Routes for joining a cluster with `managed_tls` and renewing node certificates
// (docs/adr/0138-invitations.md). An unused invitation is stored as a one-time token without an ACL
// token, so it can be deleted only once and is garbage-collected when it expires.
#include "api/access/acl.h"
#include "api/cluster/ca_rotation.h"
#include "api/cluster/cluster_ca.h"
#include "api/cluster/invitation_token.h"
#include "api/cluster/node_certificates.h"
#include "api/cluster/removed_machines.h"
#include "api/handling/body.h"
#include "api/handling/params.h"
#include "api/handling/writing.h"
#include "api/status.h"
#include "state/commands/records.h"
#include "wire/value_json.h"

#include <algorithm>
#include <iterator>

namespace nl::api {
namespace {

constexpr Duration kInvitationTtl = hours(1);
constexpr Duration kInvitationTtlMin = seconds(1);
constexpr Duration kInvitationTtlMax = hours(7 * 24);
constexpr std::size_t kJoinerNameMax = 128;
/// Nodes poll the server list often enough to learn of a new server before it becomes a voter. In a
/// large cluster, polls from all nodes are at least kNodePollSpacing apart on average.
constexpr Duration kNodePollInterval = seconds(5);
constexpr Duration kNodePollSpacing = milliseconds(50);

using CaHandler = Outcome (*)(const Request&, const ClusterCa&, const Context&);

template <CaHandler Handle>
Outcome with_authority(const Request& request, const PathValues&, const Context& context) {
    if (!context.agent->authority) {
        return coded_response(
            400,
            "invitations require managed_tls, which this cluster does not use; configure the new "
            "machine in the same way as the existing ones"
        );
    }
    return Handle(request, *context.agent->authority, context);
}

Response credentials_error_response(const Error& error) {
    return coded_response(error.code == ErrorCode::PermissionDenied ? 403 : 400, error.message);
}

/// A server keeps running until its vote is removed, because the others may need it for that.
bool is_caller_removed(const Request& request, const Context& context) {
    const std::string server = text_param(request, "server_id");
    const bool is_member = std::ranges::any_of(context.cluster.peers, [&](const Peer& peer) {
        return fmt::format("{}", peer.id) == server;
    });
    return !is_member && (must_stop_machine(context.state, server) ||
                          must_stop_machine(context.state, text_param(request, "node_id")));
}

Outcome show_authority(const Request& request, const ClusterCa& authority, const Context& context) {
    Value::List servers;
    for (const Peer& peer : context.cluster.peers) {
        servers.emplace_back(
            Value::Map{{"Address", peer.address}, {"HTTPAddress", peer.http_address}}
        );
    }
    const auto nodes = context.state ? std::ranges::distance(context.state.nodes()) : 0;
    const CaState ca = authority.facts();
    return json_response(wire::write_json(Value::Map{
        {"Certificate", ca.certificate},
        {"Chain", ca.chain},
        {"Previous", ca.previous},
        {"Ancestors", Value::List(ca.ancestors.begin(), ca.ancestors.end())},
        {"CertificateTTL", authority.certificate_ttl().ns},
        {"Region", context.agent->region},
        {"Servers", std::move(servers)},
        {"Removed", is_caller_removed(request, context)},
        {"AskAgainAfter", std::max(kNodePollInterval, kNodePollSpacing * nodes).ns}
    }));
}

Outcome make_invitation(const Request& request, const ClusterCa& authority, const Context& c) {
    NL_TRY(const auto& body, optional_body(request));
    Duration ttl{int_member(body, "TTL").value_or(kInvitationTtl.ns)};
    if (const std::string text = text_member(body, "TTL"); !text.empty()) {
        NL_TRY(ttl, parse_duration(text));
    }
    if (ttl < kInvitationTtlMin || ttl > kInvitationTtlMax) {
        return coded_response(
            400,
            fmt::format(
                "the invitation TTL must be between {} and {}, got {}",
                to_string(kInvitationTtlMin),
                to_string(kInvitationTtlMax),
                to_string(ttl)
            )
        );
    }
    const std::int64_t end = (c.wall + ttl).unix_ns;
    const Invitation invitation{
        .server = bool_member(body, "Server"),
        .ends = WallTime{end - end % seconds(1).ns},
        .id = secret_id(c).str()
    };
    model::OneTimeToken unused;
    unused.one_time_secret_id = invitation.id;
    unused.expires_at = invitation.ends;
    const std::string response = wire::write_json(Value::Map{
        {"Address", c.agent->http_address},
        {"Pin", authority.facts().pin},
        {"Token", invitation_token(invitation, authority.facts().key)},
        {"ExpirationTime", to_rfc3339(invitation.ends)}
    });
    return propose(
        commands::OneTimeTokenUpsert{{unused}},
        c,
        [response](const Context&, const Applied& applied) -> Outcome {
            return write_response(response, applied.index);
        }
    );
}

Outcome invitation_is_used(const Context&, const Applied&) {
    return coded_response(
        403,
        "the invitation was already used, and is valid for only one machine; create a new one with "
        "`nomad-lite cluster invite`"
    );
}

/// Root on a server can already read the entire state, so a management token grants no extra
/// access.
Outcome welcome_server(const std::string& name, const Context& context) {
    model::ACLToken token;
    token.accessor_id = new_id(context).str();
    token.secret_id = secret_id(context).str();
    token.name = "Administrator of " + name;
    token.type = "management";
    token.create_time = context.wall;
    token.hash = content_hash({token.name, token.type});
    const std::string response = wire::write_json(Value::Map{
        {"AuthorityKey", context.agent->authority->facts().key}, {"SecretID", token.secret_id}
    });
    return propose(
        commands::AclTokenUpsert{{std::move(token)}},
        context,
        [response](const Context&, const Applied& applied) -> Outcome {
            return write_response(response, applied.index);
        }
    );
}

Outcome join_by_invitation(const Request& request, const ClusterCa& authority, const Context& c) {
    NL_TRY(const auto& body, body_object(request));
    const auto invitation =
        check_invitation(text_member(body, "Token"), authority.facts().key, c.wall);
    if (!invitation) {
        return credentials_error_response(invitation.error());
    }
    if (c.state.one_time_token(invitation->id) == nullptr) {
        return invitation_is_used(c, {});
    }
    for (const char* field : {"NodeID", "ServerID"}) {
        if (const auto allowed = check_not_removed(c.state, text_member(body, field)); !allowed) {
            return credentials_error_response(allowed.error());
        }
    }
    const commands::OneTimeTokenDelete use{{invitation->id}};
    if (invitation->server) {
        const std::string name = text_member(body, "Name");
        if (name.size() > kJoinerNameMax) {
            return coded_response(
                400, fmt::format("the server name must be at most {} bytes", kJoinerNameMax)
            );
        }
        const auto welcome = [name](const Context& later, const Applied&) {
            return welcome_server(name, later);
        };
        return propose(use, c, welcome, invitation_is_used);
    }
    // Sign before consuming the invitation, because the key may be invalid.
    const Uuid node = Uuid::parse(text_member(body, "NodeID")).value_or(Uuid{});
    const auto certificate = authority.certify_node(text_member(body, "PublicKey"), node);
    if (!certificate) {
        return credentials_error_response(certificate.error());
    }
    const std::string response = wire::write_json(Value::Map{{"Certificate", *certificate}});
    const auto welcome = [response](const Context&, const Applied& applied) -> Outcome {
        return write_response(response, applied.index);
    };
    return propose(use, c, welcome, invitation_is_used);
}

Outcome renew_certificate(const Request& request, const ClusterCa& authority, const Context& c) {
    NL_TRY(const auto& body, body_object(request));
    NL_TRY(const Bytes signature, base64_decode(text_member(body, "Signature")));
    // The old key signs the new one, so replaying the request yields an unusable certificate.
    const std::string key = text_member(body, "PublicKey");
    const auto holder = authority.check_holder(text_member(body, "Certificate"), key, signature);
    if (!holder) {
        return credentials_error_response(holder.error());
    }
    const Uuid node = Uuid::parse(text_member(body, "NodeID")).value_or(Uuid{});
    std::vector<std::string> names = holder->names;
    names.push_back(node_certificate_name(node));
    if (const auto allowed = check_not_revoked(c.state, names); !allowed) {
        return credentials_error_response(allowed.error());
    }
    // Otherwise, a stray certificate of the old CA would outlive the rotation.
    if (holder->issuer_pin != authority.facts().pin && !is_of_known_node(body, c)) {
        return coded_response(
            403, "the CA is being rotated, and only registered nodes receive a new certificate"
        );
    }
    if (holder->expires <= c.wall && !is_of_known_node(body, c)) {
        return coded_response(
            403,
            fmt::format(
                "the certificate expired at {}, and this node is not registered: join again with a "
                "new invitation (`nomad-lite cluster invite`)",
                to_rfc3339(holder->expires)
            )
        );
    }
    // A certificate passes only to a registered node, which an operator can see and remove.
    const bool passes =
        is_of_known_node(body, c) && !has_unrecorded_copy(c.state, holder->names, node);
    const auto certificate = authority.certify_node(
        key, passes ? node : node_of_certificate(holder->names).value_or(node)
    );
    if (!certificate) {
        return credentials_error_response(certificate.error());
    }
    return json_response(wire::write_json(Value::Map{{"Certificate", *certificate}}));
}

constexpr Route kInvitationRoutes[] = {
    {{kGet, "/v1/cluster/authority", Where::Local, "anon", "node_id server_id"},
     "Read the cluster's CA certificate and server list.",
     with_authority<show_authority>,
     {.servers_only = true}},
    {{kPut, "/v1/cluster/invitation", Where::Leader, "management", ""},
     "Invite a machine.",
     with_authority<make_invitation>},
    {{kPut, "/v1/cluster/join", Where::Leader, "anon", ""},
     "Exchange an invitation for a certificate.",
     with_authority<join_by_invitation>},
    {{kPut, "/v1/cluster/certificate", Where::Local, "anon", ""},
     "Renew a node's certificate.",
     with_authority<renew_certificate>,
     {.servers_only = true}},
};

}  // namespace

std::span<const Route> invitation_routes() {
    return kInvitationRoutes;
}

}  // namespace nl::api
