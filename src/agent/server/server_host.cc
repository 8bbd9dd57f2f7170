#include "agent/server/server_host.h"

#include "agent/identity.h"
#include "io/files.h"
#include "io/log.h"

#include <utility>

namespace nl::agent {
namespace {

/// Expects the one name that all servers' certificates have, whichever role a caller asks for.
class PeersWithoutRoles final : public io::PeerClient {
public:
    explicit PeersWithoutRoles(std::unique_ptr<io::PeerClient> peers) : peers_(std::move(peers)) {}

    std::shared_ptr<io::ClientCall> call(Request request, Handlers handlers) override {
        request.expected_name.clear();
        return peers_->call(std::move(request), std::move(handlers));
    }

private:
    std::unique_ptr<io::PeerClient> peers_;
};

}  // namespace

ServerHost::ServerHost(
    ServerOptions options,
    ServerId id,
    std::unique_ptr<KeyringHost> keyring,
    std::unique_ptr<JoinAdmission> admission,
    std::unique_ptr<io::PeerClient> peers
)
    : options_(std::move(options)),
      keyring_(std::move(keyring)),
      admission_(std::move(admission)),
      peers_(std::move(peers)),
      own_(options_, id, keyring_->public_key()),
      events_(options_.events_kept),
      consensus_({options_, id, *peers_, leader_loop_}),
      contexts_({id, consensus_, *keyring_, [this] { return members_.autopilot().stable_since(); }}
      ),
      scheduling_(contexts_),
      keyring_care_(
          {id,
           leader_loop_,
           consensus_,
           *keyring_,
           [this] { return leading_.duties().are_active(); }}
      ),
      regions_(
          {options_,
           leader_loop_,
           *peers_,
           *admission_,
           consensus_,
           contexts_,
           std::bind_front(&JoinManager::addresses, &joining_),
           std::bind_front(&JoinManager::greet, &joining_)}
      ),
      joining_({options_, own_, leader_loop_, *peers_, *admission_, consensus_, contexts_, regions_}
      ),
      members_(
          {options_,
           own_,
           leader_loop_,
           *peers_,
           *admission_,
           consensus_,
           scheduling_,
           keyring_care_,
           regions_,
           joining_,
           contexts_}
      ),
      leading_(
          {options_,
           own_,
           leader_loop_,
           *keyring_,
           consensus_,
           contexts_,
           scheduling_,
           keyring_care_,
           regions_,
           members_}
      ),
      snapshots_({options_, chores_, *keyring_, consensus_, keyring_care_}),
      images_({options_, *peers_, chores_, consensus_, contexts_}),
      calls_(
          {options_,
           leader_loop_,
           chores_,
           consensus_,
           contexts_,
           scheduling_,
           keyring_care_,
           regions_,
           joining_,
           members_,
           leading_,
           snapshots_,
           images_}
      ),
      backend_({*peers_, events_, consensus_, contexts_, regions_, leading_, calls_}),
      listener_(
          {options_,
           *admission_,
           consensus_,
           scheduling_,
           regions_,
           joining_,
           members_,
           leading_,
           images_}
      ) {}

ServerHost::~ServerHost() {
    stop();
}

Result<std::unique_ptr<ServerHost>> ServerHost::create(ServerOptions options) {
    if (!options.data_dir.empty()) {
        NL_TRY_VOID(io::make_directories(options.data_dir + "/server"));
    }
    NL_TRY(
        const ServerId id,
        options.fixed_id ? *options.fixed_id : server_identity(options.path("id"))
    );
    NL_TRY(
        auto keyring,
        KeyringHost::open(
            {.directory = options.path("keystore"),
             .rotation_threshold = options.root_key_rotation_threshold}
        )
    );
    NL_TRY(
        auto admission,
        JoinAdmission::create(
            {.policy = options.peer_policy(),
             .key_file = options.path("serf.keyring"),
             .key = options.gossip_key,
             .named = options.join,
             .discoveries = options.discoveries}
        )
    );
    NL_TRY(auto peers, io::PeerClient::create(options.tls));
    if (!options.certificates_name_roles) {
        peers = std::make_unique<PeersWithoutRoles>(std::move(peers));
    }
    std::unique_ptr<ServerHost> host(new ServerHost(
        std::move(options), id, std::move(keyring), std::move(admission), std::move(peers)
    ));
    NL_TRY(const int port, host->listener_.listen());
    host->own_.set_rpc_port(port);
    return host;
}

Result<void> ServerHost::start(std::string http_address, ApiPump& pump) {
    own_.set_http_address(std::move(http_address));
    listener_.attach(pump);
    admission_->start();
    leader_loop_.start();
    chores_.start();
    snapshots_.start();
    images_.start();
    const auto handle = [this](server::LeaderEvent event) {
        leading_.duties().handle(std::move(event));
    };
    scheduling_.start(options_.leader.workers, {*peers_, leader_loop_, handle});
    const auto on_founded = [this, &pump](raft::Membership membership, bool invited) {
        if (const auto begun = take_part(std::move(membership), invited, pump); !begun) {
            options_.on_fatal(begun.error());
        }
    };
    NL_TRY_VOID(joining_.start(on_founded));
    members_.start();
    return {};
}

Result<void> ServerHost::take_part(raft::Membership membership, bool invited, ApiPump& pump) {
    NL_TRY_VOID(consensus_.open(std::move(membership), invited));
    members_.open();
    leading_.open(backend_);
    Consensus::Listeners listeners;
    listeners.on_role = [this](const raft::RoleChange& role) { leading_.change_role(role); };
    listeners.on_membership = [this](raft::Membership now) { on_membership(std::move(now)); };
    listeners.on_batch = [this](const std::shared_ptr<const ApplierHost::Batch>& batch) {
        events_.publish(*batch);
        leading_.applied(batch);
    };
    NL_TRY_VOID(consensus_.start(std::move(listeners)));
    scheduling_.pool()->attach(consensus_.applier());
    regions_.open(pump);
    consensus_.set_running();
    regions_.start();
    operations_ = std::make_unique<OperationHost>(pump);
    io::log_info("server", "cluster membership is known; server {} has started Raft", own_.id());
    return {};
}

void ServerHost::on_membership(raft::Membership membership) {
    own_.recall_upgrade_time(membership);
    if (options_.on_members) {
        std::vector<std::string> addresses;
        for (const raft::Member& member : membership.members) {
            addresses.push_back(member.id == own_.id() ? own_.local_address() : member.address);
        }
        options_.on_members(std::move(addresses));
    }
    // A single server may advertise loopback, and a node that asks has reached it already.
    std::vector<std::string> advertised;
    if (membership.members.size() > 1) {
        for (const raft::Member& member : membership.members) {
            advertised.push_back(member.address);
        }
    }
    leading_.duties().nodes().set_servers(std::move(advertised));
    joining_.set_membership(std::move(membership));
}

void ServerHost::stop() {
    if (stopped_.exchange(true)) {
        return;
    }
    // Nothing new comes. After the founding's end no part is opened any more.
    backend_.stop();
    joining_.stop();
    operations_.reset();
    consensus_.stop_retries();
    listener_.stop();
    admission_->stop();
    // Whoever hands work to the leader's loop or proposes.
    scheduling_.stop();
    snapshots_.stop();
    chores_.stop();
    images_.stop();
    calls_.stop();
    keyring_->stop();
    leading_.stop();
    leader_loop_.stop();
    // What still waits hears that it has failed.
    consensus_.stop();
    leading_.drop_sessions();
    peers_.reset();
}

}  // namespace nl::agent
