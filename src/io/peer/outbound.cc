#include "io/peer/outbound.h"

#include "io/clock.h"
#include "io/peer/connection.h"
#include "io/peer/handshake.h"

#include <map>
#include <mutex>
#include <unordered_map>
#include <utility>
#include <vector>

namespace nl::io::peer {

namespace {

class Target;

/// One call, from call() to on_done.
class Outgoing final : public ClientCall, public std::enable_shared_from_this<Outgoing> {
public:
    Outgoing(
        std::shared_ptr<Target> t, PeerClient::Request r, PeerClient::Handlers h, Instant until
    )
        : target(std::move(t)), request(std::move(r)), handlers(std::move(h)), deadline(until) {
        note_arrival(false);
    }

    void cancel() override;
    void note_arrival(bool possible) const {
        if (request.may_have_arrived) {
            *request.may_have_arrived = possible;
        }
    }
    void deliver(PeerFrame& frame, ResponseFrameHead head) {
        if ((frame.flags & kMoreFollows) != 0 || !pieces.empty()) {
            pieces += frame.body;
        }
        if ((frame.flags & kMoreFollows) == 0 && handlers.on_frame) {
            Bytes data = pieces.empty() ? std::move(frame.body) : std::exchange(pieces, {});
            handlers.on_frame({std::move(head.kind), head.id, std::move(data)});
        }
    }
    void finish(Result<void> result) {
        Reactor::calls().cancel(std::exchange(timer, 0));
        // Release the handlers, which may own this call.
        const PeerClient::Handlers last = std::exchange(handlers, {});
        if (last.on_done) {
            last.on_done(std::move(result));
        }
    }

    const std::shared_ptr<Target> target;
    /// Set before the call is shared with other threads.
    std::uint64_t id{0};
    /// Empty once it has been sent.
    PeerClient::Request request;
    PeerClient::Handlers handlers;
    const Instant deadline;
    Reactor::TimerId timer{0};
    /// The partial body of a sliced frame.
    Bytes pieces;

    std::mutex mutex;
    /// Set if the call falls back to gRPC.
    std::shared_ptr<ClientCall> over_grpc;
    bool is_cancelled{false};
};

/// One server, and the connection to it.
class Target : public std::enable_shared_from_this<Target> {
public:
    Target(PeerClient& over_grpc, std::shared_ptr<TlsIdentity> tls, std::string a, std::string name)
        : over_grpc_(over_grpc),
          tls_(std::move(tls)),
          address_(std::move(a)),
          name_(std::move(name)) {}

    std::shared_ptr<ClientCall> call(PeerClient::Request request, PeerClient::Handlers handlers) {
        std::shared_ptr<Outgoing> call;
        std::shared_ptr<Connection> connection;
        bool is_refused = false;
        {
            const std::lock_guard lock(mutex_);
            if (is_grpc_only_) {
                if (!handshake_ && now() >= next_protocol_probe_) {
                    connect();
                }
            } else {
                const Instant until = request.timeout ? now() + *request.timeout : Instant::max();
                call = std::make_shared<Outgoing>(
                    shared_from_this(), std::move(request), std::move(handlers), until
                );
                call->id = next_++;
                is_refused = is_over_ || calls_.size() >= kOutboundCallsMax;
                if (!is_refused) {
                    // Start the timer before publishing the call, because completion cancels it.
                    watch_time(*call);
                    calls_.emplace(call->id, call);
                    connection = connection_;
                    if (!connection) {
                        waiting_.push_back(call->id);
                    }
                    if (!connection && !handshake_) {
                        connect();
                    }
                }
            }
        }
        if (!call) {
            // NOLINTNEXTLINE(bugprone-use-after-move): they were moved only if there is a call.
            return over_grpc_.call(std::move(request), std::move(handlers));
        }
        if (is_refused) {
            Reactor::calls().post([call] {
                call->finish(
                    fail(ErrorCode::ResourceExhausted, "too many concurrent calls to one server")
                );
            });
            return call;
        }
        if (connection) {
            send(*connection, call);
        }
        return call;
    }

    /// Finishes call `id` if it is still in flight. Runs on the reactor's thread.
    void end(std::uint64_t id, Result<void> result) {
        std::shared_ptr<Connection> connection;
        std::shared_ptr<Outgoing> call;
        {
            const std::lock_guard lock(mutex_);
            const auto found = calls_.find(id);
            if (found == calls_.end()) {
                return;
            }
            call = std::move(found->second);
            calls_.erase(found);
            connection = connection_;
        }
        if (connection) {
            connection->send({.type = FrameType::Cancel, .id = id});
        }
        call->finish(std::move(result));
    }

    bool is_idle() const {
        const std::lock_guard lock(mutex_);
        return calls_.empty();
    }

