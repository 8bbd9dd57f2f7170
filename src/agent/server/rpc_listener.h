#pragma once
// Owns the RPC listener and dispatches Raft messages, server calls and node sessions. Handlers run
// on the listener's threads and must not block.

#include "agent/consensus/consensus.h"
#include "agent/http/api_pump.h"
#include "agent/images/image_host.h"
#include "agent/leader/leader_lifecycle.h"
#include "agent/membership/join_manager.h"
#include "agent/membership/membership_manager.h"
#include "agent/peers/join_admission.h"
#include "agent/regions/region_links.h"
#include "agent/scheduling/scheduler_service.h"
#include "agent/server/member_addresses.h"
#include "io/grpc/grpc_server.h"

#include <atomic>
#include <memory>
#include <optional>

namespace nl::agent {

class RpcListener {
public:
    struct Parts {
        const ServerOptions& options;
        JoinAdmission& admission;
        Consensus& consensus;
        SchedulerService& scheduling;
        RegionLinks& regions;
        JoinManager& joining;
        MembershipManager& members;
        LeaderLifecycle& leading;
        ImageHost& images;
    };

    explicit RpcListener(Parts parts) : parts_(parts), policy_(parts.options.peer_policy()) {}

    /// Starts the RPC listener and returns the port of the first address. Errors: those of
    /// GrpcServer::start.
    Result<int> listen();
    /// Enables handling of forwarded API requests.
    void attach(ApiPump& pump) { pump_ = &pump; }
    /// Stops the listener. No other component is called afterwards.
    void stop();

private:
    using Responder = std::shared_ptr<io::Responder>;
    void on_call(io::InboundCall call, const Responder& responder);
    void handle_forwarded_request(const io::InboundCall& call, const Responder& responder);
    Result<void> handle_control(const io::InboundCall& call);
    /// Authorizes a membership call before handling it.
    void on_membership_call(io::InboundCall call, const Responder& responder);
    void handle_membership_call(const io::InboundCall& call, const Responder& responder);
    Result<void> take_names(const io::InboundCall& call);
    Result<void> handle_key_change(const io::InboundCall& call);
    io::SessionHandlers on_session(std::shared_ptr<io::ServerSession> session);
    /// Checks whether a new node may register. Errors: PermissionDenied.
    Result<void> admit_node(
        const model::Node& node,
        const std::string& token,
        const std::vector<std::string>& certificate_names
    ) const;

    /// Checks a node's address under the owner rule, and records it. Errors: PermissionDenied.
    Result<void> admit_node_address(
        const model::Node& node, const std::string& token, const std::string& peer
    );

    Parts parts_;
    /// Empty if the port serves everyone who passes its other checks.
    std::optional<MemberAddresses> members_;
    const PeerPolicy policy_;
    std::atomic<ApiPump*> pump_{nullptr};
    std::unique_ptr<io::GrpcServer> grpc_;
};

}  // namespace nl::agent
