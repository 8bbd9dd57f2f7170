// What a request of the API finds when it arrives: the newest state with its keys, the other
// servers as this one sees them, and who leads. Any thread.
#include "agent/consensus/leadership.h"
#include "agent/server/server_host.h"
#include "io/clock.h"
#include "io/entropy.h"

#include <algorithm>
#include <cstring>

namespace nl::agent {
namespace {

constexpr Duration kAliveWithin = seconds(3);

}  // namespace

api::Context ServerHost::context() {
    api::Context out;
    out.now = io::now();
    out.wall = io::wall_now();
    const Bytes chance = io::random_bytes(sizeof(out.entropy) + out.secret_entropy.size());
    std::memcpy(out.entropy.data(), chance.data(), sizeof(out.entropy));
    std::memcpy(
        out.secret_entropy.data(), chance.data() + sizeof(out.entropy), out.secret_entropy.size()
    );
    Leadership known{.can_answer = running_};
    {
        const std::lock_guard lock(mutex_);
        out.agent = view_;
        out.metrics = metrics_;
        known.role = role_;
        known.has_begun = ready_to_lead_;
    }
    api::ClusterView& cluster = out.cluster;
    cluster.self = self_;
    cluster.leader = known.leader();
    cluster.term = known.role.term;
    cluster.draining = draining_;
    if (!known.can_answer) {
        return out;
    }
    cluster.stable_since = autopilot_->stable_since();
    out.state = applier_->snapshot();
    out.keyring = keyring_->keyring(out.state);
    out.acl_cache = acl_cache_;
    out.answers = answers_;
    const std::shared_ptr<const server::ReplicaStatus> status = replica_->shared_status();
    cluster.commit_index = status->raft.commit;
    cluster.applied_index = status->raft.applied;
    cluster.last_log_index = status->raft.last;
    cluster.first_log_index = status->raft.first;
    if (cluster.leader != self_ && status->raft.leader_contact) {
        cluster.last_contact = out.now - *status->raft.leader_contact;
    }
    const std::shared_ptr<const SeenPeers> seen = see_peers(status);
    cluster.peers = seen->peers;
    for (std::size_t i = 0; i < cluster.peers.size(); ++i) {
        if (seen->heard[i] != Instant::max()) {
            cluster.peers[i].last_contact = out.now - seen->heard[i];
            cluster.peers[i].alive = cluster.peers[i].last_contact < kAliveWithin;
        }
    }
    return out;
}

// Most requests come between two looks at the replica, and reading the members' descriptions costs
// more than the rest of a context.
std::shared_ptr<const ServerHost::SeenPeers> ServerHost::see_peers(
    const std::shared_ptr<const server::ReplicaStatus>& status
) {
    {
        const std::lock_guard lock(mutex_);
        if (peers_of_ == status) {
            return seen_peers_;
        }
    }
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
        }
        const auto found = std::ranges::find(status->raft.peers, member.id, &raft::PeerStatus::id);
        const bool is_heard = member.id != self_ && found != status->raft.peers.end();
        seen->heard.push_back(is_heard ? found->last_contact : Instant::max());
        seen->peers.push_back(std::move(peer));
    }
    const std::lock_guard lock(mutex_);
    peers_of_ = status;
    seen_peers_ = seen;
    return seen;
}

LeaderAddress ServerHost::leader() const {
    Leadership known{.can_answer = running_};
    {
        const std::lock_guard lock(mutex_);
        known.role = role_;
        known.has_begun = ready_to_lead_;
    }
    const ServerId leader = known.leader();
    LeaderAddress out;
    out.self = known.is_own();
    if (out.self || leader == raft::kNobody) {
        return out;
    }
    const raft::Membership members = replica_->membership();
    if (const raft::Member* member = members.find(leader); member != nullptr && leader != self_) {
        out.address = member->address;
    }
    return out;
}

}  // namespace nl::agent
