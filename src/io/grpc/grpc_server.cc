#include "io/grpc/grpc_server.h"

#include "base/check.h"
#include "io/internal/batch_queue_services.h"
#include "io/internal/grpc_support.h"
#include "io/peer/inbound.h"
#include "io/peer/shared_port.h"
#include "io/session/session_server.h"
#include "io/turns.h"
#include "nomad_lite.grpc.pb.h"

#include <grpcpp/resource_quota.h>
#include <unistd.h>

#include <chrono>
#include <deque>
#include <memory>
#include <mutex>
#include <set>
#include <utility>

namespace nl::io {

namespace {

namespace pb = ::nomadlite::v1;
using Context = ::grpc::CallbackServerContext;

/// The peer of an open call that is gone without a word is noticed after both. Connections without
/// a call are not asked: a blocking client of Python or C++ hardly reads between its calls.
constexpr int kKeepaliveMs = 3'000;
constexpr int kKeepaliveTimeoutMs = 5'000;
/// Clients ping every two seconds; faster is not punished, so that clocks may differ.
constexpr int kPingIntervalMinMs = 500;
constexpr int kMessageOverhead = 1024 * 1024;

std::vector<std::string> names_of(const Context& context) {
    return nl::io::names_of(context.auth_context().get());
}

pb::Frame to_wire(Frame frame) {
    pb::Frame out;
    out.set_kind(std::move(frame.kind));
    out.set_id(frame.id);
    out.set_data(std::move(frame.data));
    return out;
}
Frame from_wire(pb::Frame& in) {
    return {std::move(*in.mutable_kind()), in.id(), std::move(*in.mutable_data())};
}

/// Answers travel in pieces of this size. All but the last are marked, by a field that only
/// Messages uses otherwise; PeerClient puts them together.
constexpr std::size_t kPieceBytes = 4 * 1024 * 1024;

/// What a reactor lets the sender do.
class Out {
public:
    virtual ~Out() = default;
    virtual void start_write(const pb::Frame* frame) = 0;
    virtual void end(const ::grpc::Status& status) = 0;
};

/// Writes frames one after another and ends the call once. The reactor lives until end() has been
/// called and gRPC is through with it; nobody touches it after calling end().
class Sender {
public:
    enum class Large : unsigned char { Whole, InPieces };
    explicit Sender(std::size_t backlog_max, Large large = Large::Whole)
        : backlog_max_(backlog_max), large_(large) {}

    /// What was written, or the end that was said, before there was a reactor leaves now: a handler
    /// may answer from another thread before gRPC has got the reactor.
    void attach(Out* out) {
        std::optional<::grpc::Status> end;
        bool starts = false;
        {
            const std::lock_guard lock(mutex_);
            out_ = out;
            starts = take_next();
            if (!starts) {
                end = take_end();
            }
        }
        if (starts) {
            out->start_write(&writing_);
        } else if (end) {
            out->end(*end);
        }
    }

    bool write(Frame frame) {
        std::optional<::grpc::Status> failed;
        bool starts = false;
        {
            const std::lock_guard lock(mutex_);
            if (status_) {
                return false;
            }
            if (bytes_ > 0 && bytes_ + frame.data.size() > backlog_max_) {
                queue_.clear();
                status_ = ::grpc::Status(
                    ::grpc::StatusCode::RESOURCE_EXHAUSTED, "the client is reading the stream too slowly"
                );
                failed = take_end();
            } else {
                bytes_ += frame.data.size();
                enqueue(std::move(frame));
                starts = take_next();
            }
        }
        if (starts) {
            out_->start_write(&writing_);
            return true;
        }
        if (failed) {
            out_->end(*failed);
        }
        const std::lock_guard lock(mutex_);
        return !status_;
    }

    /// The first one counts; what is queued leaves before it.
    void finish(const ::grpc::Status& status) { finish(status, false); }
    /// The other side has gone: what is queued is dropped. True the first time.
    bool abandon() { return finish({::grpc::StatusCode::CANCELLED, "the client disconnected"}, true); }

