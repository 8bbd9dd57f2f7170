#include "agent/membership/membership_manager.h"

#include "io/clock.h"
#include "io/log.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <memory>
#include <mutex>
#include <thread>

namespace nl::agent {
namespace {

constexpr Duration kMembershipInterval = milliseconds(500);
/// A server without a leader for this long tries to rejoin.
constexpr Duration kRejoinDelay = seconds(3);
constexpr Duration kRejoinTimeout = seconds(2);
constexpr Duration kAnnounceTimeout = seconds(3);
constexpr Duration kLeaveRetry = milliseconds(50);
/// The timeout for notifying other regions that the last server is leaving.
constexpr Duration kLeaveNoticeTimeout = seconds(4);

/// Collects the outcomes of one round of join requests, which also show which servers are up. The
/// result is published only when it is complete. Thread-safe.
class ReachabilityProbe {
public:
    ReachabilityProbe(Contexts& contexts, std::size_t servers)
        : contexts_(contexts), waiting_(servers) {}

    void record(ServerId server, const Result<Bytes>& response) {
        const auto failed_with = [&](ErrorCode code) {
            return !response && response.error().code == code;
        };
        if (failed_with(ErrorCode::PermissionDenied)) {
            io::log_warn("server", "cannot rejoin the cluster: {}", response.error().message);
        }
        const std::scoped_lock lock(mutex_);
        if (failed_with(ErrorCode::Unavailable) || failed_with(ErrorCode::Timeout)) {
            unreachable_.push_back(server);
        }
        if (--waiting_ == 0) {
            contexts_.set_unreachable(unreachable_);
        }
    }

private:
    Contexts& contexts_;
    std::mutex mutex_;
    std::size_t waiting_;
    std::vector<ServerId> unreachable_;
};

}  // namespace

void MembershipManager::open() {
    autopilot_ = std::make_unique<Autopilot>(Autopilot::Parts{
        .replica = parts_.consensus.replica(),
        .applier = parts_.consensus.applier(),
        .loop = parts_.loop,
        .self = parts_.own.id(),
        .region = parts_.options.region,
        .local_member = [this] { return parts_.own.member(); },
        .leads = [this] { return parts_.consensus.leader().self; },
        .is_managed = [this] { return parts_.contexts.make().agent->authority != nullptr; },
        .propose = std::bind_front(&Consensus::propose_internal, &parts_.consensus)
    });
}

void MembershipManager::start() {
    parts_.loop.must_post([this] { maintain_membership(); });
}

void MembershipManager::maintain_membership() {
    parts_.loop.run_at(io::now() + kMembershipInterval, [this] { maintain_membership(); });
    if (!parts_.consensus.is_running() || leaves_) {
        return;
    }
    parts_.consensus.maybe_end_recovery();
    if (parts_.consensus.role().leader != raft::kNobody) {
        parts_.contexts.set_unreachable({});
    }
    if (!parts_.consensus.leader().self) {
        autopilot_->forget_health();
        maybe_rejoin();
        announce_self();
        return;
    }
    parts_.keyring_manager.run_maintenance();
    const server::ReplicaStatus status = parts_.consensus.replica().status();
    parts_.scheduling.update_remote_schedulers(status);
    autopilot_->run_maintenance(status);
}

void MembershipManager::send_join_request(
    const std::string& address, const raft::Member& self, Duration timeout
) {
    parts_.peers.call_unary(
        parts_.admission.request(address, Founding::kJoinMethod, encode(self), timeout),
        [](const Result<Bytes>&) {}
    );
}

// Notifies the leader if this follower's entry is outdated, for example by a new address or
// keystore.
void MembershipManager::announce_self() {
    const raft::Membership members = parts_.consensus.replica().membership();
    const raft::Member* self = members.find(parts_.own.id());
    const std::string leads = parts_.consensus.leader().address;
    if (self == nullptr || leads.empty()) {
        return;
    }
    raft::Member fresh = parts_.own.member();
    fresh.voter = self->voter;
    if (!(fresh == *self)) {
        send_join_request(leads, fresh, kAnnounceTimeout);
    }
}

void MembershipManager::maybe_rejoin() {
    const Instant now = io::now();
    if (parts_.consensus.role().leader != raft::kNobody) {
        leaderless_since_ = now;
        return;
    }
    if (leaderless_since_ == Instant{}) {
        leaderless_since_ = now;
    }
    if (now - leaderless_since_ < kRejoinDelay) {
        return;
    }
    leaderless_since_ = now;
    parts_.joining.find_moved_members();
    std::vector<raft::Member> others = parts_.consensus.replica().membership().members;
    std::erase_if(others, [&](const raft::Member& one) { return one.id == parts_.own.id(); });
    const auto probe = std::make_shared<ReachabilityProbe>(parts_.contexts, others.size());
    const Bytes self = encode(parts_.own.member());
    for (const raft::Member& member : others) {
        parts_.peers.call_unary(
            parts_.admission.request(member.address, Founding::kJoinMethod, self, kRejoinTimeout),
            [probe, id = member.id](const Result<Bytes>& response) { probe->record(id, response); }
        );
    }
}

Result<void> MembershipManager::leave_cluster(Duration grace) {
    if (!parts_.consensus.is_running()) {
        return {};
    }
    if (parts_.consensus.replica().membership().members.size() < 2) {
        // This is the last server, so it must notify the other regions.
        const auto told = std::make_shared<std::promise<void>>();
        parts_.regions.exchange().announce_leave([told] { told->set_value(); });
        told->get_future().wait_for(std::chrono::nanoseconds(std::min(grace, kLeaveNoticeTimeout).ns
        ));
        return {};
    }
    leaves_ = true;
    const Instant end = io::now() + grace;
    parts_.consensus.hand_over(grace);
    Error last{ErrorCode::Timeout, "the cluster has no leader"};
    while (io::now() < end) {
        const LeaderAddress to = parts_.consensus.leader();
        if (!to.self && !to.address.empty()) {
            const auto response = parts_.peers.call_and_wait(parts_.admission.request(
                to.address, Founding::kLeaveMethod, encode(parts_.own.member()), end - io::now()
            ));
            if (response) {
                return {};
            }
            last = response.error();
        }
        std::this_thread::sleep_for(std::chrono::nanoseconds(kLeaveRetry.ns));
    }
    return std::unexpected(last);
}

api::ServerAnswered MembershipManager::change_keys(const api::GossipKeyring& call) {
    api::ServerAnswered response = parts_.admission.change_keys(call);
    if (response.result && call.op != api::GossipKeyring::Op::List) {
        broadcast_key_change(call);
    }
    return response;
}

void MembershipManager::broadcast_key_change(const api::GossipKeyring& call) {
    if (!parts_.consensus.is_running()) {
        return;
    }
    const KeyChange change{static_cast<std::uint64_t>(call.op), call.key};
    for (const raft::Member& member : parts_.consensus.replica().membership().members) {
        if (member.id == parts_.own.id()) {
            continue;
        }
        parts_.peers.call_unary(
            parts_.admission.request(
                member.address, Founding::kKeyMethod, encode(change), kAnnounceTimeout
            ),
            [name = member.name](const Result<Bytes>& response) {
                if (!response) {
                    io::log_warn(
                        "server",
                        "failed to update the gossip keyring on {}: {}; repeat the command on that "
                        "server",
                        name,
                        response.error().message
                    );
                }
            }
        );
    }
}

}  // namespace nl::agent
