#pragma once
// The server side of an agent: listener for servers and nodes, founding, replica, applier, the
// leader's duties, scheduler workers, and what the API needs of them. Owns their threads; they
// exchange values.
//
// Order of a start: create (binds the RPC port, finds the identity), start (founds or finds the
// cluster in the background). `leader().self` becomes true once this server leads and its state
// holds everything committed before.

#include "agent/autoscaling/autoscaler_host.h"
#include "agent/consensus/applier_host.h"
#include "agent/consensus/event_history.h"
#include "agent/consensus/proposals.h"
#include "agent/consensus/replica_host.h"
#include "agent/http/acl_cache.h"
#include "agent/http/answer_cache.h"
#include "agent/http/api_backend.h"
#include "agent/http/api_pump.h"
#include "agent/http/login_host.h"
#include "agent/leader/keyring_host.h"
#include "agent/leader/leader_duties.h"
#include "agent/leader/scheduler_pool.h"
#include "agent/membership/autopilot.h"
#include "agent/membership/founding.h"
#include "agent/membership/join_admission.h"
#include "agent/membership/node_introduction.h"
#include "agent/membership/peer_roles.h"
#include "agent/membership/server_info.h"
#include "agent/notifications/notification_host.h"
#include "agent/regions/region_exchange.h"
#include "agent/regions/region_jobs_host.h"
#include "agent/regions/region_paths.h"
#include "io/grpc/grpc_server.h"
#include "io/grpc/peer_client.h"
#include "protocol/node_watches.h"
#include "server/leader.h"

#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace nl::agent {

class ServerHost final : public ApiBackend {
public:
    struct Options {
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
        /// RPC addresses of the members, whenever they change; on the replica's thread.
        std::function<void(std::vector<std::string>)> on_members;
    };

    static Result<std::unique_ptr<ServerHost>> create(Options options);
    ~ServerHost() override;
    ServerHost(const ServerHost&) = delete;
    ServerHost& operator=(const ServerHost&) = delete;

    /// "host:port" under which others reach this server.
    const std::string& rpc_address() const { return rpc_address_; }
    /// The same for this machine: what is advertised may lead here from outside only.
    const std::string& local_address() const { return local_address_; }
    /// More servers to ask for the cluster, "host:port" each. After start(). Any thread.
    void add_join(const std::vector<std::string>& servers);
    ServerId self() const { return self_; }

    /// `http_address` is told to the other servers; the pump answers forwarded requests.
    Result<void> start(std::string http_address, ApiPump& pump);
    /// Hands over leadership if this server leads and another can take it; at most `grace`.
    void leave(Duration grace);
    /// Takes this server out of the cluster, for an agent that does not mean to come back soon; one
    /// that does is let in again as a newcomer. A cluster's only server stays its member. Errors:
    /// Timeout, if the others have not agreed within `grace`.
    Result<void> leave_cluster(Duration grace);
    void stop();

    void set_agent_view(std::shared_ptr<const api::AgentView> view);
    void set_metrics(std::shared_ptr<const api::Metrics> metrics);
    /// Ends event streams before the listeners go.
    void end_events() { events_.end(); }
    void set_draining(bool draining) { draining_ = draining; }
    /// One sentence for each of this server's certificates that ends soon.
    void set_certificate_problems(std::vector<std::string> problems) {
        if (notifications_) {
            notifications_->set_certificates(std::move(problems));
        }
    }
    bool is_draining() const { return draining_; }
    bool asks_for_key() const { return joins_->asks_for_key(); }

    // ApiBackend.
    api::Context context() override;
    bool is_server() const override { return true; }
    LeaderAddress leader() const override;
    void propose(const state::Command& command, std::function<void(Result<api::Applied>)> done)
        override;
    /// As propose, but refused at once while 256 others wait (ResourceExhausted): the batch queue's
    /// way.
    void propose_or_refuse(
        const state::Command& command, std::function<void(Result<api::Applied>)> done
    );
    std::function<void()> watch(
        std::vector<state::WatchKey> keys, Index seen, std::function<void()> woken
    ) override;
    std::shared_ptr<Running> open(const api::StreamSource& source, SourceHandlers handlers)
        override;
    bool holds_newest() const override;
    Instant read_lease() const override { return own_lease().until; }
    void confirm_read(std::function<void(Result<Instant>)> done) override;
    void server_call(api::WaitServer call, std::function<void(api::ServerAnswered)> done) override;
    std::function<void()> forward(
        const std::string& address, const api::Request& request, ForwardHandlers handlers
    ) override;
    void control(
        const std::string& address,
        const ForwardControl& control,
        std::function<void(Result<void>)> done
    ) override;
    std::vector<std::string> region_servers(const std::string& region) override;
    void note_region_server(const std::string& address, bool reached) override;