    void on_write_done(bool ok) {
        std::optional<::grpc::Status> end;
        bool starts = false;
        {
            const std::lock_guard lock(mutex_);
            is_writing_ = false;
            bytes_ -= writing_bytes_;
            writing_bytes_ = 0;
            if (!ok) {
                queue_.clear();
                if (!status_) {
                    status_ = ::grpc::Status(::grpc::StatusCode::CANCELLED, "the stream was interrupted");
                }
            }
            starts = take_next();
            if (!starts) {
                end = take_end();
            }
        }
        if (starts) {
            out_->start_write(&writing_);
        } else if (end) {
            out_->end(*end);
        }
    }

    std::size_t backlog() const {
        const std::lock_guard lock(mutex_);
        return bytes_;
    }

private:
    bool finish(const ::grpc::Status& status, bool drops_queue) {
        std::optional<::grpc::Status> end;
        bool is_first = false;
        {
            const std::lock_guard lock(mutex_);
            if (drops_queue) {
                queue_.clear();
            }
            if (!status_) {
                status_ = status;
                is_first = true;
            }
            end = take_end();
        }
        if (end) {
            out_->end(*end);
        }
        return is_first;
    }
    void enqueue(Frame frame) {
        if (large_ == Large::InPieces && frame.data.size() > kPieceBytes) {
            const std::size_t last = (frame.data.size() - 1) / kPieceBytes * kPieceBytes;
            for (std::size_t at = 0; at < last; at += kPieceBytes) {
                pb::Frame piece =
                    to_wire({frame.kind, frame.id, frame.data.substr(at, kPieceBytes)});
                piece.set_channel(kMoreFollows);
                queue_.push_back(std::move(piece));
            }
            frame.data.erase(0, last);
        }
        queue_.push_back(to_wire(std::move(frame)));
    }
    bool take_next() {
        if (out_ == nullptr || is_writing_ || queue_.empty() || is_ended_) {
            return false;
        }
        writing_ = std::move(queue_.front());
        queue_.pop_front();
        writing_bytes_ = writing_.data().size();
        is_writing_ = true;
        return true;
    }
    std::optional<::grpc::Status> take_end() {
        if (out_ == nullptr || !status_ || is_writing_ || !queue_.empty() || is_ended_) {
            return std::nullopt;
        }
        is_ended_ = true;
        return status_;
    }

    const std::size_t backlog_max_;
    const Large large_;
    Out* out_{nullptr};
    mutable std::mutex mutex_;
    std::deque<pb::Frame> queue_;
    std::size_t bytes_{0};
    pb::Frame writing_;
    std::size_t writing_bytes_{0};
    bool is_writing_{false};
    bool is_ended_{false};
    std::optional<::grpc::Status> status_;
};

/// The state of one call, held by its reactor and by the handler's Responder.
struct CallState {
    Sender sender{Responder::kBacklogBytesMax, Sender::Large::InPieces};
    std::mutex mutex;
    bool is_cancelled{false};
    std::function<void()> on_cancel;

    void cancel() {
        if (!sender.abandon()) {
            return;
        }
        std::function<void()> callback;
        {
            const std::lock_guard lock(mutex);
            is_cancelled = true;
            callback = std::exchange(on_cancel, nullptr);
        }
        if (callback) {
            callback();
        }
    }
};

class CallResponder final : public Responder {
public:
    explicit CallResponder(std::shared_ptr<CallState> state) : state_(std::move(state)) {}
    ~CallResponder() override {
        state_->sender.finish({::grpc::StatusCode::INTERNAL, "the server dropped the call without a response"});
    }
    bool write(Frame frame) override { return state_->sender.write(std::move(frame)); }
    void finish(Result<void> result) override {
        state_->sender.finish(result ? ::grpc::Status::OK : to_exact_status(result.error()));
    }
    std::size_t backlog() const override { return state_->sender.backlog(); }
    void on_cancel(std::function<void()> callback) override {
        {
            const std::lock_guard lock(state_->mutex);
            if (!state_->is_cancelled) {
                state_->on_cancel = std::move(callback);
                return;
            }
        }
        callback();
    }

private:
    std::shared_ptr<CallState> state_;
};

class CallReactor final : public ::grpc::ServerWriteReactor<pb::Frame>, public Out {
public:
    explicit CallReactor(std::shared_ptr<CallState> state) : state_(std::move(state)) {
        state_->sender.attach(this);
    }
    void start_write(const pb::Frame* frame) override { StartWrite(frame); }
    void end(const ::grpc::Status& status) override { Finish(status); }
    void OnWriteDone(bool ok) override { state_->sender.on_write_done(ok); }
    void OnCancel() override { state_->cancel(); }
    void OnDone() override {
        {
            const std::lock_guard lock(state_->mutex);
            state_->on_cancel = nullptr;
        }
        delete this;
    }

private:
    std::shared_ptr<CallState> state_;
};

class SessionState final : public ServerSession {
public:
    SessionState(std::string peer, std::vector<std::string> names)
        : peer_(std::move(peer)), names_(std::move(names)) {}
    bool send(Frame frame) override { return sender.write(std::move(frame)); }
    std::size_t backlog() const override { return sender.backlog(); }
    void close(Result<void> reason) override {
        sender.finish(reason ? ::grpc::Status::OK : to_exact_status(reason.error()));
    }
    const std::string& peer() const override { return peer_; }
    const std::vector<std::string>& names() const override { return names_; }

