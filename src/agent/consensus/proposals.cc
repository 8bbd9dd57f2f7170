#include "agent/consensus/proposals.h"

#include "agent/consensus/level_floor.h"
#include "agent/consensus/restore_entries.h"
#include "agent/consensus/skip_requests.h"
#include "io/clock.h"
#include "io/entropy.h"
#include "request/remote_errors.h"
#include "telemetry/registry.h"
#include "telemetry/traces/command_trace.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace nl::agent {
namespace {

/// After this time, an uncommitted command fails with its last error.
constexpr Duration kProposalTimeout = seconds(5);
constexpr Duration kProposalRetryDelay = milliseconds(25);
constexpr Duration kForwardTimeout = seconds(6);
/// Completed requests are pruned when the list reaches this size or twice the pending count.
constexpr std::size_t kRequestsSweptMin = 256;

/// A forwarded proposal (docs/formats/transport.md, "propose").
struct ForwardedCommand {
    Bytes command;
    Uuid request;
    Index born;
    NL_FIELDS(ForwardedCommand, (1, command), (2, request), (3, born))
};
struct ForwardedOutcome {
    Index index;
    /// The state store's error code plus one, or 0 on success.
    std::uint64_t code{0};
    std::string message;
    Index conflict_index;
    std::string reason{};
    NL_FIELDS(
        ForwardedOutcome, (1, index), (2, code), (3, message), (4, conflict_index), (5, reason)
    )
};

bool is_retryable_proposal_error(ErrorCode code) {
    return code == ErrorCode::NotLeader || code == ErrorCode::Unavailable ||
           code == ErrorCode::Timeout || code == ErrorCode::Cancelled;
}

/// A committed entry that cannot be applied would stop every server at every start.
Result<void> check_proposal(BytesView bytes) {
    const auto command = decode<state::Command>(bytes);
    if (!command) {
        return fail(ErrorCode::InvalidArgument, "{}", command.error().message);
    }
    // The applier decodes restores and skips itself, and survives a damaged one.
    if (command->type == RestoreChunk::kType || command->type == SkipEntry::kType) {
        return {};
    }
    return state::Store::validate(*command);
}

}  // namespace

struct Proposals::Request {
    Bytes command;
    Uuid id;
    Index born;
    Instant deadline;
    bool patient{true};
    std::mutex mutex;
    std::function<void(Result<Outcome>)> done;

    /// Only the first call has an effect.
    void finish(Result<Outcome> outcome) {
        std::function<void(Result<Outcome>)> callback;
        {
            const std::lock_guard lock(mutex);
            callback = std::exchange(done, nullptr);
        }
        if (callback) {
            callback(std::move(outcome));
        }
    }
    bool is_open() {
        const std::lock_guard lock(mutex);
        return static_cast<bool>(done);
    }
};

void Proposals::propose(Bytes command, bool patient, Done done) {
    if (auto valid = check_proposal(command); !valid) {
        // Callers may hold a lock that their callback takes.
        parts_.retries.must_post([error = std::move(valid.error()), callback = std::move(done)] {
            callback(std::unexpected(error));
        });
        return;
    }
    telemetry::trace_command(command, done);
    auto request = std::make_shared<Request>();
    request->command = std::move(command);
    request->id = io::random_uuid();
    request->born = parts_.applier.applied();
    request->deadline = io::now() + kProposalTimeout;
    request->patient = patient;
    request->done = std::move(done);
    {
        const std::lock_guard lock(mutex_);
        if (requests_.size() >= swept_at_) {
            std::erase_if(requests_, [](const auto& one) { return one.expired(); });
            swept_at_ = std::max(kRequestsSweptMin, requests_.size() * 2);
        }
        requests_.push_back(request);
    }
    start(request);
}