    /// The newest state; invalid before the cluster is founded.
    state::Snapshot snapshot() const;
    server::LeaderStatus leader_status() const;
    std::optional<server::ReplicaStatus> replica_status() const;
    std::size_t watches() const;
    /// For metrics: queues, role changes and commands, since the start.
    struct RaftFigures {
        std::size_t replica_queue{0};
        std::size_t applier_queue{0};
        std::size_t requests{0};
        std::uint64_t became_leader{0};
        std::uint64_t became_follower{0};
        std::uint64_t became_candidate{0};
        std::uint64_t commits{0};
        /// Evaluations that other servers worked on for this one, and this one for another.
        std::uint64_t scheduled_elsewhere{0};
        std::uint64_t scheduled_for_leader{0};
    };
    RaftFigures raft_figures() const;
    /// With its own.
    std::size_t known_regions() const;
    /// Of other regions, as this server knows them.
    void add_region_metrics(api::Metrics& metrics, const std::string& host) const;
    /// What only a leader measures.
    void add_leader_metrics(api::Metrics& metrics, const std::string& host) {
        if (running_) {
            duties_->add_metrics(metrics, host);
        }
    }

private:
    explicit ServerHost(Options options);

    void found(raft::Membership membership, bool invited);
    ServerInfo own_info() const;
    /// Of the server at that address; this one's if it is not known.
    std::string region_of(const std::string& address) const;
    /// The answer while there is nobody to ask.
    static Error no_leader() { return {ErrorCode::NotLeader, "No cluster leader"}; }
    /// Of what operators write for a server and what it keeps for them.
    static constexpr std::size_t kSmallFileBytesMax = 64U << 10;

    // server_inbound.cc
    void on_call(io::InboundCall call, std::shared_ptr<io::Responder> responder);
    /// Calls of servers that want to become members, or are: first whether they may.
    void on_founding_call(io::InboundCall call, const std::shared_ptr<io::Responder>& responder);
    void answer_founding_call(
        const io::InboundCall& call, const std::shared_ptr<io::Responder>& responder
    );
    void answer_region(
        const io::InboundCall& call, const std::shared_ptr<io::Responder>& responder
    );
    void answer_region_jobs(
        const io::InboundCall& call, const std::shared_ptr<io::Responder>& responder
    );
    /// Whether a node that the state does not know may register. Errors: PermissionDenied.
    Result<void> admit_node(const model::Node& node, const std::string& token) const;
    io::SessionHandlers on_session(std::shared_ptr<io::ServerSession> session);

    // server_leading.cc
    void on_role(raft::RoleChange role);
    void on_batch(const std::shared_ptr<const ApplierHost::Batch>& batch);
    /// On the leader's loop: this server leads with everything that was committed before.
    void begin_term(const state::Snapshot& snapshot, Term term);
    void set_first_configs(const state::Snapshot& snapshot);

    // joining.cc
    struct Joining;
    void join_servers(
        const std::vector<std::string>& addresses, std::function<void(api::ServerAnswered)> done
    );
    void await_member(const std::shared_ptr<Joining>& joining, ServerId id);
    std::unique_ptr<RegionExchange> make_regions();
    std::unique_ptr<RegionJobsHost> make_region_jobs();
    /// Says who this server is. `done` comes on any thread, with what the other one says of itself.
    void say_hello(const std::string& address, std::function<void(Result<FoundingHello>)> done);
    /// Any thread; `done` once it is kept.
    void met_other_region(
        const FoundingHello& theirs, const std::function<void(Result<void>)>& done
    );
    /// A member says where it is. Any thread.
    void met_member(const FoundingHello& theirs);
    /// Asks those that the configuration names where the members are now.
    void look_for_moved_members();

    // recovery.cc
    /// False if the directory holds the log of a cluster that never had a leader.
    bool has_been_led() const;
    Result<std::optional<raft::Membership>> recovery_membership();
    void maybe_end_recovery();

    // server_membership.cc
    raft::Member own_member() const;
    void look_after_members();
    /// Who may schedule for this server while it leads.
    void look_for_schedulers(const server::ReplicaStatus& status);
    void announce_self();
    void maybe_ask_to_be_let_in();
    /// The other members make the same change of the keys for joining.
    void tell_key_change(const api::GossipKeyring& call);

    // server_call.cc
    void set_schedulers(
        const api::SetSchedulers& wanted, std::function<void(api::ServerAnswered)> done
    );

    // snapshot_files.cc
    void save_snapshot(std::function<void(api::ServerAnswered)> done);
    void restore_snapshot(
        const api::RestoreSnapshot& call, std::function<void(api::ServerAnswered)> done
    );
    Result<Bytes> restorable(const api::RestoreSnapshot& call) const;

