#include "agent/server/rpc_listener.h"

#include "agent/backups/restore_files.h"
#include "agent/config/addresses/addresses.h"
#include "agent/http/buffered_response.h"
#include "agent/http/rpc_sink.h"
#include "agent/http/server_headers.h"
#include "agent/http/traced_request.h"
#include "api/cluster/node_certificates.h"
#include "api/cluster/removed_machines.h"
#include "api/handling/access.h"
#include "api/member_peer.h"
#include "base/strings.h"
#include "io/clock.h"
#include "io/files.h"
#include "io/log.h"

#include <utility>

namespace nl::agent {
namespace {

constexpr const char* kApiMethod = "api";
constexpr const char* kControlMethod = "api-control";
/// The grace period for in-flight calls at shutdown.
constexpr Duration kCallsGrace = milliseconds(100);

/// Adds other regions' servers to the allowed peers.
void add_region_members(raft::Membership& known, const state::Snapshot& state) {
    if (!state) {
        return;
    }
    for (const state::ServerRow& row : state.servers()) {
        known.members.push_back(
            {.id = {}, .voter = false, .name = row.name, .address = row.rpc_address, .info = {}}
        );
    }
}

Result<void> check_certificate(const Consensus& consensus, const std::vector<std::string>& names) {
    return names.empty() || !consensus.is_running()
               ? Result<void>()
               : api::check_not_revoked(consensus.snapshot(), names);
}

/// Completes a call with an empty acknowledgment or an error.
void acknowledge(io::Responder& responder, const char* kind, Result<void> result) {
    if (result) {
        static_cast<void>(responder.write({.kind = kind, .id = 0, .data = {}}));
    }
    responder.finish(std::move(result));
}

}  // namespace

Result<int> RpcListener::listen() {
    io::GrpcHandlers handlers;
    handlers.on_message = [this](ServerId from, env::Channel channel, Bytes message) {
        if (parts_.consensus.is_running()) {
            parts_.consensus.replica().message(from, channel, std::move(message));
        }
    };
    handlers.admit_messages = [this](const std::vector<std::string>& names) {
        return check_role(policy_, PeerRole::Server, names);
    };
    if (parts_.options.owners && !parts_.options.tls) {
        members_.emplace(*parts_.options.owners, parts_.admission.guard(), parts_.consensus);
        handlers.admit_socket = std::bind_front(&MemberAddresses::accepts, &*members_);
        handlers.on_sender = [this](ServerId from, const std::string& peer) {
            if (parts_.consensus.is_running() &&
                parts_.consensus.replica().membership().find(from) != nullptr) {
                members_->add(peer);
            }
        };
    }
    handlers.on_call = std::bind_front(&RpcListener::on_call, this);
    handlers.on_session = std::bind_front(&RpcListener::on_session, this);
    handlers.batch_queue = parts_.options.batch_queue;
    handlers.current_term = [this] { return parts_.consensus.role().term; };
    io::GrpcServerOptions options{
        .listen = parts_.options.listen, .tls = parts_.options.tls, .bind_timeout = kPortBindTimeout
    };
    NL_TRY(grpc_, io::GrpcServer::start(std::move(options), std::move(handlers)));
    return grpc_->ports().front();
}

void RpcListener::stop() {
    if (grpc_) {
        grpc_->stop(kCallsGrace);
    }
}

void RpcListener::on_call(io::InboundCall call, const Responder& responder) {
    if (const auto valid = check_certificate(parts_.consensus, call.names); !valid) {
        responder->finish(valid);
    } else if (members_ && !call.method.starts_with(Founding::kPrefix) &&
               !members_->contains(call.peer)) {
        responder->finish(std::unexpected(stranger_error()));
    } else if (call.method == kApiMethod) {
        handle_forwarded_request(call, responder);
    } else if (call.method == kControlMethod) {
        acknowledge(*responder, "ok", handle_control(call));
    } else if (call.method.starts_with(Founding::kPrefix)) {
        on_membership_call(std::move(call), responder);
    } else if (const auto admitted = check_role(policy_, PeerRole::Server, call.names); !admitted) {
        responder->finish(admitted);
    } else if (call.method == Proposals::kMethod) {
        if (parts_.consensus.is_running()) {
            parts_.consensus.proposals().answer(call, responder);
        } else {
            responder->finish(no_leader());
        }
    } else if (call.method == ImageHost::kMethod) {
        parts_.images.handle_peer_call(call, responder);
    } else if (call.method == SchedulerPool::kMethod && parts_.joining.accepts_calls()) {
        parts_.scheduling.pool()->answer(call, responder);
    } else {
        responder->finish(fail(ErrorCode::Unimplemented, "unknown method \"{}\"", call.method));
    }
}

// ---- Forwarded API requests

void RpcListener::handle_forwarded_request(
    const io::InboundCall& call, const Responder& responder
) {
    auto request = decode<api::Request>(call.request);
    if (!request) {
        responder->finish(std::unexpected(request.error()));
        return;
    }
    ApiPump* const pump = pump_;
    if (pump == nullptr) {
        responder->finish(no_leader());
        return;
    }
    strip_untrusted_headers(*request, policy_, call.names);
    if (request->peer.starts_with(api::kMemberPeerPrefix) &&
        !check_role(policy_, PeerRole::Server, call.names)) {
        // A node speaks only for its own socket.
        const auto parts = strings::split(api::token_of(*request), ":");
        const Uuid node = Uuid::parse(parts.size() > 1 ? parts[1] : "").value_or(Uuid{});
        if (std::ranges::count(call.names, api::node_certificate_name(node)) == 0) {
            request->peer.clear();
        }
    }
    std::string key(request->header(kForwardKey).value_or(""));
    const auto sink = trace_request(
        *request, std::make_shared<RpcSink>(responder, pump->forwarded(), std::move(key)), false
    );
    pump->serve_forwarded(std::move(*request), sink, [responder] {
        responder->finish(no_leader());
    });
}

Result<void> RpcListener::handle_control(const io::InboundCall& call) {
    NL_TRY(ForwardControl control, decode<ForwardControl>(call.request));
    ApiPump* const pump = pump_;
    if (pump == nullptr) {
        return no_leader();
    }
    return pump->forwarded().control(std::move(control));
}

// ---- Membership calls

void RpcListener::on_membership_call(io::InboundCall call, const Responder& responder) {
    std::function<raft::Membership()> members;
    if (parts_.consensus.is_running()) {
        const bool of_regions =
            call.method == Founding::kRegionsMethod || call.method == Founding::kRegionJobsMethod;
        members = [this, of_regions] {
            raft::Membership known = parts_.consensus.replica().membership();
            if (of_regions) {
                add_region_members(known, parts_.consensus.snapshot());
            }
            return known;
        };
    }
    parts_.admission.check(
        std::move(call),
        responder,
        std::move(members),
        [this, responder](const io::InboundCall& admitted) {
            handle_membership_call(admitted, responder);
        }
    );
}

void RpcListener::handle_membership_call(const io::InboundCall& call, const Responder& responder) {
    const bool runs = parts_.consensus.is_running();
    if (runs && call.method == Founding::kJoinMethod) {
        parts_.members.autopilot().handle_join(call, responder);
    } else if (runs && call.method == Founding::kLeaveMethod) {
        parts_.members.autopilot().handle_leave(call, responder);
    } else if (runs && call.method == Founding::kRegionsMethod) {
        parts_.regions.handle_greeting(call, responder);
    } else if (runs && call.method == Founding::kRegionJobsMethod) {
        parts_.regions.handle_job_report(call, responder);
    } else if (runs && call.method == Founding::kNameMethod) {
        acknowledge(*responder, "answer", take_names(call));
    } else if (runs && call.method == Founding::kKeyMethod) {
        acknowledge(*responder, "answer", handle_key_change(call));
    } else if (!parts_.joining.answer(call, *responder)) {
        responder->finish(no_leader());
    }
}

Result<void> RpcListener::take_names(const io::InboundCall& call) {
    NL_TRY(const NamedServers named, decode<NamedServers>(call.request));
    parts_.admission.guard().name(named.addresses);
    return {};
}

Result<void> RpcListener::handle_key_change(const io::InboundCall& call) {
    using Op = api::GossipKeyring::Op;
    const auto change = decode<KeyChange>(call.request);
    if (!change || change->op > static_cast<std::uint64_t>(Op::Remove)) {
        return fail(
            ErrorCode::InvalidArgument, "unknown gossip keyring operation from another server"
        );
    }
    return parts_.admission.change_keys({static_cast<Op>(change->op), change->key}).result;
}

// ---- nodes

Result<void> RpcListener::admit_node(
    const model::Node& node,
    const std::string& token,
    const std::vector<std::string>& certificate_names
) const {
    const state::Snapshot state = parts_.consensus.snapshot();
    NL_TRY_VOID(api::check_not_removed(state, node.id.str()));
    NL_TRY_VOID(api::check_certificate_admits(state, certificate_names, node));
    if (ApiPump* const pump = pump_;
        pump != nullptr && api::has_unrecorded_copy(state, certificate_names, node.id)) {
        io::log_warn(
            "server",
            "the node {} ({}) has joined with another node's certificate",
            node.name,
            node.id.str()
        );
        // If the write fails, the node keeps that certificate, and its next session tries again.
        pump->carry_out(
            api::record_copied_certificate(certificate_names, node.id, pump->backend().context()),
            {.sink = std::make_shared<BufferedResponse>([](const api::Response&) {})}
        );
    }
    return check_introduction(parts_.options.introduction, state, node, token, io::wall_now());
}

Result<void> RpcListener::admit_node_address(
    const model::Node& node, const std::string& token, const std::string& peer
) {
    const state::Snapshot state = parts_.consensus.snapshot();
    if (!members_ || members_->contains(peer)) {
        return {};
    }
    const model::Node* known = state.node(node.id);
    const Introduction strict{Enforcement::Strict, parts_.options.introduction.region};
    if (known != nullptr
            ? known->secret_id == node.secret_id
            : !token.empty() && check_introduction(strict, state, node, token, io::wall_now())) {
        members_->add(peer);
        return {};
    }
    // A follower may not know a new member yet, and sends every node to the leader anyway.
    return parts_.consensus.leader().self ? std::unexpected(stranger_error()) : Result<void>();
}

io::SessionHandlers RpcListener::on_session(std::shared_ptr<io::ServerSession> session) {
    if (const auto admitted = check_role(policy_, PeerRole::Node, session->names()); !admitted) {
        session->close(std::unexpected(admitted.error()));
        return {};
    }
    const std::string& data_dir = parts_.options.data_dir;
    if (!parts_.consensus.is_running() ||
        (!data_dir.empty() && io::exists(data_dir + kRestoreSnapshotFile))) {
        session->close(no_leader());
        return {};
    }
    if (const auto valid = check_certificate(parts_.consensus, session->names()); !valid) {
        session->close(std::unexpected(valid.error()));
        return {};
    }
    const std::vector<std::string> names = session->names();
    const std::string peer = session->peer();
    return parts_.leading.duties().nodes().open(
        std::move(session),
        [this, names, peer](const model::Node& node, const std::string& token) -> Result<void> {
            NL_TRY_VOID(admit_node_address(node, token, peer));
            return parts_.consensus.leader().self ? admit_node(node, token, names) : Result<void>();
        }
    );
}

}  // namespace nl::agent