void Proposals::start(const std::shared_ptr<Request>& request) {
    if (stopping_) {
        request->finish(fail(ErrorCode::Unavailable, "the server is shutting down"));
        return;
    }
    const auto ended = [this, request](Result<Outcome> outcome) {
        if (outcome || !is_retryable_proposal_error(outcome.error().code) ||
            io::now() + kProposalRetryDelay >= request->deadline) {
            request->finish(std::move(outcome));
            return;
        }
        parts_.retries.run_at(io::now() + kProposalRetryDelay, [this, request] {
            if (request->is_open()) {
                start(request);
            }
        });
    };
    const LeaderAddress leader = parts_.leader();
    if (!leader.self && leader.address.empty()) {
        ended(fail(ErrorCode::NotLeader, "No cluster leader"));
    } else if (auto allowed = check_level_floor(parts_.applier.snapshot()); !allowed) {
        ended(std::unexpected(std::move(allowed.error())));
    } else if (leader.self) {
        parts_.replica.propose({
            .ticket =
                parts_.applier.expect([this, ended, begun = io::now()](Result<Outcome> outcome) {
                    if (outcome) {
                        ++commits_;
                        static telemetry::Timer& took =
                            telemetry::registry().timer("nomad.raft.commitTime");
                        took.add(io::now() - begun);
                    }
                    ended(std::move(outcome));
                }),
            .command = request->command,
            .request = request->id,
            .born = request->born,
            .patient = request->patient,
        });
    } else {
        forward(leader.address, request, ended);
    }
}

void Proposals::forward(
    const std::string& address, const std::shared_ptr<Request>& request, Done ended
) {
    const ForwardedCommand command{
        .command = request->command, .request = request->id, .born = request->born
    };
    auto response = std::make_shared<std::optional<ForwardedOutcome>>();
    parts_.peers.call(
        {.address = address,
         .method = kMethod,
         .request = encode(command),
         .timeout = kForwardTimeout},
        {.on_frame =
             [response](io::Frame frame) {
                 if (auto decoded = decode<ForwardedOutcome>(frame.data)) {
                     *response = std::move(*decoded);
                 }
             },
         .on_done =
             [this, response, ended = std::move(ended)](Result<void> result) {
                 if (!result || !*response) {
                     ended(std::unexpected(
                         result ? Error{ErrorCode::Unavailable, "no response from the leader"}
                                : result.error()
                     ));
                     return;
                 }
                 Outcome outcome{
                     .index = (**response).index,
                     .result = {},
                     .conflict_index = (**response).conflict_index,
                     .snapshot = {}
                 };
                 if ((**response).code != 0) {
                     outcome.result = std::unexpected(nl::request::received_error(
                         static_cast<ErrorCode>((**response).code - 1),
                         (**response).message,
                         (**response).reason
                     ));
                 }
                 // The response is built from local state, which must include the command.
                 const Index index = outcome.index;
                 parts_.applier.when_state_reaches(
                     index,
                     [this, ended, o = std::move(outcome)]() mutable {
                         o.snapshot = parts_.applier.snapshot();
                         ended(std::move(o));
                     }
                 );
             }}
    );
}

void Proposals::answer(
    const io::InboundCall& call, const std::shared_ptr<io::Responder>& responder
) {
    auto command = decode<ForwardedCommand>(call.request);
    if (!command || command->request.is_nil()) {
        responder->finish(fail(
            ErrorCode::InvalidArgument, "failed to decode a command forwarded by another server"
        ));
        return;
    }
    if (auto valid = check_proposal(command->command); !valid) {
        responder->finish(std::move(valid));
        return;
    }
    if (!parts_.leader().self) {
        responder->finish(fail(ErrorCode::NotLeader, "No cluster leader"));
        return;
    }
    const Ticket ticket = parts_.applier.expect([responder](Result<Outcome> outcome) {
        if (!outcome) {
            responder->finish(std::unexpected(outcome.error()));
            return;
        }
        ForwardedOutcome response{
            .index = outcome->index,
            .code = 0,
            .message = {},
            .conflict_index = outcome->conflict_index
        };
        if (!outcome->result) {
            response.code = static_cast<std::uint64_t>(outcome->result.error().code) + 1;
            response.message = outcome->result.error().message;
            response.reason = request::reason_name(outcome->result.error().reason);
        }
        responder->answer({.kind = "answer", .id = 0, .data = encode(response)});
    });
    parts_.replica.propose({
        .ticket = ticket,
        .command = std::move(command->command),
        .request = command->request,
        .born = command->born,
        .patient = true,
    });
}

void Proposals::resend_to_new_leader() {
    std::vector<std::shared_ptr<Request>> open;
    {
        const std::lock_guard lock(mutex_);
        for (const auto& one : requests_) {
            if (auto request = one.lock(); request && request->is_open()) {
                open.push_back(std::move(request));
            }
        }
    }
    for (const auto& request : open) {
        start(request);
    }
}

}  // namespace nl::agent