    // server_notifications.cc
    std::unique_ptr<NotificationHost> make_notifications();
    /// The items of a variable; none if there is no such variable. Errors: Unavailable.
    Result<StringMap> variable_items(
        const state::Snapshot& snapshot, const std::string& ns, const std::string& path
    ) const;
    void keep_sent_record(StringMap items, std::function<void(bool)> done);

    // server_propose.cc
    void propose_request(Bytes command, bool patient, std::function<void(Result<Outcome>)> done);
    /// Empty unless this server's term has begun.
    server::ReadLease own_lease() const;
    /// For this server's own duties: not tried again elsewhere.
    void propose_internal(const state::Command& command, std::function<void(Result<Outcome>)> done);

    // server_keyring.cc
    KeyringHost::Members keyring_members() const;
    void look_after_keyring();
    /// For a node's task. Errors: Unavailable while this server holds no active key; as
    /// server::identity_token.
    Result<protocol::IdentityAnswer> sign_identity(
        const state::Snapshot& snapshot,
        const state::AllocView& alloc,
        const std::string& task,
        const model::WorkloadIdentity& identity
    );
    /// On the leader loop: carries away all that has ended, whatever its age.
    void collect_garbage(std::function<void(api::ServerAnswered)> done);
    void rotate(const api::RotateRootKey& call, std::function<void(api::ServerAnswered)> done);

    Options options_;
    EventHistory events_;
    ServerId self_;
    std::string rpc_address_;
    std::string local_address_;
    std::string http_address_;
    ApiPump* pump_{nullptr};

    PeerPolicy peer_policy_;
    std::unique_ptr<JoinAdmission> joins_;
    std::unique_ptr<KeyringHost> keyring_;
    std::shared_ptr<AclCache> acl_cache_ = std::make_shared<AclCache>();
    std::shared_ptr<AnswerCache> answers_ = std::make_shared<AnswerCache>();
    LoginHost logins_;
    std::unique_ptr<io::PeerClient> peers_;
    std::unique_ptr<ReplicaHost> replica_;
    std::unique_ptr<ApplierHost> applier_;
    std::unique_ptr<Proposals> proposals_;
    std::unique_ptr<Autopilot> autopilot_;
    std::unique_ptr<Founding> founding_;
    RegionPaths region_paths_;
    std::unique_ptr<RegionExchange> regions_;
    std::unique_ptr<RegionJobsHost> region_jobs_;
    /// Null: nobody is to be told.
    std::unique_ptr<NotificationHost> notifications_;
    std::unique_ptr<AutoscalerHost> autoscaler_;
    /// True once the parts that need a cluster are there; they are not replaced afterwards.
    std::atomic<bool> running_{false};
    std::atomic<bool> stopping_{false};
    std::atomic<bool> draining_{false};

    // The leader loop's own, and the parts that share it.
    io::EventLoop leader_loop_;
    Instant leaderless_since_;
    /// This server takes its leave and asks for nothing any more.
    std::atomic<bool> leaves_{false};
    /// peers.json was read and its membership is not in the log yet.
    std::atomic<bool> recovering_{false};
    /// The replica loop's: who was logged last as the cluster's members and leader.
    MemberLog member_log_;
    ServerId leader_logged_;
    /// Commands about root keys that are on their way: they are made one round after another, for
    /// each round is made of what the last one left.
    std::size_t keyring_pending_{0};

    /// Snapshots to pack, dry runs of jobs: what takes long and has no place elsewhere.
    io::EventLoop chores_;
    std::unique_ptr<SchedulerPool> schedulers_;
    std::unique_ptr<LeaderDuties> duties_;

    // Shared, under the lock.
    mutable std::mutex mutex_;
    std::shared_ptr<const api::AgentView> view_;
    /// What was set while it runs stands above the configuration.
    std::optional<api::SetSchedulers> schedulers_set_;
    std::shared_ptr<const api::Metrics> metrics_;
    raft::RoleChange role_;
    bool ready_to_lead_{false};

    std::atomic<std::uint64_t> became_leader_{0};
    std::atomic<std::uint64_t> became_follower_{0};
    std::atomic<std::uint64_t> became_candidate_{0};

    /// The servers as the API shows them, made of `peers_of_`; guarded by mutex_.
    struct SeenPeers {
        std::vector<api::Peer> peers;
        /// When each was heard, in their order; Instant::max() for this server itself.
        std::vector<Instant> heard;
    };
    std::shared_ptr<const SeenPeers> see_peers(
        const std::shared_ptr<const server::ReplicaStatus>& status
    );
    std::shared_ptr<const server::ReplicaStatus> peers_of_;
    std::shared_ptr<const SeenPeers> seen_peers_;

    /// Last: its handlers use everything above.
    std::unique_ptr<io::GrpcServer> grpc_;
};

}  // namespace nl::agent