    /// On the reactor's thread.
    void stop() {
        std::shared_ptr<Connection> connection;
        std::shared_ptr<Handshake> handshake;
        {
            const std::lock_guard lock(mutex_);
            is_over_ = true;
            connection = connection_;
            handshake = std::move(handshake_);
        }
        if (handshake) {
            handshake->cancel();
        }
        // Cancel the calls first, because callers would retry after a lost connection.
        fail_all({ErrorCode::Cancelled, "the call was cancelled"});
        if (connection) {
            connection->close({ErrorCode::Cancelled, "the connection is no longer needed"});
        }
    }

private:
    /// With mutex_ held.
    void connect() {
        handshake_ = dial(
            Reactor::calls(),
            {.address = address_,
             .purpose = Purpose::Calls,
             .hello = {},
             .tls = tls_,
             .expected_name = name_},
            [self = shared_from_this()](DialResult dialled) {
                self->on_dialled(std::move(dialled));
            }
        );
    }

    void on_dialled(DialResult dialled) {
        using Outcome = DialResult::Outcome;
        if (dialled.outcome == Outcome::Connected) {
            on_connected(std::move(dialled.stream));
            return;
        }
        if (dialled.outcome == Outcome::UnsupportedProtocol) {
            fall_back_to_grpc();
            return;
        }
        {
            const std::lock_guard lock(mutex_);
            handshake_.reset();
            next_protocol_probe_ = now() + kProtocolProbeInterval;
        }
        Error error = std::move(dialled.error);
        if (dialled.outcome == Outcome::Unreachable) {
            error = {
                ErrorCode::Unavailable,
                fmt::format("cannot reach the server at {}: {}", address_, error.message)
            };
        }
        fail_all(error);
    }

    void on_connected(std::unique_ptr<Stream> stream) {
        const auto self = shared_from_this();
        auto connection = std::make_shared<Connection>(
            Reactor::calls(),
            std::move(stream),
            Connection::Handlers{
                .on_frame = [self](PeerFrame frame) { self->on_frame(std::move(frame)); },
                .on_end = [self](const Error&) { self->on_end(); }
            }
        );
        std::vector<std::shared_ptr<Outgoing>> waiting;
        {
            const std::lock_guard lock(mutex_);
            handshake_.reset();
            if (is_over_) {
                return;
            }
            connection_ = connection;
            is_grpc_only_ = false;
            waiting = take_waiting();
        }
        connection->start();
        for (const auto& call : waiting) {
            send(*connection, call);
        }
    }

    void on_end() {
        {
            const std::lock_guard lock(mutex_);
            connection_.reset();
        }
        fail_all(
            {ErrorCode::Unavailable,
             fmt::format("the connection to the server at {} was lost", address_)}
        );
    }

    void on_frame(PeerFrame frame) {
        const bool is_answer = frame.type == FrameType::Response;
        if (!is_answer && frame.type != FrameType::End) {
            return;
        }
        const bool is_last = !is_answer || (frame.flags & kLast) != 0;
        std::shared_ptr<Outgoing> call;
        {
            const std::lock_guard lock(mutex_);
            const auto found = calls_.find(frame.id);
            if (found == calls_.end()) {
                return;
            }
            call = found->second;
            if (is_last) {
                calls_.erase(found);
            }
        }
        if (is_answer) {
            auto head = decode_response_head(frame.head);
            if (head && call->pieces.size() + frame.body.size() <= PeerClient::kAnswerBytesMax) {
                call->deliver(frame, std::move(*head));
            } else {
                end(frame.id,
                    fail(ErrorCode::TooLarge, "the server's response is too large or malformed"));
            }
        }
        if (is_last) {
            const auto ending =
                is_answer ? Result<EndHead>(EndHead{}) : decode_end_head(frame.head);
            call->finish(ending ? ending->result : std::unexpected(ending.error()));
        }
    }

    void fall_back_to_grpc() {
        std::vector<std::shared_ptr<Outgoing>> waiting;
        {
            const std::lock_guard lock(mutex_);
            handshake_.reset();
            is_grpc_only_ = true;
            next_protocol_probe_ = now() + kProtocolProbeInterval;
            waiting = take_waiting();
            for (const auto& call : waiting) {
                calls_.erase(call->id);
            }
        }
        for (const auto& call : waiting) {
            Reactor::calls().cancel(std::exchange(call->timer, 0));
            if (call->deadline != Instant::max()) {
                call->request.timeout = call->deadline - now();
            }
            call->note_arrival(true);
            auto inner =
                over_grpc_.call(std::move(call->request), std::exchange(call->handlers, {}));
            const std::lock_guard lock(call->mutex);
            call->over_grpc = std::move(inner);
            if (call->is_cancelled) {
                call->over_grpc->cancel();
            }
        }
    }

    /// With mutex_ held.
    std::vector<std::shared_ptr<Outgoing>> take_waiting() {
        std::vector<std::shared_ptr<Outgoing>> out;
        for (const std::uint64_t id : std::exchange(waiting_, {})) {
            if (const auto found = calls_.find(id); found != calls_.end()) {
                out.push_back(found->second);
            }
        }
        return out;
    }

