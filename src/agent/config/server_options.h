#pragma once
// A server's immutable startup options.

#include "agent/config/features/autoscaler_settings.h"
#include "agent/config/features/image_settings.h"
#include "agent/config/features/receiver_settings.h"
#include "agent/config/node_introduction.h"
#include "agent/config/owner_rule.h"
#include "agent/config/peer_roles.h"
#include "io/grpc/batch_queue_types.h"
#include "io/grpc/tls_options.h"
#include "raft/core.h"
#include "server/leader.h"

#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace nl::agent {

struct ServerOptions {
    std::string name;
    std::string region{"global"};
    std::string datacenter{"dc1"};
    /// The gRPC bind addresses. The first is advertised unless `advertise` is set, where port 0
    /// means the first listener's port.
    std::vector<std::string> listen;
    std::string advertise;
    /// The advertised join port, or 0 if it is ephemeral.
    std::uint64_t serf_port{0};
    /// The directory for persistent state. If empty, all state is in memory.
    std::string data_dir;
    std::uint64_t bootstrap_expect{1};
    std::vector<std::string> join;
    /// Discovery queries from retry_join (agent/peers/discovery.h). Discovered servers may
    /// also join.
    std::vector<std::string> discoveries;
    Introduction introduction;
    /// The ID and initial membership from the batch queue's flags.
    std::optional<ServerId> fixed_id;
    std::optional<raft::Membership> fixed_membership;
    std::optional<io::TlsOptions> tls;
    /// If set, a port without TLS serves only these accounts and the cluster's members.
    std::optional<OwnerRule> owners;
    Duration root_key_rotation_threshold = hours(720);
    /// The first key of the gossip keyring; "" for none.
    std::string gossip_key;
    /// The initial configuration of a new cluster.
    std::optional<model::SchedulerConfiguration> scheduler_config;
    std::optional<model::AutopilotConfiguration> autopilot_config;
    bool private_network{false};
    /// The number of recent changes buffered so that event streams can resume.
    std::size_t events_kept{1024};
    raft::Options raft;
    server::LeaderOptions leader;
    std::uint64_t snapshot_log_bytes_min{64 << 20};
    /// The number of log entries retained after compaction.
    std::uint64_t trailing_entries{4096};
    io::batch_queue::BatchQueueHandler* batch_queue{nullptr};
    /// Called when the process must exit, as after a disk failure.
    std::function<void(const Error&)> on_fatal;
    /// Notification receivers.
    std::vector<ReceiverSettings> receivers;
    AutoscalerSettings autoscaler;
    ImageSettings images;
    /// Called on the replica's thread when the members' RPC addresses change.
    std::function<void(std::vector<std::string>)> on_members;

    /// The batch queue's certificates name none.
    bool certificates_name_roles{true};

    /// Returns a path in the server's directory, or "" in in-memory mode.
    std::string path(const char* file) const {
        return data_dir.empty() ? "" : data_dir + "/server/" + file;
    }
    PeerPolicy peer_policy() const {
        const bool has_roles = tls && certificates_name_roles;
        return {
            .tls = has_roles,
            .verify_names = has_roles && !tls->expected_name.empty(),
            .region = region
        };
    }
};

}  // namespace nl::agent
