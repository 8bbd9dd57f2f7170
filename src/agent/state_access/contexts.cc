#include "agent/state_access/contexts.h"

#include "agent/peers/server_info.h"
#include "io/clock.h"
#include "io/entropy.h"

#include <algorithm>
#include <cstring>

namespace nl::agent {
namespace {

constexpr Duration kAliveWithin = seconds(3);

}  // namespace

/// The servers as the API shows them.
struct Contexts::SeenPeers {
    std::shared_ptr<const server::ReplicaStatus> made_of;
    std::vector<api::Peer> peers;
    /// When each was heard, in their order; Instant::max() for this server itself.
    std::vector<Instant> heard;
};

api::Context Contexts::make() {
    api::Context out;
    out.now = io::now();
    out.wall = io::wall_now();
    const Bytes chance = io::random_bytes(sizeof(out.entropy) + out.secret_entropy.size());
    std::memcpy(out.entropy.data(), chance.data(), sizeof(out.entropy));
    std::memcpy(
        out.secret_entropy.data(), chance.data() + sizeof(out.entropy), out.secret_entropy.size()
    );
    const Leadership known = parts_.consensus.leadership();
    std::shared_ptr<const SeenPeers> seen;
    {
        const std::lock_guard lock(mutex_);
        out.agent = view_;
        out.metrics = metrics_;
        out.cluster.reported = reported_;
        seen = seen_;
    }
    api::ClusterView& cluster = out.cluster;
    cluster.self = parts_.self;
    cluster.leader = known.leader();
    cluster.term = known.role.term;
    cluster.draining = draining_;
    if (!known.can_serve) {
        return out;
    }
    cluster.stable_since = parts_.stable_since();
    out.state = parts_.consensus.applier().snapshot();
    out.keyring = parts_.keyring.keyring(out.state);
    out.acl_cache = acl_cache_;
    out.answers = answers_;
    const std::shared_ptr<const server::ReplicaStatus> status =
        parts_.consensus.replica().shared_status();
    cluster.commit_index = status->raft.commit;
    cluster.applied_index = status->raft.applied;
    cluster.last_log_index = status->raft.last;
    cluster.first_log_index = status->raft.first;
    cluster.is_disk_full = status->raft.disk_full;
    if (cluster.leader != parts_.self && status->raft.leader_contact) {
        cluster.last_contact = out.now - *status->raft.leader_contact;
    }
    // Most requests come between two looks at the replica, and reading the members' descriptions
    // costs more than the rest of a context.
    if (!seen || seen->made_of != status) {
        seen = see_peers(status);
    }
    cluster.peers = seen->peers;
    for (std::size_t i = 0; i < cluster.peers.size(); ++i) {
        if (seen->heard[i] != Instant::max()) {
            cluster.peers[i].last_contact = out.now - seen->heard[i];
            cluster.peers[i].alive = cluster.peers[i].last_contact < kAliveWithin;
        }
    }
    if (known.role.leader == raft::kNobody) {
        const std::lock_guard lock(mutex_);
        for (api::Peer& peer : cluster.peers) {
            peer.alive = std::ranges::count(unreachable_, peer.id) == 0;
        }
    }
    return out;
}

std::shared_ptr<const Contexts::SeenPeers> Contexts::see_peers(
    std::shared_ptr<const server::ReplicaStatus> status
) {
    auto seen = std::make_shared<SeenPeers>();
    for (const raft::Member& member : status->raft.membership.members) {
        api::Peer peer{
            .id = member.id, .name = member.name, .address = member.address, .voter = member.voter
        };
        if (const auto info = decode<ServerInfo>(member.info)) {
            peer.region = info->region;
            peer.datacenter = info->datacenter;
            peer.http_address = info->http_address;
            peer.serf_port = static_cast<std::int64_t>(info->serf_port);
            peer.version = info->version;
            peer.own_version = info->own_version;
            peer.revision = info->revision;
            peer.feature_level = info->feature_level;
            peer.upgrade_time = WallTime{info->upgrade_time};
        }
        const auto found = std::ranges::find(status->raft.peers, member.id, &raft::PeerStatus::id);
        const bool is_heard = member.id != parts_.self && found != status->raft.peers.end();
        if (is_heard) {
            peer.stores_entries = found->stores_entries;
            peer.last_index = found->match;
        } else if (member.id == parts_.self) {
            peer.stores_entries = !status->raft.disk_full;
            peer.last_index = status->raft.stable;
        }
        seen->heard.push_back(is_heard ? found->last_contact : Instant::max());
        seen->peers.push_back(std::move(peer));
    }
    seen->made_of = std::move(status);
    const std::lock_guard lock(mutex_);
    seen_ = seen;
    return seen;
}

api::Context Contexts::for_access(const state::Snapshot& state) const {
    api::Context out;
    out.state = state;
    out.acl_cache = acl_cache_;
    out.agent = agent_view();
    return out;
}

std::shared_ptr<const api::AgentView> Contexts::agent_view() const {
    const std::lock_guard lock(mutex_);
    return view_;
}

void Contexts::set_agent_view(std::shared_ptr<const api::AgentView> view) {
    const std::lock_guard lock(mutex_);
    show(std::move(view));
}

void Contexts::set_schedulers(const api::SetSchedulers& wanted) {
    const std::lock_guard lock(mutex_);
    schedulers_set_ = wanted;
    show(view_);
}

void Contexts::show(std::shared_ptr<const api::AgentView> view) {
    if (schedulers_set_) {
        auto changed = std::make_shared<api::AgentView>(*view);
        changed->num_schedulers = schedulers_set_->count;
        changed->enabled_schedulers = schedulers_set_->kinds;
        view = std::move(changed);
    }
    view_ = std::move(view);
}

void Contexts::set_metrics(std::shared_ptr<const api::Metrics> metrics) {
    const std::lock_guard lock(mutex_);
    metrics_ = std::move(metrics);
}

void Contexts::report(const std::string& source, std::vector<server::Condition> conditions) {
    const std::lock_guard lock(mutex_);
    reports_[source] = std::move(conditions);
    auto all = std::make_shared<std::vector<server::Condition>>();
    for (const auto& [name, part] : reports_) {
        all->insert(all->end(), part.begin(), part.end());
    }
    reported_ = std::move(all);
}

void Contexts::set_unreachable(std::vector<ServerId> servers) {
    const std::lock_guard lock(mutex_);
    unreachable_ = std::move(servers);
}

}  // namespace nl::agent
