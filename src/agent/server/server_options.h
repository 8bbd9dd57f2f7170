#pragma once
// What a server is started with. Its parts read it; nobody changes it.

#include "agent/autoscaling/autoscaler_settings.h"
#include "agent/images/image_settings.h"
#include "agent/membership/node_introduction.h"
#include "agent/membership/peer_roles.h"
#include "agent/notifications/receiver_settings.h"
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
    /// "host:port" to bind for gRPC; the first is the one advertised unless `advertise` says
    /// otherwise, whose port 0 is that of the first.
    std::vector<std::string> listen;
    std::string advertise;
    /// The port that others are told to join at; 0 if the system chose it.
    std::uint64_t serf_port{0};
    /// Empty: in memory.
    std::string data_dir;
    std::uint64_t bootstrap_expect{1};
    std::vector<std::string> join;
    /// Entries of retry_join that are asked for addresses (agent/membership/discovery.h): such
    /// servers may join, too.
    std::vector<std::string> discoveries;
    Introduction introduction;
    /// The batch queue's way: identity and founders by flags.
    std::optional<ServerId> fixed_id;
    std::optional<raft::Membership> fixed_founding;
    std::optional<io::TlsOptions> tls;
    Duration root_key_rotation_threshold = hours(720);
    /// The first key of the gossip keyring; "" for none.
    std::string gossip_key;
    /// What a new cluster begins with.
    std::optional<model::SchedulerConfiguration> scheduler_config;
    std::optional<model::AutopilotConfiguration> autopilot_config;
    /// Changes that event streams may resume from.
    std::size_t events_kept{1024};
    raft::Options raft;
    server::LeaderOptions leader;
    std::uint64_t snapshot_log_bytes_min{64 << 20};
    /// Entries of the log that stay when it is compacted.
    std::uint64_t trailing_entries{4096};
    io::batch_queue::BatchQueueHandler* batch_queue{nullptr};
    /// The process must stop: the disk failed.
    std::function<void(const Error&)> on_fatal;
    /// Who is told of failures.
    std::vector<ReceiverSettings> receivers;
    AutoscalerSettings autoscaler;
    ImageSettings images;
    /// RPC addresses of the members, whenever they change; on the replica's thread.
    std::function<void(std::vector<std::string>)> on_members;

    /// Of a file or folder in the server's directory; "" while everything is in memory.
    std::string path(const char* file) const {
        return data_dir.empty() ? "" : data_dir + "/server/" + file;
    }
    PeerPolicy peer_policy() const {
        // The batch queue's certificates name no roles.
        const bool has_roles = tls && tls->live;
        return {
            .tls = has_roles,
            .verify_names = has_roles && !tls->expected_name.empty(),
            .region = region
        };
    }
};

}  // namespace nl::agent
