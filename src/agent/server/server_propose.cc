// What this server proposes for itself, and when its own state may answer a linearizable read.
#include "agent/leader/garbage_run.h"
#include "agent/server/server_host.h"
#include "io/clock.h"
#include "telemetry/traces/command_trace.h"

#include <utility>

namespace nl::agent {

void ServerHost::propose_request(
    Bytes command, bool patient, std::function<void(Result<Outcome>)> done
) {
    if (!running_) {
        done(std::unexpected(no_leader()));
        return;
    }
    proposals_->propose(std::move(command), patient, std::move(done));
}

void ServerHost::propose_internal(
    const state::Command& command, std::function<void(Result<Outcome>)> done
) {
    if (!running_) {
        done(std::unexpected(no_leader()));
        return;
    }
    Bytes bytes = encode(command);
    telemetry::trace_command(bytes, done);
    const Ticket ticket = applier_->expect(std::move(done));
    replica_->propose(
        {.ticket = ticket, .command = std::move(bytes), .request = {}, .born = {}, .patient = true}
    );
}

void ServerHost::collect_garbage(std::function<void(api::ServerAnswered)> done) {
    const auto propose = [this](const state::Command& command, auto answer) {
        propose_internal(command, [answer](Result<Outcome> outcome) {
            answer(outcome ? outcome->result : Result<void>(std::unexpected(outcome.error())));
        });
    };
    std::make_shared<GarbageRun>(
        options_.leader.gc,
        GarbageRun::Work{
            .collect = [this](server::Gc& gc
                       ) { return gc.collect(applier_->snapshot(), io::wall_now(), true); },
            .propose = propose,
            .post = [this](auto task) { leader_loop_.must_post(std::move(task)); },
            .done = [done](Result<void> result) { done({.result = std::move(result)}); }
        }
    )->round();
}

server::ReadLease ServerHost::own_lease() const {
    {
        const std::lock_guard lock(mutex_);
        if (!ready_to_lead_) {
            return {};
        }
    }
    return running_ ? replica_->read_lease() : server::ReadLease{};
}

bool ServerHost::holds_newest() const {
    const server::ReadLease lease = own_lease();
    return lease.until > Instant{} && lease.covers(applier_->applied(), io::now());
}

void ServerHost::confirm_read(std::function<void(Result<Instant>)> done) {
    if (!running_) {
        done(fail(ErrorCode::NotLeader, "No cluster leader"));
        return;
    }
    if (const server::ReadLease lease = own_lease(); io::now() < lease.until) {
        // What is committed has yet to be applied here.
        applier_->when_applied(lease.committed, [done, until = lease.until] { done(until); });
        return;
    }
    replica_->read([this, done = std::move(done)](Result<ReplicaHost::ReadGrant> grant) {
        if (!grant) {
            done(std::unexpected(grant.error()));
            return;
        }
        applier_->when_applied(grant->index, [done, until = grant->valid_until] { done(until); });
    });
}

}  // namespace nl::agent