    Sender sender{ServerSession::kBacklogBytesMax};

private:
    std::string peer_;
    std::vector<std::string> names_;
};

/// The streams that are open, so that stop() can end them: they would never end by themselves.
class OpenStreams {
public:
    /// False when the server is stopping.
    bool add(Sender* sender) {
        const std::lock_guard lock(mutex_);
        if (is_stopping_) {
            return false;
        }
        senders_.insert(sender);
        return true;
    }
    void remove(Sender* sender) {
        const std::lock_guard lock(mutex_);
        senders_.erase(sender);
    }
    void end_all() {
        const std::lock_guard lock(mutex_);
        is_stopping_ = true;
        for (Sender* sender : senders_) {
            sender->finish({::grpc::StatusCode::UNAVAILABLE, "the server is stopping"});
        }
    }

private:
    std::mutex mutex_;
    std::set<Sender*> senders_;
    bool is_stopping_{false};
};

/// A stream in both directions: a session, or another server's messages.
class StreamReactor : public ::grpc::ServerBidiReactor<pb::Frame, pb::Frame>, public Out {
public:
    StreamReactor(OpenStreams& open, std::shared_ptr<SessionState> state)
        : open_(open), state_(std::move(state)) {}
    void begin() {
        if (!open_.add(&state_->sender)) {
            state_->sender.finish({::grpc::StatusCode::UNAVAILABLE, "the server is stopping"});
            state_->sender.attach(this);
            return;
        }
        StartSendInitialMetadata();
        StartRead(&in_);
        // The last thing done here, since the end may already wait for it.
        state_->sender.attach(this);
    }
    void start_write(const pb::Frame* frame) override { StartWrite(frame); }
    void end(const ::grpc::Status& status) override { Finish(status); }
    void OnReadDone(bool ok) override {
        if (!ok) {
            state_->sender.abandon();
            return;
        }
        on_frame(in_);
        StartRead(&in_);
    }
    void OnWriteDone(bool ok) override { state_->sender.on_write_done(ok); }
    void OnCancel() override { state_->sender.abandon(); }
    void OnDone() override {
        open_.remove(&state_->sender);
        on_end();
        delete this;
    }

protected:
    virtual void on_frame(pb::Frame& frame) = 0;
    virtual void on_end() {}

private:
    OpenStreams& open_;
    std::shared_ptr<SessionState> state_;
    pb::Frame in_;
};

class SessionReactor final : public StreamReactor {
public:
    SessionReactor(
        OpenStreams& open, const std::shared_ptr<SessionState>& state, SessionHandlers handlers
    )
        : StreamReactor(open, state), handlers_(std::move(handlers)) {}

private:
    void on_frame(pb::Frame& frame) override {
        if (handlers_.on_frame) {
            handlers_.on_frame(from_wire(frame));
        }
    }
    void on_end() override {
        if (handlers_.on_end) {
            handlers_.on_end();
        }
    }