    void send(Connection& connection, const std::shared_ptr<Outgoing>& call) {
        // Do not send on a lost connection. An unsent call can safely be retried on another server,
        // whereas the outcome of a sent one is unknown.
        if (connection.is_lost()) {
            return;
        }
        PeerClient::Request& request = call->request;
        const bool fits = request.request.size() <= kBodyBytesMax;
        call->note_arrival(fits);
        const bool sent =
            fits && connection.send(
                        {.type = FrameType::Request,
                         .id = call->id,
                         .head = encode_head(CallHead{
                             .method = std::move(request.method), .proof = std::move(request.proof)
                         }),
                         .body = std::move(request.request)}
                    );
        if (!sent) {
            call->note_arrival(false);
            Reactor::calls().post([self = shared_from_this(), id = call->id, fits] {
                self->end(
                    id,
                    fits ? fail(
                               ErrorCode::Unavailable,
                               "the server at {} is not accepting calls",
                               self->address_
                           )
                         : fail(
                               ErrorCode::TooLarge,
                               "the request exceeds the 64 MiB limit for calls between servers"
                           )
                );
            });
        }
    }

    void watch_time(Outgoing& call) {
        if (call.deadline == Instant::max()) {
            return;
        }
        call.timer =
            Reactor::calls().run_at(call.deadline, [self = shared_from_this(), id = call.id] {
                self->end(
                    id,
                    fail(
                        ErrorCode::Timeout,
                        "the server at {} did not respond in time",
                        self->address_
                    )
                );
            });
    }

    void fail_all(const Error& error) {
        std::unordered_map<std::uint64_t, std::shared_ptr<Outgoing>> calls;
        {
            const std::lock_guard lock(mutex_);
            calls.swap(calls_);
            waiting_.clear();
        }
        for (const auto& [id, call] : calls) {
            call->finish(std::unexpected(error));
        }
    }

    PeerClient& over_grpc_;
    const std::shared_ptr<TlsIdentity> tls_;
    const std::string address_;
    const std::string name_;

    mutable std::mutex mutex_;
    std::shared_ptr<Connection> connection_;
    std::shared_ptr<Handshake> handshake_;
    std::unordered_map<std::uint64_t, std::shared_ptr<Outgoing>> calls_;
    /// Calls that wait for the connection, in order.
    std::vector<std::uint64_t> waiting_;
    std::uint64_t next_{1};
    bool is_grpc_only_{false};
    Instant next_protocol_probe_{};
    bool is_over_{false};
};

void Outgoing::cancel() {
    {
        const std::lock_guard lock(mutex);
        is_cancelled = true;
        if (over_grpc) {
            over_grpc->cancel();
            return;
        }
    }
    Reactor::calls().post([self = shared_from_this()] {
        self->target->end(self->id, fail(ErrorCode::Cancelled, "the call was cancelled"));
    });
}

class OutboundClient final : public PeerClient {
public:
    OutboundClient(std::unique_ptr<PeerClient> over_grpc, std::shared_ptr<TlsIdentity> tls)
        : over_grpc_(std::move(over_grpc)), tls_(std::move(tls)) {}
    ~OutboundClient() override {
        Reactor::calls().run_and_wait([&] {
            for (const auto& [key, known] : targets_) {
                known.target->stop();
            }
        });
    }

    std::shared_ptr<ClientCall> call(Request request, Handlers handlers) override {
        const auto target = target_of(request.address, request.expected_name);
        return target->call(std::move(request), std::move(handlers));
    }

private:
    struct Known {
        std::shared_ptr<Target> target;
        std::uint64_t used{0};
    };

    std::shared_ptr<Target> target_of(const std::string& address, const std::string& name) {
        const std::lock_guard lock(mutex_);
        Known& known = targets_[name.empty() ? address : address + " " + name];
        known.used = ++uses_;
        if (known.target) {
            return known.target;
        }
        known.target = std::make_shared<Target>(*over_grpc_, tls_, address, name);
        const auto out = known.target;
        if (targets_.size() > kChannelsMax) {
            drop_oldest(out);
        }
        return out;
    }
    /// Evicts the least recently used idle target. If none is idle, the limit is exceeded
    /// temporarily.
    void drop_oldest(const std::shared_ptr<Target>& kept) {
        auto oldest = targets_.end();
        for (auto it = targets_.begin(); it != targets_.end(); ++it) {
            if (it->second.target != kept && it->second.target->is_idle() &&
                (oldest == targets_.end() || it->second.used < oldest->second.used)) {
                oldest = it;
            }
        }
        if (oldest != targets_.end()) {
            Reactor::calls().post([target = oldest->second.target] { target->stop(); });
            targets_.erase(oldest);
        }
    }

    std::unique_ptr<PeerClient> over_grpc_;
    std::shared_ptr<TlsIdentity> tls_;
    std::mutex mutex_;
    std::map<std::string, Known> targets_;
    std::uint64_t uses_{0};
};

}  // namespace

Result<std::unique_ptr<PeerClient>> make_outbound(
    std::unique_ptr<PeerClient> over_grpc, const std::optional<TlsOptions>& tls
) {
    std::shared_ptr<TlsIdentity> identity;
    if (tls) {
        NL_TRY(identity, TlsIdentity::open(*tls));
    }
    return std::make_unique<OutboundClient>(std::move(over_grpc), std::move(identity));
}

}  // namespace nl::io::peer
