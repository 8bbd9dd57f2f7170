// What comes in at the RPC port, Raft's own messages aside: calls of other servers, each to whoever
// answers its method, and the sessions of nodes, whose frames are the leader's to read. On threads
// of the listener.
#include "agent/http/rpc_sink.h"
#include "agent/http/server_headers.h"
#include "agent/http/traced_request.h"
#include "agent/server/server_host.h"
#include "io/clock.h"
#include "io/log.h"

#include <utility>

namespace nl::agent {
namespace {

constexpr const char* kApiMethod = "api";
constexpr const char* kControlMethod = "api-control";

/// Where the servers of other regions are: from there they may tell of themselves.
void add_region_members(raft::Membership& known, const state::Snapshot& state) {
    if (!state) {
        return;
    }
    for (const state::ServerRow& row : state.servers()) {
        known.members.push_back(
            {.id = {}, .voter = false, .name = row.name, .address = row.rpc_address, .info = {}}
        );
    }
}

}  // namespace

void ServerHost::on_founding_call(
    io::InboundCall call, const std::shared_ptr<io::Responder>& responder
) {
    std::function<raft::Membership()> members;
    if (running_) {
        const bool of_regions =
            call.method == Founding::kRegionsMethod || call.method == Founding::kRegionJobsMethod;
        members = [this, of_regions] {
            raft::Membership known = replica_->membership();
            if (of_regions) {
                add_region_members(known, snapshot());
            }
            return known;
        };
    }
    joins_->check(
        std::move(call),
        responder,
        std::move(members),
        [this, responder](const io::InboundCall& admitted) {
            answer_founding_call(admitted, responder);
        }
    );
}

void ServerHost::answer_founding_call(
    const io::InboundCall& call, const std::shared_ptr<io::Responder>& responder
) {
    if (!running_ &&
        (call.method == Founding::kNameMethod || call.method == Founding::kKeyMethod)) {
        responder->finish(std::unexpected(no_leader()));
    } else if (running_ && call.method == Founding::kJoinMethod) {
        autopilot_->answer_join(call, responder);
    } else if (running_ && call.method == Founding::kLeaveMethod) {
        autopilot_->answer_leave(call, responder);
    } else if (running_ && call.method == Founding::kRegionsMethod) {
        answer_region(call, responder);
    } else if (running_ && call.method == Founding::kRegionJobsMethod) {
        answer_region_jobs(call, responder);
    } else if (call.method == Founding::kNameMethod) {
        const auto named = decode<NamedServers>(call.request);
        if (named) {
            joins_->guard().name(named->addresses);
            static_cast<void>(responder->write({.kind = "answer", .id = 0, .data = {}}));
        }
        responder->finish(named ? Result<void>() : std::unexpected(named.error()));
    } else if (call.method == Founding::kKeyMethod) {
        const auto change = decode<KeyChange>(call.request);
        const bool known =
            change && change->op <= static_cast<std::uint64_t>(api::GossipKeyring::Op::Remove);
        const Result<void> changed =
            known
                ? joins_
                      ->change_keys({static_cast<api::GossipKeyring::Op>(change->op), change->key})
                      .result
                : fail(ErrorCode::InvalidArgument, "this change of keys is not known here");
        if (changed) {
            static_cast<void>(responder->write({.kind = "answer", .id = 0, .data = {}}));
        }
        responder->finish(changed);
    } else if (!founding_ || !founding_->answer(call, *responder)) {
        responder->finish(std::unexpected(no_leader()));
    }
}

void ServerHost::answer_region(
    const io::InboundCall& call, const std::shared_ptr<io::Responder>& responder
) {
    const auto theirs = decode<RegionGreeting>(call.request);
    if (!theirs) {
        responder->finish(std::unexpected(theirs.error()));
        return;
    }
    // A server speaks for the region that its certificate names.
    PeerPolicy policy = peer_policy_;
    policy.region = theirs->region;
    const auto admitted = check_role(policy, PeerRole::Server, call.names);
    const auto answer = admitted ? regions_->answer(*theirs)
                                 : Result<RegionGreeting>(std::unexpected(admitted.error()));
    if (answer) {
        responder->answer({.kind = "answer", .id = 0, .data = encode(*answer)});
    } else {
        responder->finish(std::unexpected(answer.error()));
    }
}

void ServerHost::answer_region_jobs(
    const io::InboundCall& call, const std::shared_ptr<io::Responder>& responder
) {
    auto theirs = decode<server::RegionReport>(call.request);
    if (!theirs) {
        responder->finish(std::unexpected(theirs.error()));
        return;
    }
    PeerPolicy policy = peer_policy_;
    policy.region = theirs->region;
    const auto admitted = check_role(policy, PeerRole::Server, call.names);
    if (!admitted || theirs->region == options_.region) {
        responder->finish(
            admitted
                ? fail(ErrorCode::InvalidArgument, "this is region \"{}\" itself", theirs->region)
                : std::unexpected(admitted.error())
        );
        return;
    }
    region_jobs_->answer(std::move(*theirs), [responder](Result<server::RegionReport> answer) {
        if (answer) {
            responder->answer({.kind = "answer", .id = 0, .data = encode(*answer)});
        } else {
            responder->finish(std::unexpected(answer.error()));
        }
    });
}

void ServerHost::on_call(io::InboundCall call, std::shared_ptr<io::Responder> responder) {
    if (call.method == kApiMethod) {
        auto request = decode<api::Request>(call.request);
        if (!request) {
            responder->finish(std::unexpected(request.error()));
            return;
        }
        if (pump_ == nullptr) {
            responder->finish(std::unexpected(no_leader()));
            return;
        }
        keep_believed_headers(*request, peer_policy_, call.names);
        std::string key(request->header(kForwardKey).value_or(""));
        const auto sink = trace_request(
            *request,
            std::make_shared<RpcSink>(responder, pump_->forwarded(), std::move(key)),
            false
        );
        pump_->serve_forwarded(std::move(*request), sink, [responder] {
            responder->finish(std::unexpected(no_leader()));
        });
        return;
    }
    if (call.method == kControlMethod) {
        auto control = decode<ForwardControl>(call.request);
        if (!control || pump_ == nullptr) {
            responder->finish(
                control ? std::unexpected(no_leader())
                        : Result<void>(std::unexpected(control.error()))
            );
            return;
        }
        Result<void> taken = pump_->forwarded().control(std::move(*control));
        if (taken) {
            static_cast<void>(responder->write({.kind = "ok", .id = 0, .data = {}}));
        }
        responder->finish(std::move(taken));
        return;
    }
    if (call.method.starts_with(Founding::kPrefix)) {
        on_founding_call(std::move(call), responder);
        return;
    }
    if (const auto admitted = check_role(peer_policy_, PeerRole::Server, call.names); !admitted) {
        responder->finish(std::unexpected(admitted.error()));
        return;
    }
    if (call.method == Proposals::kMethod) {
        if (running_) {
            proposals_->answer(call, responder);
        } else {
            responder->finish(std::unexpected(no_leader()));
        }
        return;
    }
    if (call.method == SchedulerPool::kMethod && schedulers_) {
        schedulers_->answer(call, responder);
        return;
    }
    responder->finish(fail(ErrorCode::Unimplemented, "unknown method \"{}\"", call.method));
}

Result<void> ServerHost::admit_node(const model::Node& node, const std::string& token) const {
    return check_introduction(options_.introduction, snapshot(), node, token, io::wall_now());
}

io::SessionHandlers ServerHost::on_session(std::shared_ptr<io::ServerSession> session) {
    if (const auto admitted = check_role(peer_policy_, PeerRole::Node, session->names());
        !admitted) {
        session->close(std::unexpected(admitted.error()));
        return {};
    }
    if (!running_) {
        session->close(std::unexpected(no_leader()));
        return {};
    }
    return duties_->nodes().open(
        std::move(session),
        [this](const model::Node& node, const std::string& token) {
            return leader().self ? admit_node(node, token) : Result<void>();
        }
    );
}

}  // namespace nl::agent
