// What the API asks of the servers themselves rather than of their state: who belongs to the
// cluster and who leads it, keys, locks, snapshots, garbage. Each call goes to the thread that owns
// the matter and is answered from there.
#include "agent/server/server_host.h"
#include "io/clock.h"
#include "io/files.h"

#include <utility>

namespace nl::agent {
namespace {

/// A server that was told to leave and still runs asks to be let in at once; it is, after this
/// long.
constexpr Duration kStaysAway = seconds(30);
constexpr const char* kResetFile = "/server/acl-bootstrap-reset";

}  // namespace

void ServerHost::set_schedulers(
    const api::SetSchedulers& wanted, std::function<void(api::ServerAnswered)> done
) {
    if (wanted.count > static_cast<std::int64_t>(schedulers_->size())) {
        done(
            {.result = fail(
                 ErrorCode::InvalidArgument,
                 "this server was started with {} schedulers; change server.num_schedulers in its "
                 "configuration for more",
                 schedulers_->size()
             )}
        );
        return;
    }
    std::shared_ptr<const api::AgentView> shown;
    {
        const std::lock_guard lock(mutex_);
        schedulers_set_ = wanted;
        shown = view_;
    }
    // Whoever asks next sees the change.
    set_agent_view(std::move(shown));
    schedulers_->limit(
        static_cast<std::size_t>(wanted.count),
        {wanted.kinds.begin(), wanted.kinds.end()},
        [done = std::move(done)] { done({}); }
    );
}

void ServerHost::server_call(api::WaitServer call, std::function<void(api::ServerAnswered)> done) {
    if (const auto* change = std::get_if<api::GossipKeyring>(&call.call)) {
        api::ServerAnswered answer = joins_->change_keys(*change);
        if (answer.result && change->op != api::GossipKeyring::Op::List) {
            tell_key_change(*change);
        }
        done(std::move(answer));
        return;
    }
    if (logins_.take(call, done)) {
        return;
    }
    if (auto* aside = std::get_if<api::RunAside>(&call.call)) {
        chores_.must_post([work = std::move(aside->work), done = std::move(done)] {
            work();
            done({});
        });
        return;
    }
    if (const auto* schedulers = std::get_if<api::SetSchedulers>(&call.call)) {
        set_schedulers(*schedulers, std::move(done));
        return;
    }
    if (const auto* join = std::get_if<api::JoinServers>(&call.call)) {
        join_servers(join->addresses, std::move(done));
        return;
    }
    if (!running_) {
        done({.result = std::unexpected(no_leader())});
        return;
    }
    if (region_jobs_->take(call, done)) {
        return;
    }
    if (const auto* notifications = std::get_if<api::AskNotifications>(&call.call)) {
        if (notifications_) {
            notifications_->ask(*notifications, std::move(done));
        } else {
            done({.result = fail(ErrorCode::NotFound, "the leading server has no notify block")});
        }
        return;
    }
    if (const auto* scaling = std::get_if<api::AskAutoscaler>(&call.call)) {
        autoscaler_->ask(*scaling, std::move(done));
        return;
    }
    const auto answer_change = [done](Result<Outcome> outcome) {
        done({.result = outcome ? Result<void>() : std::unexpected(outcome.error())});
    };
    if (const auto* remove = std::get_if<api::RemovePeer>(&call.call)) {
        replica_->change_membership(
            applier_->expect(answer_change), raft::Remove{remove->server}, true
        );
    } else if (const auto* transfer = std::get_if<api::TransferLeadership>(&call.call)) {
        replica_->transfer(
            applier_->expect([this, done](const Result<Outcome>& outcome) {
                api::ServerAnswered answer;
                if (!outcome) {
                    answer.result = std::unexpected(outcome.error());
                }
                const std::lock_guard lock(mutex_);
                answer.leader = role_.leader;
                done(std::move(answer));
            }),
            transfer->to
        );
    } else if (const auto* force = std::get_if<api::ForceLeave>(&call.call)) {
        for (const raft::Member& member : replica_->membership().members) {
            if (member.name == force->name || member.name.starts_with(force->name + ".")) {
                autopilot_->send_away(member.id, kStaysAway, answer_change);
                return;
            }
        }
        const auto tell = [done](Result<void> result) { done({.result = std::move(result)}); };
        if (!regions_->send_away(force->name, tell)) {
            done({});
        }
    } else if (std::holds_alternative<api::CollectGarbage>(call.call)) {
        leader_loop_.must_post([this, done] { collect_garbage(done); });
    } else if (const auto* log = std::get_if<api::ReadLog>(&call.call)) {
        replica_->entries(log->first, log->count, [done](Result<std::vector<raft::Entry>> entries) {
            api::ServerAnswered answer;
            if (!entries) {
                answer.result = std::unexpected(entries.error());
            } else {
                for (raft::Entry& entry : *entries) {
                    answer.log.push_back(
                        {.index = entry.index,
                         .term = entry.term,
                         .command = entry.kind == raft::EntryKind::Command ? std::move(entry.data)
                                                                           : Bytes()}
                    );
                }
            }
            done(std::move(answer));
        });
    } else if (std::holds_alternative<api::ReadBootstrapReset>(call.call)) {
        api::ServerAnswered answer;
        const std::string file = options_.data_dir + kResetFile;
        if (!options_.data_dir.empty() && io::exists(file)) {
            if (auto text = io::read_file(file, kSmallFileBytesMax)) {
                answer.text = std::move(*text);
                while (!answer.text.empty() &&
                       (answer.text.back() == '\n' || answer.text.back() == '\r' ||
                        answer.text.back() == ' ')) {
                    answer.text.pop_back();
                }
            }
        }
        done(std::move(answer));
    } else if (const auto* turn = std::get_if<api::RotateRootKey>(&call.call)) {
        leader_loop_.must_post([this, c = *turn, done] { rotate(c, done); });
    } else if (const auto* renewal = std::get_if<api::RenewLock>(&call.call)) {
        duties_->renew_lock(
            renewal->namespace_,
            renewal->path,
            renewal->lock_id,
            [done](Result<void> renewed) { done({.result = std::move(renewed)}); }
        );
    } else if (std::holds_alternative<api::SaveSnapshot>(call.call)) {
        save_snapshot(std::move(done));
    } else if (const auto* restore = std::get_if<api::RestoreSnapshot>(&call.call)) {
        restore_snapshot(*restore, std::move(done));
    } else if (std::holds_alternative<api::DrainServer>(call.call)) {
        draining_ = true;
        if (leader().self && replica_->membership().voters() > 1) {
            replica_->transfer(applier_->expect(answer_change), raft::kNobody);
        } else {
            done({});
        }
    } else {
        // Summaries are derived while commands are applied, so there is nothing to reconcile.
        done({});
    }
}

}  // namespace nl::agent
