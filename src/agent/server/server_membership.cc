// How this server minds its place in the cluster: the round of care that a leader does for all
// members, what a server does that nobody leads (it may have been removed while it was away, so it
// asks to be let in), and how it takes its leave.
#include "agent/server/server_host.h"
#include "io/clock.h"
#include "io/log.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <memory>
#include <thread>

namespace nl::agent {
namespace {

constexpr Duration kCareInterval = milliseconds(500);
/// A server that hears of no leader for this long asks the others to be let in.
constexpr Duration kAskAfter = seconds(3);
constexpr Duration kAskTimeout = seconds(2);
constexpr Duration kAnnounceTimeout = seconds(3);
constexpr Duration kLeaveRetry = milliseconds(50);
/// Until other regions have heard that this one has no server any more.
constexpr Duration kFarewellMax = seconds(4);
/// A server that was silent for longer gets nothing to schedule.
constexpr Duration kSchedulerSilenceMax = seconds(1);
/// Evaluations one other server is given at once, whatever it says of itself.
constexpr std::uint64_t kSchedulersOfOneMax = 64;

}  // namespace

raft::Member ServerHost::own_member() const {
    raft::Member self{
        .id = self_,
        .voter = true,
        .name = options_.name + "." + options_.region,
        .address = rpc_address_,
        .info = {}
    };
    self.info = encode(own_info());
    return self;
}

void ServerHost::look_after_members() {
    leader_loop_.run_at(io::now() + kCareInterval, [this] { look_after_members(); });
    if (!running_ || leaves_) {
        return;
    }
    maybe_end_recovery();
    if (!leader().self) {
        autopilot_->forget_health();
        maybe_ask_to_be_let_in();
        announce_self();
        return;
    }
    look_after_keyring();
    const server::ReplicaStatus status = replica_->status();
    look_for_schedulers(status);
    autopilot_->look_after(status);
}

void ServerHost::look_for_schedulers(const server::ReplicaStatus& status) {
    std::vector<SchedulerPool::Other> found;
    for (const raft::PeerStatus& peer : status.raft.peers) {
        const raft::Member* member = status.raft.membership.find(peer.id);
        if (member == nullptr || io::now() - peer.last_contact > kSchedulerSilenceMax) {
            continue;
        }
        const auto info = decode<ServerInfo>(member->info);
        if (info && info->schedulers > 0) {
            found.push_back(
                {.id = peer.id,
                 .address = member->address,
                 .count = std::min(info->schedulers, kSchedulersOfOneMax)}
            );
        }
    }
    schedulers_->set_others(std::move(found));
}

// A follower whose entry is out of date (another address, a new keystore) says so to the leader.
void ServerHost::announce_self() {
    const raft::Membership members = replica_->membership();
    const raft::Member* self = members.find(self_);
    const std::string leads = leader().address;
    if (self == nullptr || leads.empty()) {
        return;
    }
    raft::Member fresh = own_member();
    fresh.voter = self->voter;
    if (!(fresh == *self)) {
        peers_->call_unary(
            joins_->request(leads, Founding::kJoinMethod, encode(fresh), kAnnounceTimeout),
            [](const Result<Bytes>&) {}
        );
    }
}

void ServerHost::maybe_ask_to_be_let_in() {
    const Instant now = io::now();
    {
        const std::lock_guard lock(mutex_);
        if (role_.leader != raft::kNobody) {
            leaderless_since_ = now;
            return;
        }
    }
    if (leaderless_since_ == Instant{}) {
        leaderless_since_ = now;
    }
    if (now - leaderless_since_ < kAskAfter) {
        return;
    }
    leaderless_since_ = now;
    look_for_moved_members();
    for (const raft::Member& member : replica_->membership().members) {
        if (member.id != self_) {
            peers_->call_unary(
                joins_->request(
                    member.address, Founding::kJoinMethod, encode(own_member()), kAskTimeout
                ),
                [](const Result<Bytes>&) {}
            );
        }
    }
}

Result<void> ServerHost::leave_cluster(Duration grace) {
    if (!running_) {
        return {};
    }
    if (replica_->membership().members.size() < 2) {
        // Nobody else can tell the other regions.
        const auto told = std::make_shared<std::promise<void>>();
        regions_->take_leave([told] { told->set_value(); });
        told->get_future().wait_for(std::chrono::nanoseconds(std::min(grace, kFarewellMax).ns));
        return {};
    }
    leaves_ = true;
    const Instant end = io::now() + grace;
    leave(grace);
    Error last{ErrorCode::Timeout, "nobody leads the cluster"};
    while (io::now() < end) {
        const LeaderAddress to = leader();
        if (!to.self && !to.address.empty()) {
            const auto answer = peers_->call_and_wait(joins_->request(
                to.address, Founding::kLeaveMethod, encode(own_member()), end - io::now()
            ));
            if (answer) {
                return {};
            }
            last = answer.error();
        }
        std::this_thread::sleep_for(std::chrono::nanoseconds(kLeaveRetry.ns));
    }
    return std::unexpected(last);
}

void ServerHost::tell_key_change(const api::GossipKeyring& call) {
    if (!running_) {
        return;
    }
    const KeyChange change{static_cast<std::uint64_t>(call.op), call.key};
    for (const raft::Member& member : replica_->membership().members) {
        if (member.id == self_) {
            continue;
        }
        peers_->call_unary(
            joins_->request(member.address, Founding::kKeyMethod, encode(change), kAnnounceTimeout),
            [name = member.name](const Result<Bytes>& answer) {
                if (!answer) {
                    io::log_warn(
                        "server",
                        "{} did not change its keys for joining: {}; repeat it there",
                        name,
                        answer.error().message
                    );
                }
            }
        );
    }
}

}  // namespace nl::agent
