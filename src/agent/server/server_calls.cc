#include "agent/server/server_calls.h"

#include "agent/leader/garbage_run.h"
#include "base/contain.h"
#include "io/clock.h"
#include "io/files.h"

#include <utility>

namespace nl::agent {
namespace {

/// How long a force-left server is prevented from rejoining.
constexpr Duration kForceLeaveBlockTime = seconds(30);
constexpr std::size_t kResetFileBytesMax = 64U << 10;

/// Adapts a callback for membership and leadership changes, which have no state store result.
Consensus::Done reply_to_change(ServerReply done) {
    return [done = std::move(done)](const Result<Outcome>& outcome) {
        done({.result = outcome ? Result<void>() : std::unexpected(outcome.error())});
    };
}

std::function<void(Result<void>)> reply_with_result(ServerReply done) {
    return [done = std::move(done)](Result<void> result) { done({.result = std::move(result)}); };
}

/// Reads the ACL bootstrap reset file. The text is empty if it does not exist.
api::ServerAnswered read_bootstrap_reset(const std::string& file) {
    api::ServerAnswered response;
    if (!file.empty() && io::exists(file)) {
        response.text = io::read_user_text(file, kResetFileBytesMax).value_or("");
        response.text.erase(response.text.find_last_not_of("\n\r ") + 1);
    }
    return response;
}

}  // namespace

void ServerCalls::answer(api::WaitServer call, ServerReply done) {
    if (!parts_.joining.accepts_calls()) {
        done({.result = no_leader()});
        return;
    }
    if (logins_.take(call, done)) {
        return;
    }
    if (const auto* change = std::get_if<api::GossipKeyring>(&call.call)) {
        done(parts_.members.change_keys(*change));
    } else if (auto* aside = std::get_if<api::RunAside>(&call.call)) {
        parts_.chores.must_post([work = std::move(aside->work), done = std::move(done)] {
            done({.result = contain("request", work)});
        });
    } else if (auto* images = std::get_if<api::AskImages>(&call.call)) {
        parts_.images.answer(std::move(*images), std::move(done));
    } else if (const auto* schedulers = std::get_if<api::SetSchedulers>(&call.call)) {
        parts_.scheduling.limit(*schedulers, std::move(done));
    } else if (const auto* join = std::get_if<api::JoinServers>(&call.call)) {
        if (parts_.consensus.is_running()) {
            parts_.members.autopilot().readmit_all();
        }
        parts_.joining.join(join->addresses, std::move(done));
    } else if (!parts_.consensus.is_running()) {
        done({.result = no_leader()});
    } else if (!parts_.regions.jobs().take(call, done)) {
        handle_cluster_call(call, std::move(done));
    }
}

void ServerCalls::handle_cluster_call(const api::WaitServer& call, ServerReply done) {
    if (const auto* notifications = std::get_if<api::AskNotifications>(&call.call)) {
        parts_.leading.query_notifications(*notifications, std::move(done));
    } else if (const auto* publishing = std::get_if<api::AskPublishing>(&call.call)) {
        parts_.leading.certificates().ask(*publishing, std::move(done));
    } else if (const auto* scaling = std::get_if<api::AskAutoscaler>(&call.call)) {
        parts_.leading.autoscaler().ask(*scaling, std::move(done));
    } else if (const auto* queue = std::get_if<api::ReadQueue>(&call.call)) {
        parts_.leader_loop.must_post([this, query = queue->query, done = std::move(done)] {
            auto report = parts_.leading.duties().queue(*query);
            done({.result = report ? Result<void>() : no_leader(), .queue = report});
        });
    } else if (const auto* restarts = std::get_if<api::AskRestarts>(&call.call)) {
        parts_.leader_loop.must_post([this, ask = *restarts, done = std::move(done)] {
            LeaderServices& duties = parts_.leading.duties();
            if (ask.write) {
                duties.handle(server::RestartWritten{ask.write});
            }
            done(
                {.result = duties.are_active() ? Result<void>() : no_leader(),
                 .restarts = duties.restarts(ask.namespace_, ask.job_id)}
            );
        });
    } else if (const auto* remove = std::get_if<api::RemovePeer>(&call.call)) {
        const Ticket ticket = parts_.consensus.applier().expect(reply_to_change(std::move(done)));
        parts_.consensus.replica().change_membership(ticket, raft::Remove{remove->server}, true);
    } else if (const auto* hand_over = std::get_if<api::TransferLeadership>(&call.call)) {
        transfer(hand_over->to, std::move(done));
    } else if (const auto* force = std::get_if<api::ForceLeave>(&call.call)) {
        force_leave(force->name, done);
    } else if (std::holds_alternative<api::CollectGarbage>(call.call)) {
        parts_.leader_loop.must_post([this, done] { collect_garbage(done); });
    } else if (const auto* log = std::get_if<api::ReadLog>(&call.call)) {
        read_log(*log, std::move(done));
    } else if (std::holds_alternative<api::ReadBootstrapReset>(call.call)) {
        done(read_bootstrap_reset(parts_.options.path("acl-bootstrap-reset")));
    } else if (const auto* rotation = std::get_if<api::RotateRootKey>(&call.call)) {
        parts_.keyring_manager.rotate(*rotation, std::move(done));
    } else if (const auto* lock = std::get_if<api::RenewLock>(&call.call)) {
        parts_.leading.duties().renew_lock(
            lock->namespace_, lock->path, lock->lock_id, reply_with_result(std::move(done))
        );
    } else if (std::holds_alternative<api::SaveSnapshot>(call.call)) {
        parts_.snapshots.save(std::move(done));
    } else if (const auto* restore = std::get_if<api::RestoreSnapshot>(&call.call)) {
        parts_.snapshots.restore(*restore, std::move(done));
    } else if (std::holds_alternative<api::DrainServer>(call.call)) {
        drain(done);
    } else {
        // Summaries are derived while commands are applied, so there is nothing to reconcile.
        done({});
    }
}

void ServerCalls::transfer(ServerId to, ServerReply done) {
    const auto ended = [this, done = std::move(done)](const Result<Outcome>& outcome) {
        api::ServerAnswered response;
        if (!outcome) {
            response.result = std::unexpected(outcome.error());
        }
        response.leader = parts_.consensus.role().leader;
        done(std::move(response));
    };
    parts_.consensus.replica().transfer(parts_.consensus.applier().expect(ended), to);
}

void ServerCalls::force_leave(const std::string& name, const ServerReply& done) {
    for (const raft::Member& member : parts_.consensus.replica().membership().members) {
        if (member.name == name || member.name.starts_with(name + ".")) {
            parts_.members.autopilot().evict_server(
                member.id, kForceLeaveBlockTime, reply_to_change(done)
            );
            return;
        }
    }
    if (!parts_.regions.exchange().evict_server(name, reply_with_result(done))) {
        done({});
    }
}

void ServerCalls::drain(const ServerReply& done) {
    Consensus& consensus = parts_.consensus;
    parts_.contexts.set_draining();
    if (consensus.leader().self && consensus.replica().membership().voters() > 1) {
        consensus.replica().transfer(
            consensus.applier().expect(reply_to_change(done)), raft::kNobody
        );
    } else {
        done({});
    }
}

void ServerCalls::read_log(const api::ReadLog& call, ServerReply done) {
    const auto read = [done = std::move(done)](Result<std::vector<raft::Entry>> entries) {
        if (!entries) {
            done({.result = std::unexpected(entries.error())});
            return;
        }
        api::ServerAnswered response;
        for (raft::Entry& entry : *entries) {
            const bool is_command = entry.kind == raft::EntryKind::Command;
            response.log.push_back(
                {.index = entry.index,
                 .term = entry.term,
                 .command = is_command ? std::move(entry.data) : Bytes()}
            );
        }
        done(std::move(response));
    };
    parts_.consensus.replica().entries(call.first, call.count, read);
}

void ServerCalls::collect_garbage(const ServerReply& done) {
    GarbageRun::Work work;
    work.collect = [this](server::Gc& gc) {
        return gc.collect(parts_.consensus.applier().snapshot(), io::wall_now(), true);
    };
    work.propose = [this](const state::Command& command, std::function<void(Result<void>)> ended) {
        parts_.consensus.propose_internal(
            command,
            [ended = std::move(ended)](const Result<Outcome>& outcome) {
                ended(result_of(outcome));
            }
        );
    };
    work.post = [this](std::function<void()> task) {
        parts_.leader_loop.must_post(std::move(task));
    };
    work.done = [this, reply = reply_with_result(done)](Result<void> result) {
        // Remove images that only the collected jobs referenced.
        parts_.images.sweep_soon();
        reply(std::move(result));
    };
    std::make_shared<GarbageRun>(parts_.options.leader.gc, std::move(work))->round();
}

}  // namespace nl::agent
