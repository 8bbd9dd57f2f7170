#pragma once
// The server side of an agent: puts its parts together, and starts and stops them in order. What a
// part owns, what it needs and on which thread it may be called is said in its own header.
//
// A start has three steps: create (finds the identity, binds the RPC port), start (founds or finds
// the cluster, in the background if it is not known yet), and take_part once there is a cluster.
// `consensus().leader().self` becomes true once this server leads and its state holds everything
// committed before.

#include "agent/consensus/consensus.h"
#include "agent/consensus/event_history.h"
#include "agent/server/snapshot_files.h"
#include "agent/images/image_host.h"
#include "agent/keyring/keyring_manager.h"
#include "agent/leader/leader_lifecycle.h"
#include "agent/scheduling/scheduler_service.h"
#include "agent/membership/join_manager.h"
#include "agent/membership/membership_manager.h"
#include "agent/membership/local_member.h"
#include "agent/operations/operation_host.h"
#include "agent/regions/region_links.h"
#include "agent/state_access/contexts.h"
#include "agent/server/rpc_listener.h"
#include "agent/server/server_backend.h"
#include "agent/server/server_calls.h"
#include "agent/config/server_options.h"

#include <atomic>
#include <memory>
#include <string>

namespace nl::agent {

class ServerHost {
public:
    static Result<std::unique_ptr<ServerHost>> create(ServerOptions options);
    /// Stops.
    ~ServerHost();
    ServerHost(const ServerHost&) = delete;
    ServerHost& operator=(const ServerHost&) = delete;

    /// `http_address` is told to the other servers; the pump answers forwarded requests.
    Result<void> start(std::string http_address, ApiPump& pump);
    void stop();

    // The parts that the rest of the agent deals with.
    const LocalMember& own() const { return own_; }
    const JoinAdmission& admission() const { return *admission_; }
    EventHistory& events() { return events_; }
    Consensus& consensus() { return consensus_; }
    Contexts& contexts() { return contexts_; }
    const SchedulerService& scheduling() const { return scheduling_; }
    const RegionLinks& regions() const { return regions_; }
    JoinManager& joining() { return joining_; }
    MembershipManager& members() { return members_; }
    LeaderLifecycle& leading() { return leading_; }
    ServerBackend& backend() { return backend_; }

private:
    ServerHost(
        ServerOptions options,
        ServerId id,
        std::unique_ptr<KeyringHost> keyring,
        std::unique_ptr<JoinAdmission> admission,
        std::unique_ptr<io::PeerClient> peers
    );
    Result<void> take_part(raft::Membership membership, bool invited, ApiPump& pump);
    void on_membership(raft::Membership membership);

    const ServerOptions options_;
    std::atomic<bool> stopped_{false};

    // Each part refers to those above it, and reaches one below it only by a callback. All threads
    // have ended before the first part is destroyed.
    std::unique_ptr<KeyringHost> keyring_;
    std::unique_ptr<JoinAdmission> admission_;
    /// Ends with stop(), which cancels the calls that are under way.
    std::unique_ptr<io::PeerClient> peers_;
    LocalMember own_;
    EventHistory events_;
    /// Shared by all that only a leader does.
    io::EventLoop leader_loop_{{.name = "leader"}};
    /// Slow work that has no thread of its own: snapshot downloads and dry runs of jobs.
    io::EventLoop chores_{{.name = "chores"}};
    Consensus consensus_;
    Contexts contexts_;
    SchedulerService scheduling_;
    KeyringManager keyring_care_;
    RegionLinks regions_;
    JoinManager joining_;
    MembershipManager members_;
    LeaderLifecycle leading_;
    SnapshotFiles snapshots_;
    ImageHost images_;
    ServerCalls calls_;
    ServerBackend backend_;
    RpcListener listener_;
    /// Null until take_part().
    std::unique_ptr<OperationHost> operations_;
};

}  // namespace nl::agent