    SessionHandlers handlers_;
};

class MessagesReactor final : public StreamReactor {
public:
    MessagesReactor(
        OpenStreams& open,
        const std::shared_ptr<SessionState>& state,
        const std::function<void(ServerId, env::Channel, Bytes)>& on_message
    )
        : StreamReactor(open, state), on_message_(on_message) {}

private:
    void on_frame(pb::Frame& frame) override {
        if (frame.channel() <= static_cast<std::uint32_t>(env::Channel::Snapshot)) {
            on_message_(
                ServerId(frame.from()),
                static_cast<env::Channel>(frame.channel()),
                std::move(*frame.mutable_data())
            );
        }
    }

    const std::function<void(ServerId, env::Channel, Bytes)>& on_message_;
};

template <class Reactor>
Reactor* refuse(Reactor* reactor, const char* what) {
    reactor->Finish(::grpc::Status(::grpc::StatusCode::UNIMPLEMENTED, what));
    return reactor;
}
class RefusedCall final : public ::grpc::ServerWriteReactor<pb::Frame> {
    void OnDone() override { delete this; }
};
class RefusedStream final : public ::grpc::ServerBidiReactor<pb::Frame, pb::Frame> {
    void OnDone() override { delete this; }
};

std::shared_ptr<SessionState> state_of(const Context& context) {
    return std::make_shared<SessionState>(peer_address(context.peer()), names_of(context));
}

class PeerService final : public pb::Peer::CallbackService {
public:
    PeerService(const GrpcHandlers& handlers, OpenStreams& open)
        : handlers_(handlers), open_(open) {}

    ::grpc::ServerBidiReactor<pb::Frame, pb::Frame>* Messages(Context* context) override {
        if (!handlers_.on_message) {
            return refuse(new RefusedStream(), "this agent is not a server");
        }
        if (handlers_.admit_messages) {
            if (const auto admitted = handlers_.admit_messages(names_of(*context)); !admitted) {
                auto* refused = new RefusedStream();
                refused->Finish(to_exact_status(admitted.error()));
                return refused;
            }
        }
        auto* reactor = new MessagesReactor(open_, state_of(*context), handlers_.on_message);
        reactor->begin();
        return reactor;
    }

    ::grpc::ServerWriteReactor<pb::Frame>* Call(Context* context, const pb::Frame* request)
        override {
        if (!handlers_.on_call) {
            return refuse(new RefusedCall(), "this agent is not a server");
        }
        auto state = std::make_shared<CallState>();
        auto* reactor = new CallReactor(state);
        std::vector<std::string> names = names_of(*context);
        handlers_.on_call(
            {.method = request->kind(),
             .request = request->data(),
             .peer = peer_address(context->peer()),
             .common_name = names.empty() ? "" : names.front(),
             .names = std::move(names),
             .proof = request->proof()},
            std::make_shared<CallResponder>(std::move(state))
        );
        return reactor;
    }

private:
    const GrpcHandlers& handlers_;
    OpenStreams& open_;
};

class NodeService final : public pb::Node::CallbackService {
public:
    NodeService(const GrpcHandlers& handlers, OpenStreams& open)
        : handlers_(handlers), open_(open) {}

    ::grpc::ServerBidiReactor<pb::Frame, pb::Frame>* Session(Context* context) override {
        if (!handlers_.on_session) {
            return refuse(new RefusedStream(), "this agent is not a server");
        }
        const auto state = state_of(*context);
        auto* reactor = new SessionReactor(open_, state, handlers_.on_session(state));
        reactor->begin();
        return reactor;
    }

private:
    const GrpcHandlers& handlers_;
    OpenStreams& open_;
};

class Server final : public GrpcServer {
public:
    Server(GrpcServerOptions options, GrpcHandlers handlers)
        : options_(std::move(options)), handlers_(std::move(handlers)) {}
    ~Server() override { stop(Duration{}); }

