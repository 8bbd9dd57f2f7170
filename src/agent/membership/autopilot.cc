#include "agent/membership/autopilot.h"

#include "agent/config/addresses/addresses.h"
#include "agent/consensus/cluster_log.h"
#include "agent/keyring/keyring_host.h"
#include "agent/peers/server_info.h"
#include "api/cluster/removed_machines.h"
#include "io/clock.h"
#include "io/log.h"
#include "server/level_schedule.h"
#include "state/commands/settings.h"
#include "state/features.h"

#include <algorithm>
#include <utility>

namespace nl::agent {
namespace {

/// Shorter silences say nothing, whatever the configuration asks for.
constexpr Duration kSilenceMin = milliseconds(500);
/// A server that has not answered for this long is worth a line in the log.
constexpr Duration kSilentAfter = seconds(5);
/// A server that has not answered for this long is dead to clean-up: longer than a restart takes.
constexpr Duration kDeadAfter = seconds(30);
/// A request to be let in that a server sent before it took its leave is old after this long.
constexpr Duration kLastWord = seconds(2);

/// With two voters left, the return of the third could not make up for another failure.
constexpr std::size_t kManagedVotersMin = 3;

/// What a member understands of the log, by what it says of itself.
std::uint64_t level_of(const raft::Member& member) {
    const auto info = decode<ServerInfo>(member.info);
    return info ? std::max<std::uint64_t>(info->feature_level, 1) : 1;
}

}  // namespace

void Autopilot::run_maintenance(const server::ReplicaStatus& status) {
    raise_feature_level(status.raft.membership);
    if (const auto change = next_change(status)) {
        parts_.replica.change_membership(
            parts_.applier.expect([](const Result<Outcome>&) {}), *change
        );
    }
    note_stable(true);
}

void Autopilot::forget_health() {
    healthy_since_.clear();
    silent_.clear();
    note_stable(false);
}

std::shared_ptr<const std::map<ServerId, WallTime>> Autopilot::stable_since() const {
    const std::lock_guard lock(mutex_);
    return stable_since_;
}

void Autopilot::evict_server(
    ServerId member, Duration span, std::function<void(Result<Outcome>)> done
) {
    {
        const std::lock_guard lock(mutex_);
        evicted_until_[member] = io::now() + span;
    }
    parts_.replica.change_membership(
        parts_.applier.expect(std::move(done)), raft::Remove{member}, true
    );
}

void Autopilot::readmit_all() {
    const std::lock_guard lock(mutex_);
    evicted_until_.clear();
}

// A voter may have to lead, and a leader has to read the variables.
bool Autopilot::has_root_keys(const raft::Member& member) const {
    const auto told = decode<ServerInfo>(member.info);
    return !told || told->public_key.empty() ||
           KeyringHost::covers(parts_.applier.snapshot(), told->public_key);
}

bool Autopilot::raise_feature_level(const raft::Membership& members) {
    const auto own = decode<ServerInfo>(parts_.local_member().info).value_or(ServerInfo{});
    server::LevelSchedule schedule;
    for (const raft::Member& member : members.members) {
        // A member that a flag or peers.json has named may never start, and must not block writes.
        if (member.id != parts_.self && member.info.empty()) {
            schedule.add(state::kFloorLevel, {});
            continue;
        }
        const ServerInfo info =
            member.id == parts_.self ? own : decode<ServerInfo>(member.info).value_or(ServerInfo{});
        schedule.add(info.feature_level, WallTime{info.upgrade_time});
    }
    const state::Snapshot snapshot = parts_.applier.snapshot();
    // The first release recorded no level, but it did store the scheduler's configuration.
    const bool is_new = snapshot.cluster_meta().feature_level == 0 &&
                        snapshot.scheduler_config().modify_index == Index{};
    // Without an API, no operator could ask for the level that a feature needs.
    const bool is_due = is_new || own.http_address.empty() || io::wall_now() >= schedule.due();
    const std::uint64_t level = schedule.next_level(state::feature_level(snapshot), is_due);
    const bool raises = level > state::feature_level(snapshot);
    // A restored backup may come from another region.
    const bool names_region =
        level >= state::kFloorLevel && snapshot.cluster_meta().region != parts_.region;
    if (level_pending_ || !(raises || names_region)) {
        return raises;
    }
    level_pending_ = true;
    state::commands::ClusterMetaSet command;
    command.feature_level = level;
    command.region = parts_.region;
    parts_.propose(
        state::make_command(command, io::wall_now()),
        [this, level, raises](const Result<Outcome>& outcome) {
            if (outcome && raises) {
                io::log_info(
                    "server", "enabled feature level {}, which all servers support", level
                );
            }
            parts_.loop.must_post([this] { level_pending_ = false; });
        }
    );
    return raises;
}

void Autopilot::note_stable(bool leads) {
    const std::lock_guard lock(mutex_);
    if (!leads) {
        stable_since_ = nullptr;
        return;
    }
    constexpr std::int64_t kSecond = 1'000'000'000;
    const WallTime wall{io::wall_now().unix_ns / kSecond * kSecond};
    std::map<ServerId, WallTime> since;
    const auto keep = [&](ServerId id) {
        const bool known = stable_since_ != nullptr && stable_since_->contains(id);
        since.emplace(id, known ? stable_since_->at(id) : wall);
    };
    keep(parts_.self);
    for (const auto& [id, when] : healthy_since_) {
        keep(id);
    }
    if (stable_since_ == nullptr || *stable_since_ != since) {
        stable_since_ = std::make_shared<const std::map<ServerId, WallTime>>(std::move(since));
    }
}

void Autopilot::log_silence(const raft::Membership& members, ServerId id, Duration silent) {
    if (silent < kSilentAfter) {
        if (silent_.erase(id) > 0) {
            io::log_info("server", "{} is responding again", format_server(members, id));
        }
    } else if (silent_.insert(id).second) {
        io::log_warn(
            "server",
            "{} has not responded for {}",
            format_server(members, id),
            to_string(kSilentAfter)
        );
    }
}

// One at a time: the next round sees what became of it.
std::optional<raft::Change> Autopilot::next_change(const server::ReplicaStatus& status) {
    const Instant now = io::now();
    const model::AutopilotConfiguration config = parts_.applier.snapshot().autopilot_config();
    const Duration silence_max = std::max(config.last_contact_threshold, kSilenceMin);
    const auto trailing =
        static_cast<std::uint64_t>(std::max<std::int64_t>(config.max_trailing_logs, 0));
    std::size_t dead_voters = 0;
    std::optional<raft::Change> promotion;
    std::optional<ServerId> dead;
    {
        // A request to be let in may have been on its way when the server was told to leave.
        const std::lock_guard lock(mutex_);
        for (const auto& [id, until] : evicted_until_) {
            if (until > now && status.raft.membership.find(id) != nullptr) {
                return raft::Remove{id};
            }
        }
    }
    for (const raft::PeerStatus& peer : status.raft.peers) {
        const Duration silent = now - peer.last_contact;
        log_silence(status.raft.membership, peer.id, silent);
        const bool healthy = silent <= silence_max && peer.stores_entries &&
                             peer.match + trailing >= status.raft.last;
        if (!healthy) {
            healthy_since_.erase(peer.id);
        }
        const Instant since =
            healthy ? healthy_since_.try_emplace(peer.id, now).first->second : now;
        const raft::Member* member = status.raft.membership.find(peer.id);
        if (healthy && !peer.voter && now - since >= config.server_stabilization_time &&
            (member == nullptr || has_root_keys(*member))) {
            promotion = raft::Promote{peer.id};
        }
        if (silent >= kDeadAfter) {
            dead_voters += peer.voter ? 1U : 0U;
            dead = peer.id;
        }
    }
    std::erase_if(healthy_since_, [&](const auto& one) {
        return status.raft.membership.find(one.first) == nullptr;
    });
    if (promotion) {
        return promotion;
    }
    const std::size_t voters = status.raft.membership.voters();
    auto kept_min = static_cast<std::size_t>(std::max<std::int64_t>(config.min_quorum, 0));
    if (dead && kept_min == 0 && parts_.is_managed()) {
        kept_min = kManagedVotersMin;
    }
    // Never below what can be led without the dead ones, nor below what the operator asks for.
    if (config.cleanup_dead_servers && dead) {
        const bool votes = status.raft.membership.is_voter(*dead);
        if (!votes ||
            (dead_voters * 2 < voters && voters - 1 >= std::max<std::size_t>(kept_min, 2))) {
            io::log_warn(
                "server",
                "removing {}: it has not responded for {}",
                format_server(status.raft.membership, *dead),
                to_string(kDeadAfter)
            );
            return raft::Remove{*dead};
        }
    }
    const raft::Member* self = status.raft.membership.find(parts_.self);
    if (self != nullptr) {
        // Restarted under another address or version: the leader's own entry says so.
        raft::Member fresh = parts_.local_member();
        fresh.voter = self->voter;
        if (!(fresh == *self)) {
            return raft::Describe{fresh};
        }
    }
    return std::nullopt;
}

void Autopilot::handle_leave(
    const io::InboundCall& call, const std::shared_ptr<io::Responder>& responder
) {
    const auto member = decode<raft::Member>(call.request);
    if (!member || !parts_.leads()) {
        responder->finish(std::unexpected(
            member ? Error{ErrorCode::NotLeader, "No cluster leader"} : member.error()
        ));
        return;
    }
    io::log_info("server", "server {} is leaving the cluster", member->id);
    evict_server(member->id, kLastWord, [responder](const Result<Outcome>& outcome) {
        if (!outcome) {
            responder->finish(std::unexpected(outcome.error()));
            return;
        }
        responder->answer({.kind = "answer", .id = 0, .data = {}});
    });
}

void Autopilot::handle_join(
    const io::InboundCall& call, const std::shared_ptr<io::Responder>& responder
) {
    const auto member = decode<raft::Member>(call.request);
    if (!member) {
        responder->finish(std::unexpected(member.error()));
        return;
    }
    if (!parts_.leads()) {
        responder->finish(std::unexpected(Error{ErrorCode::NotLeader, "No cluster leader"}));
        return;
    }
    {
        const std::lock_guard lock(mutex_);
        std::erase_if(evicted_until_, [](const auto& one) { return one.second <= io::now(); });
        if (evicted_until_.contains(member->id)) {
            responder->finish(std::unexpected(Error{
                ErrorCode::Unavailable,
                "this server was recently removed from the cluster and can rejoin shortly"
            }));
            return;
        }
    }
    const std::string id = fmt::format("{}", member->id);
    if (const auto allowed = api::check_not_removed(parts_.applier.snapshot(), id); !allowed) {
        responder->finish(allowed);
        return;
    }
    if (const std::uint64_t used =
            std::max(state::feature_level(parts_.applier.snapshot()), state::kFloorLevel);
        level_of(*member) < used) {
        const Error why{
            ErrorCode::FailedPrecondition,
            fmt::format(
                "server {} at {} is too old for this cluster: it understands feature level {}, the "
                "cluster uses {}; install the version of the other servers there",
                member->name,
                member->address,
                level_of(*member),
                used
            )
        };
        io::log_error("server", "{}", why.message);
        responder->finish(std::unexpected(why));
        return;
    }
    raft::Member learner = *member;
    learner.voter = false;
    const raft::Membership members = parts_.replica.membership();
    const auto same_place =
        std::find_if(members.members.begin(), members.members.end(), [&](const raft::Member& m) {
            return m.id != learner.id && m.address == learner.address &&
                   !is_unspecified_ip(host_of(m.address));
        });
    raft::Change change = raft::AddLearner{learner};
    if (members.find(learner.id) != nullptr) {
        change = raft::Describe{learner};
    } else if (same_place != members.members.end()) {
        // Another server answers at that address now: the one before it has lost its disk and will
        // not come back. It leaves first; the newcomer asks again.
        io::log_info(
            "server",
            "server {} at {} is replaced by server {}",
            same_place->id,
            learner.address,
            learner.id
        );
        change = raft::Remove{same_place->id};
    }
    parts_.replica.change_membership(
        parts_.applier.expect([](const Result<Outcome>&) {}), std::move(change)
    );
    responder->answer({.kind = "answer", .id = 0, .data = {}});
}

}  // namespace nl::agent
