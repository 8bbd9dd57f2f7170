#include "agent/server/server_host.h"

#include "agent/agent_main.h"
#include "agent/config/addresses.h"
#include "agent/http/rpc_sink.h"
#include "agent/identity.h"
#include "api/access/access.h"
#include "io/clock.h"
#include "io/entropy.h"
#include "io/files.h"
#include "io/log.h"
#include "policy/variable_items.h"
#include "state/features.h"

#include <condition_variable>
#include <future>
#include <utility>

namespace nl::agent {
namespace {

/// Under load the next append tells the followers; else they are this much behind.
constexpr Duration kCommitNoticeDelay = milliseconds(2);
/// Some clients that were answered together need as long to ask again.
constexpr Duration kGatherMax = milliseconds(1);

std::string with_port(const std::string& address, int port) {
    const std::size_t colon = address.rfind(':');
    return fmt::format("{}:{}", address.substr(0, colon), port);
}

std::function<void(Result<Outcome>)> told_applied(std::function<void(Result<api::Applied>)> done) {
    return [callback = std::move(done)](Result<Outcome> outcome) {
        if (!outcome) {
            callback(std::unexpected(outcome.error()));
            return;
        }
        callback(api::Applied{
            .index = outcome->index,
            .result = outcome->result,
            .conflict_index = outcome->conflict_index
        });
    };
}

}  // namespace

ServerHost::ServerHost(Options options)
    : options_(std::move(options)),
      events_(options_.events_kept),
      region_paths_(io::random_seed()),
      leader_loop_({.name = "leader"}),
      chores_({.name = "chores"}) {
    const std::optional<io::TlsOptions>& tls = options_.tls;
    peer_policy_ = {// The batch queue's certificates name no roles.
                    .tls = tls && tls->live,
                    .verify_names = tls && tls->live && !tls->expected_name.empty(),
                    .region = options_.region
    };
}

ServerHost::~ServerHost() {
    stop();
}

Result<std::unique_ptr<ServerHost>> ServerHost::create(Options options) {
    std::unique_ptr<ServerHost> host(new ServerHost(std::move(options)));
    Options& o = host->options_;
    if (!o.data_dir.empty()) {
        NL_TRY_VOID(io::make_directories(o.data_dir + "/server"));
    }
    if (o.fixed_id) {
        host->self_ = *o.fixed_id;
    } else {
        NL_TRY(host->self_, server_identity(o.data_dir.empty() ? "" : o.data_dir + "/server/id"));
    }
    NL_TRY(
        host->keyring_,
        KeyringHost::open(
            {.directory = o.data_dir.empty() ? "" : o.data_dir + "/server/keystore",
             .rotation_threshold = o.root_key_rotation_threshold}
        )
    );
    NL_TRY(
        host->joins_,
        JoinAdmission::create(
            {.policy = host->peer_policy_,
             .key_file = o.data_dir.empty() ? "" : o.data_dir + "/server/serf.keyring",
             .key = o.gossip_key,
             .named = o.join,
             .discoveries = o.discoveries}
        )
    );
    NL_TRY(host->peers_, io::PeerClient::create(o.tls));

    io::GrpcHandlers handlers;
    ServerHost* raw = host.get();
    handlers.on_message = [raw](ServerId from, env::Channel channel, Bytes message) {
        if (raw->running_) {
            raw->replica_->message(from, channel, std::move(message));
        }
    };
    handlers.on_call = [raw](io::InboundCall call, std::shared_ptr<io::Responder> responder) {
        raw->on_call(std::move(call), std::move(responder));
    };
    handlers.on_session = [raw](std::shared_ptr<io::ServerSession> session) {
        return raw->on_session(std::move(session));
    };
    handlers.admit_messages = [raw](const std::vector<std::string>& names) {
        return check_role(raw->peer_policy_, PeerRole::Server, names);
    };
    handlers.batch_queue = o.batch_queue;
    handlers.current_term = [raw] {
        const std::lock_guard lock(raw->mutex_);
        return raw->role_.term;
    };
    NL_TRY(
        host->grpc_,
        io::GrpcServer::start(
            {.listen = o.listen, .tls = o.tls, .port_patience = kPortPatience}, std::move(handlers)
        )
    );
    const std::string bound = with_port(o.listen.front(), host->grpc_->ports().front());
    host->rpc_address_ = o.advertise.empty() ? bound : with_bound_port(o.advertise, bound);
    host->local_address_ = agent::local_address(bound);
    return host;
}

namespace {

/// Errors: Unavailable while this server does not hold the key; Corruption.
Result<model::VariableDecrypted> open_for_node(
    const policy::Keyring* keys, const state::VariableRow& row
) {
    model::VariableDecrypted out;
    out.namespace_ = row.meta.namespace_;
    out.path = row.meta.path;
    out.create_index = row.meta.create_index;
    out.create_time = row.meta.create_time;
    out.modify_index = row.meta.modify_index;
    out.modify_time = row.meta.modify_time;
    NL_TRY(
        out.items, policy::open_items(keys, row.key_id, out.namespace_, out.path, row.data.bytes)
    );
    return out;
}

}  // namespace

Result<void> ServerHost::start(std::string http_address, ApiPump& pump) {
    http_address_ = std::move(http_address);
    pump_ = &pump;
    joins_->start();
    leader_loop_.start();
    chores_.start();
    options_.leader.servers = {rpc_address_};
    options_.leader.open_variable =
        [this](const state::Snapshot& at, const state::VariableRow& row) {
            const std::shared_ptr<const policy::Keyring> keys = keyring_->keyring(at);
            return open_for_node(keys.get(), row);
        };
    options_.leader.may_see = [this](
                                  const state::Snapshot& at,
                                  const state::AllocView& alloc,
                                  const std::string& task,
                                  const policy::Object& object
                              ) {
        api::Context context;
        context.state = at;
        context.acl_cache = acl_cache_;
        {
            const std::lock_guard lock(mutex_);
            context.agent = view_;
        }
        const model::Job& job = alloc.job();
        const policy::Workload workload{
            .namespace_ = job.namespace_,
            // Dispatched and periodic runs are their parent's.
            .job_id = job.parent_id.empty() ? job.id : job.parent_id,
            .group = alloc.task_group(),
            .task = task
        };
        return api::task_may_see(context, workload, object);
    };
    options_.leader.sign_identity = [this](
                                        const state::Snapshot& at,
                                        const state::AllocView& alloc,
                                        const std::string& task,
                                        const model::WorkloadIdentity& identity
                                    ) { return sign_identity(at, alloc, task, identity); };
    schedulers_ = std::make_unique<SchedulerPool>(
        options_.leader.workers,
        SchedulerPool::Parts{
            .peers = *peers_,
            .leader_loop = leader_loop_,
            .handle = [this](server::LeaderEvent event) { duties_->handle(std::move(event)); }
        }
    );
    const raft::Member self = own_member();
    const std::string file = options_.data_dir.empty() ? "" : options_.data_dir + "/server/cluster";
    NL_TRY(std::optional<raft::Membership> stored, Founding::stored(file));
    if (!stored && options_.fixed_founding) {
        stored = options_.fixed_founding;
    }
    std::optional<raft::Membership> doubtful;
    if (stored && !options_.fixed_founding && stored->members.size() > 1 && !has_been_led()) {
        doubtful = std::exchange(stored, std::nullopt);
    }
    Founding::Options founding{
        .self = self,
        .expect = options_.bootstrap_expect,
        .join = options_.join,
        .file = file,
        .doubtful = std::move(doubtful),
        .cluster_id_candidate = io::random_uuid(),
        .region = options_.region,
        .request =
            [this](
                const std::string& address, const char* method, Bytes request, Duration timeout
            ) { return joins_->request(address, method, std::move(request), timeout); },
        .expect_key =
            [this](const std::string& address) {
                std::promise<Result<void>> known;
                joins_->expect_key(*peers_, address, [&](Result<void> result) {
                    known.set_value(std::move(result));
                });
                return known.get_future().get();
            },
        .on_other_region = [this](const FoundingHello& theirs
                           ) { met_other_region(theirs, [](const Result<void>&) {}); },
        .on_hello = [this](const FoundingHello& theirs) { met_member(theirs); }
    };
    founding_ = std::make_unique<Founding>(
        std::move(founding),
        *peers_,
        [this](raft::Membership membership, bool invited) { found(std::move(membership), invited); }
    );
    if (stored) {
        founding_->set_membership(*stored);
        found(std::move(*stored), false);
    } else {
        founding_->start();
    }
    leader_loop_.must_post([this] { look_after_members(); });
    return {};
}

void ServerHost::found(raft::Membership membership, bool invited) {
    ReplicaHost::Options options;
    options.replica.raft = options_.raft;
    options.replica.raft.self = self_;
    options.replica.raft.commit_notice_delay = kCommitNoticeDelay;
    options.replica.gather_max = kGatherMax;
    (invited ? options.contacts : options.replica.founding) = std::move(membership);
    options.replica.snapshot_log_bytes_min = options_.snapshot_log_bytes_min;
    options.replica.trailing_entries = options_.trailing_entries;
    options.data_dir = options_.data_dir.empty() ? "" : options_.data_dir + "/server/raft";
    options.tls = options_.tls;
    options.seed = io::random_seed();
    const auto begun = [&]() -> Result<void> {
        NL_TRY(options.replica.recovery, recovery_membership());
        NL_TRY(replica_, ReplicaHost::open(std::move(options)));
        applier_ = std::make_unique<ApplierHost>(*replica_, options_.on_fatal);
        proposals_ = std::make_unique<Proposals>(Proposals::Parts{
            .replica = *replica_,
            .applier = *applier_,
            .peers = *peers_,
            .retries = leader_loop_,
            .leader = [this] { return leader(); }
        });
        const auto propose = [this](const state::Command& command, LeaderDuties::Done done) {
            propose_internal(command, std::move(done));
        };
        duties_ = std::make_unique<LeaderDuties>(
            options_.leader,
            LeaderDuties::Parts{
                .loop = leader_loop_,
                .applier = *applier_,
                .schedulers = *schedulers_,
                .propose = propose,
                .on_begun =
                    [this](const state::Snapshot& state, Term term) { begin_term(state, term); }
            }
        );
        autopilot_ = std::make_unique<Autopilot>(Autopilot::Parts{
            .replica = *replica_,
            .applier = *applier_,
            .loop = leader_loop_,
            .self = self_,
            .region = options_.region,
            .own_member = [this] { return own_member(); },
            .leads = [this] { return leader().self; },
            .propose = propose
        });
        NL_TRY_VOID(applier_->load());
        notifications_ = make_notifications();
        autoscaler_ = std::make_unique<AutoscalerHost>(options_.autoscaler, *this);
        applier_->start([this](const std::shared_ptr<const ApplierHost::Batch>& batch) {
            on_batch(batch);
        });
        ReplicaHost::Callbacks callbacks;
        callbacks.committed = [this](std::vector<server::Committed> entries) {
            applier_->committed(std::move(entries));
        };
        callbacks.install = [this](env::SnapshotMeta meta) { applier_->install(std::move(meta)); };
        callbacks.take_snapshot = [this] { applier_->take_snapshot(); };
        callbacks.role = [this](raft::RoleChange role) { on_role(role); };
        callbacks.membership = [this](raft::Membership members) {
            member_log_.tell(members);
            if (options_.on_members) {
                std::vector<std::string> addresses;
                for (const raft::Member& member : members.members) {
                    addresses.push_back(member.id == self_ ? local_address_ : member.address);
                }
                options_.on_members(std::move(addresses));
            }
            founding_->set_membership(std::move(members));
        };
        callbacks.refused = [this](Ticket ticket, Error error) {
            applier_->settle(ticket, std::unexpected(std::move(error)));
        };
        callbacks.done = [this](Ticket ticket, Index index) {
            applier_->settle(
                ticket, Outcome{.index = index, .result = {}, .conflict_index = {}, .snapshot = {}}
            );
        };
        callbacks.fatal = [this](Error error) { options_.on_fatal(error); };
        // Messages may come as soon as the replica runs; until then they are dropped, which Raft
        // allows.
        NL_TRY_VOID(replica_->start(std::move(callbacks)));
        return {};
    }();
    if (!begun) {
        options_.on_fatal(begun.error());
        return;
    }
    schedulers_->attach(*applier_);
    regions_ = make_regions();
    region_jobs_ = make_region_jobs();
    running_ = true;
    regions_->start();
    region_jobs_->start();
    io::log_info("server", "cluster membership known; server {} takes part", self_);
}

void ServerHost::leave(Duration grace) {
    if (!running_ || !leader().self) {
        return;
    }
    const raft::Membership members = replica_->membership();
    if (members.voters() < 2) {
        return;
    }
    replica_->transfer(applier_->expect([](const Result<Outcome>&) {}), raft::kNobody);
    const Instant end = io::now() + grace;
    std::mutex mutex;
    std::condition_variable pause;
    std::unique_lock lock(mutex);
    while (leader().self && io::now() < end) {
        pause.wait_for(lock, std::chrono::milliseconds(10));
    }
}

void ServerHost::stop() {
    if (stopping_.exchange(true)) {
        return;
    }
    if (founding_) {
        founding_->stop();
    }
    if (proposals_) {
        proposals_->stop();
    }
    if (grpc_) {
        grpc_->stop(milliseconds(100));
    }
    if (joins_) {
        joins_->stop();
    }
    if (schedulers_) {
        schedulers_->stop();
    }
    chores_.stop();
    logins_.stop();
    if (keyring_) {
        keyring_->stop();
    }
    if (notifications_) {
        notifications_->stop();
    }
    if (autoscaler_) {
        autoscaler_->stop();
    }
    leader_loop_.stop();
    if (replica_) {
        replica_->stop();
    }
    if (applier_) {
        applier_->stop();
    }
    if (duties_) {
        duties_->nodes().clear();
    }
    peers_.reset();
}

void ServerHost::add_join(const std::vector<std::string>& servers) {
    joins_->guard().name(servers);
    for (const std::string& server : servers) {
        founding_->add_join(server);
    }
}

ServerInfo ServerHost::own_info() const {
    return {
        .region = options_.region,
        .datacenter = options_.datacenter,
        .http_address = http_address_,
        .version = kNomadVersion,
        .own_version = kVersion,
        .public_key = keyring_->public_key(),
        .schedulers = options_.leader.workers,
        .feature_level = state::kFeatureLevel,
        .serf_port = options_.serf_port
    };
}

void ServerHost::propose(
    const state::Command& command, std::function<void(Result<api::Applied>)> done
) {
    propose_request(encode(command), true, told_applied(std::move(done)));
}

void ServerHost::propose_or_refuse(
    const state::Command& command, std::function<void(Result<api::Applied>)> done
) {
    propose_request(encode(command), false, told_applied(std::move(done)));
}

std::function<void()> ServerHost::watch(
    std::vector<state::WatchKey> keys, Index seen, std::function<void()> woken
) {
    if (!running_) {
        return [] {};
    }
    const state::WatchId id = applier_->watch(std::move(keys), seen, std::move(woken));
    return [this, id] { applier_->unwatch(id); };
}

std::function<void()> ServerHost::forward(
    const std::string& address, const api::Request& request, ForwardHandlers handlers
) {
    if (stopping_) {
        // Somebody tries again what has just failed.
        handlers.on_done(fail(ErrorCode::Cancelled, "the server is stopping"));
        return [] {};
    }
    return forward_request(
        *peers_, address, request, std::move(handlers), server_name(region_of(address))
    );
}

std::string ServerHost::region_of(const std::string& address) const {
    const state::Snapshot state = snapshot();
    if (state) {
        for (const state::ServerRow& server : state.servers()) {
            if (server.rpc_address == address) {
                return server.region;
            }
        }
    }
    return options_.region;
}

void ServerHost::control(
    const std::string& address,
    const ForwardControl& control,
    std::function<void(Result<void>)> done
) {
    send_control(*peers_, address, control, std::move(done), server_name(region_of(address)));
}

void ServerHost::set_agent_view(std::shared_ptr<const api::AgentView> view) {
    const std::lock_guard lock(mutex_);
    if (schedulers_set_) {
        auto changed = std::make_shared<api::AgentView>(*view);
        changed->num_schedulers = schedulers_set_->count;
        changed->enabled_schedulers = schedulers_set_->kinds;
        view = std::move(changed);
    }
    view_ = std::move(view);
}

void ServerHost::set_metrics(std::shared_ptr<const api::Metrics> metrics) {
    const std::lock_guard lock(mutex_);
    metrics_ = std::move(metrics);
}

state::Snapshot ServerHost::snapshot() const {
    return running_ ? applier_->snapshot() : state::Snapshot();
}

server::LeaderStatus ServerHost::leader_status() const {
    return running_ ? duties_->status() : server::LeaderStatus();
}

std::optional<server::ReplicaStatus> ServerHost::replica_status() const {
    return running_ ? std::optional(replica_->status()) : std::nullopt;
}

ServerHost::RaftFigures ServerHost::raft_figures() const {
    RaftFigures out;
    if (running_) {
        out.replica_queue = replica_->queued();
        out.applier_queue = applier_->queued();
        out.requests = applier_->requests_remembered();
        out.commits = proposals_->commits();
    }
    out.became_leader = became_leader_;
    out.became_follower = became_follower_;
    out.became_candidate = became_candidate_;
    if (schedulers_) {
        out.scheduled_elsewhere = schedulers_->sent_to_others();
        out.scheduled_for_leader = schedulers_->done_for_leader();
    }
    return out;
}

std::size_t ServerHost::watches() const {
    return running_ ? applier_->watches() : 0;
}

}  // namespace nl::agent