    Result<void> listen() {
        NL_TRY(port_, peer::SharedPort::open(options_.listen, options_.bind_timeout));
        NL_TRY(const auto credentials, make_server_credentials(options_.tls));
        if (!options_.tls || options_.tls->live) {
            NL_TRY(peers_, peer::Inbound::create(handlers_, options_.tls));
            NL_TRY(sessions_, SessionServer::create(handlers_, options_.tls));
        }
        hold_callback_threads();
        ::grpc::ServerBuilder builder;
        ::grpc::ResourceQuota quota("nomad-lite");
        quota.Resize(options_.memory_bytes_max);
        quota.SetMaxThreads(options_.threads_max);
        builder.SetResourceQuota(quota);
        builder.SetMaxReceiveMessageSize(static_cast<int>(kFrameBytesMax) + kMessageOverhead);
        builder.SetMaxSendMessageSize(static_cast<int>(kFrameBytesMax) + kMessageOverhead);
        builder.AddChannelArgument(GRPC_ARG_KEEPALIVE_TIME_MS, kKeepaliveMs);
        builder.AddChannelArgument(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, kKeepaliveTimeoutMs);
        builder.AddChannelArgument(GRPC_ARG_KEEPALIVE_PERMIT_WITHOUT_CALLS, 0);
        builder.AddChannelArgument(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);
        builder.AddChannelArgument(
            GRPC_ARG_HTTP2_MIN_RECV_PING_INTERVAL_WITHOUT_DATA_MS, kPingIntervalMinMs
        );
        builder.AddChannelArgument(GRPC_ARG_HTTP2_MAX_PING_STRIKES, 0);
        acceptor_ = builder.experimental().AddExternalConnectionAcceptor(
            ::grpc::ServerBuilder::experimental_type::ExternalConnectionType::FROM_FD, credentials
        );
        builder.RegisterService(&peer_);
        builder.RegisterService(&node_);
        batch_queue_ = make_batch_queue_services(handlers_.batch_queue, handlers_.current_term);
        for (const auto& service : batch_queue_) {
            builder.RegisterService(service.get());
        }
        const ShortTurns turns;
        server_ = builder.BuildAndStart();
        if (!server_) {
            return fail(
                ErrorCode::Unavailable, "cannot start the gRPC server on {}", options_.listen.front()
            );
        }
        port_->accept(
            {.on_peer =
                 [this](int fd, peer::Purpose purpose) {
                     if (handlers_.admit_socket && !handlers_.admit_socket(fd, false)) {
                         ::close(fd);
                     } else if (!peers_) {
                         // gRPC tells the caller, by closing, that it is to speak gRPC.
                         give_to_grpc(fd);
                     } else if (purpose == peer::Purpose::Session) {
                         sessions_->accept(fd);
                     } else {
                         peers_->accept(fd, purpose);
                     }
                 },
             .on_other = [this](int fd) { give_to_grpc(fd); }}
        );
        return {};
    }

    const std::vector<int>& ports() const override { return port_->ports(); }

    void stop(Duration grace) override {
        const std::lock_guard lock(stop_mutex_);
        if (!server_) {
            return;
        }
        const auto give_up = std::chrono::system_clock::now() + std::chrono::nanoseconds(grace.ns);
        port_->close();
        if (peers_) {
            peers_->stop(grace);
            sessions_->stop();
        }
        open_.end_all();
        server_->Shutdown(give_up);
        server_->Wait();
        server_.reset();
    }

private:
    void give_to_grpc(int fd) {
        if (!check_node_capacity(fd) || (handlers_.admit_socket && !handlers_.admit_socket(fd, true))) {
            ::close(fd);
            return;
        }
        ::grpc::experimental::ExternalConnectionAcceptor::NewConnectionParameters connection;
        connection.fd = fd;
        acceptor_->HandleNewConnection(&connection);
    }

    GrpcServerOptions options_;
    GrpcHandlers handlers_;
    OpenStreams open_;
    PeerService peer_{handlers_, open_};
    NodeService node_{handlers_, open_};
    std::vector<std::unique_ptr<::grpc::Service>> batch_queue_;
    std::unique_ptr<peer::SharedPort> port_;
    /// Both or none.
    std::unique_ptr<peer::Inbound> peers_;
    std::unique_ptr<SessionServer> sessions_;
    std::unique_ptr<::grpc::experimental::ExternalConnectionAcceptor> acceptor_;
    std::mutex stop_mutex_;
    std::unique_ptr<::grpc::Server> server_;
};

}  // namespace

Result<std::unique_ptr<GrpcServer>> GrpcServer::start(
    GrpcServerOptions options, GrpcHandlers handlers
) {
    auto server = std::make_unique<Server>(std::move(options), std::move(handlers));
    NL_TRY_VOID(server->listen());
    return server;
}

}  // namespace nl::io
