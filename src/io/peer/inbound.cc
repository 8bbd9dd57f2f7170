#include "io/peer/inbound.h"

#include "io/clock.h"
#include "io/peer/connection.h"
#include "io/peer/handshake.h"

#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <functional>
#include <map>
#include <mutex>
#include <thread>
#include <unordered_map>
#include <utility>

namespace nl::io::peer {

namespace {

/// "ip:port" of the other side.
std::string address_of(int fd) {
    SocketAddress address;
    address.size = sizeof address.storage;
    return ::getpeername(fd, address.get(), &address.size) == 0 ? to_text(address) : "";
}

class Caller;

/// A call in flight, shared by its Responder and its connection.
class InboundState {
public:
    InboundState(std::shared_ptr<Caller> caller, std::uint64_t id)
        : caller_(std::move(caller)), id_(id) {}

    bool write(Frame frame, std::uint8_t flags = 0);
    void end(const Result<void>& result);
    /// Called when the caller cancels or disconnects.
    void cancel();
    void on_cancel(std::function<void()> callback);
    std::size_t backlog() const { return gauge_->load(std::memory_order_relaxed); }

private:
    /// Returns true only for the first caller.
    bool close() { return !is_over_.exchange(true); }
    void forget();

    std::shared_ptr<Caller> caller_;
    std::uint64_t id_;
    Gauge gauge_{std::make_shared<std::atomic<std::size_t>>(0)};
    std::atomic<bool> is_over_{false};
    std::mutex mutex_;
    bool is_cancelled_{false};
    std::function<void()> on_cancel_;
};

class InboundResponder final : public Responder {
public:
    explicit InboundResponder(std::shared_ptr<InboundState> state) : state_(std::move(state)) {}
    ~InboundResponder() override {
        state_->end(fail(ErrorCode::Internal, "the server dropped the call without a response"));
    }
    bool write(Frame frame) override { return state_->write(std::move(frame)); }
    void finish(Result<void> result) override { state_->end(result); }
    void answer(Frame frame) override { state_->write(std::move(frame), kLast); }
    std::size_t backlog() const override { return state_->backlog(); }
    void on_cancel(std::function<void()> callback) override {
        state_->on_cancel(std::move(callback));
    }

private:
    std::shared_ptr<InboundState> state_;
};

/// One connection from another server.
class Caller : public std::enable_shared_from_this<Caller> {
public:
    Caller(std::string address, std::vector<std::string> names)
        : address_(std::move(address)), names_(std::move(names)) {}

    const std::string& address() const { return address_; }

    /// Set once, before the first frame.
    void set_connection(std::shared_ptr<Connection> connection) {
        const std::lock_guard lock(mutex_);
        connection_ = std::move(connection);
    }
    bool send(PeerFrame frame, Gauge gauge = {}) {
        const auto connection = this->connection();
        return connection && connection->send(std::move(frame), std::move(gauge));
    }
    void on_frame(const GrpcHandlers& handlers, PeerFrame frame, bool is_stopping);
    void on_end() {
        std::unordered_map<std::uint64_t, std::shared_ptr<InboundState>> left;
        {
            const std::lock_guard lock(mutex_);
            left.swap(calls_);
            connection_.reset();
        }
        for (const auto& [id, call] : left) {
            call->cancel();
        }
    }
    void forget(std::uint64_t id) {
        std::shared_ptr<InboundState> dropped;
        const std::lock_guard lock(mutex_);
        if (const auto found = calls_.find(id); found != calls_.end()) {
            dropped = std::move(found->second);
            calls_.erase(found);
        }
    }
    std::size_t calls() const {
        const std::lock_guard lock(mutex_);
        return calls_.size();
    }
    std::shared_ptr<Connection> connection() const {
        const std::lock_guard lock(mutex_);
        return connection_;
    }

private:
    void begin_call(const GrpcHandlers& handlers, PeerFrame frame, bool is_stopping);

    const std::string address_;
    const std::vector<std::string> names_;
    mutable std::mutex mutex_;
    std::shared_ptr<Connection> connection_;
    std::unordered_map<std::uint64_t, std::shared_ptr<InboundState>> calls_;
};

bool InboundState::write(Frame frame, std::uint8_t flags) {
    if (is_over_.load(std::memory_order_relaxed)) {
        return false;
    }
    const std::size_t waits = backlog();
    if (waits > 0 && waits + frame.data.size() > Responder::kBacklogBytesMax) {
        end(fail(ErrorCode::ResourceExhausted, "the client is reading the response too slowly"));
        return false;
    }
    const bool is_last = (flags & kLast) != 0;
    if (is_last && !close()) {
        return false;
    }
    const bool sent = caller_->send(
        {.type = FrameType::Response,
         .flags = flags,
         .id = id_,
         .head = encode_head(ResponseFrameHead{.kind = std::move(frame.kind), .id = frame.id}),
         .body = std::move(frame.data)},
        gauge_
    );
    if (is_last) {
        forget();
    }
    return sent;
}

void InboundState::end(const Result<void>& result) {
    if (close()) {
        caller_->send({.type = FrameType::End, .id = id_, .head = encode_head(EndHead{result})});
        forget();
    }
}

void InboundState::forget() {
    caller_->forget(id_);
    std::function<void()> dropped;
    const std::lock_guard lock(mutex_);
    dropped = std::exchange(on_cancel_, nullptr);
}

void InboundState::cancel() {
    std::function<void()> callback;
    {
        // on_cancel() must not see a call that is over but not yet cancelled: it would drop its
        // callback.
        const std::lock_guard lock(mutex_);
        if (!close()) {
            return;
        }
        is_cancelled_ = true;
        callback = std::exchange(on_cancel_, nullptr);
    }
    if (callback) {
        callback();
    }
}

void InboundState::on_cancel(std::function<void()> callback) {
    {
        const std::lock_guard lock(mutex_);
        if (!is_cancelled_) {
            if (!is_over_) {
                on_cancel_ = std::move(callback);
            }
            return;
        }
    }
    callback();
}

void Caller::on_frame(const GrpcHandlers& handlers, PeerFrame frame, bool is_stopping) {
    if (frame.type == FrameType::Request) {
        begin_call(handlers, std::move(frame), is_stopping);
        return;
    }
    if (frame.type == FrameType::Cancel) {
        std::shared_ptr<InboundState> call;
        {
            const std::lock_guard lock(mutex_);
            if (const auto found = calls_.find(frame.id); found != calls_.end()) {
                call = std::move(found->second);
                calls_.erase(found);
            }
        }
        if (call) {
            call->cancel();
        }
    }
    // Ignore frame types from later versions, which do not expect a response to them.
}

void Caller::begin_call(const GrpcHandlers& handlers, PeerFrame frame, bool is_stopping) {
    const auto refuse = [&](ErrorCode code, const char* why) {
        send(
            {.type = FrameType::End,
             .id = frame.id,
             .head = encode_head(EndHead{std::unexpected(Error{code, why})})}
        );
    };
    auto head = decode_call(frame.head);
    if (!head || !handlers.on_call) {
        refuse(
            head ? ErrorCode::Unimplemented : ErrorCode::InvalidArgument,
            head ? "this agent is not a server" : "cannot decode the RPC request"
        );
        return;
    }
    if (is_stopping) {
        refuse(ErrorCode::Unavailable, "the server is stopping");
        return;
    }
    auto state = std::make_shared<InboundState>(shared_from_this(), frame.id);
    bool is_taken = false;
    {
        const std::lock_guard lock(mutex_);
        is_taken = calls_.size() < Inbound::kCallsMax && calls_.emplace(frame.id, state).second;
    }
    if (!is_taken) {
        refuse(ErrorCode::ResourceExhausted, "too many concurrent calls on this connection");
        return;
    }
    handlers.on_call(
        {.method = std::move(head->method),
         .request = std::move(frame.body),
         .peer = address_,
         .common_name = names_.empty() ? "" : names_.front(),
         .names = names_,
         .proof = std::move(head->proof)},
        std::make_shared<InboundResponder>(std::move(state))
    );
}

class InboundPeers final : public Inbound {
public:
    InboundPeers(const GrpcHandlers& handlers, std::shared_ptr<TlsIdentity> tls)
        : shared_(std::make_shared<Shared>(handlers)), tls_(std::move(tls)) {}
    ~InboundPeers() override { stop({}); }

    void accept(int fd, Purpose purpose) override {
        Reactor& reactor = purpose == Purpose::Messages ? Reactor::messages() : Reactor::calls();
        const std::string address = address_of(fd);
        std::uint64_t number = 0;
        {
            const std::lock_guard lock(shared_->mutex);
            if (shared_->is_stopping || shared_->open.size() >= kConnectionsMax) {
                ::close(fd);
                return;
            }
            number = shared_->next++;
            shared_->open.emplace(number, Entry{.reactor = &reactor});
        }
        const auto names = std::make_shared<std::vector<std::string>>();
        auto handshake = accept_handshake(
            reactor,
            fd,
            tls_,
            {.admit =
                 [shared = shared_,
                  names,
                  purpose](const Hello&, const std::vector<std::string>& certificate) {
                     *names = certificate;
                     return admit(shared->handlers, purpose, certificate);
                 },
             .done =
                 [shared = shared_, names, purpose, number, address, &reactor](
                     std::unique_ptr<Stream> stream, const Hello& hello
                 ) {
                     const auto caller = std::make_shared<Caller>(address, std::move(*names));
                     adopt(shared, number, reactor, std::move(stream), purpose, hello, caller);
                 }}
        );
        const std::lock_guard lock(shared_->mutex);
        if (const auto found = shared_->open.find(number); found != shared_->open.end()) {
            found->second.handshake = std::move(handshake);
        }
    }

    void stop(Duration grace) override {
        std::map<std::uint64_t, Entry> open;
        {
            std::unique_lock lock(shared_->mutex);
            shared_->is_stopping = true;
            open = shared_->open;
        }
        const Instant give_up = now() + grace;
        while (now() < give_up && std::ranges::any_of(open, [](const auto& one) {
                   return one.second.caller && one.second.caller->calls() > 0;
               })) {
            std::this_thread::sleep_for(std::chrono::milliseconds(1));
        }
        for (Reactor* reactor : {&Reactor::messages(), &Reactor::calls()}) {
            reactor->run_and_wait([&] {
                for (const auto& [number, entry] : open) {
                    if (entry.reactor == reactor) {
                        shared_->cut(number);
                    }
                }
            });
        }
    }

private:
    struct Entry {
        Reactor* reactor{nullptr};
        std::shared_ptr<Handshake> handshake{};
        std::shared_ptr<Caller> caller{};
    };
    /// State that pending callbacks may use after this object is destroyed.
    struct Shared {
        explicit Shared(const GrpcHandlers& h) : handlers(h) {}
        /// On the reactor of that connection.
        void cut(std::uint64_t number) {
            Entry entry;
            {
                const std::lock_guard lock(mutex);
                const auto found = open.find(number);
                if (found == open.end()) {
                    return;
                }
                entry = std::move(found->second);
                open.erase(found);
            }
            if (entry.handshake) {
                entry.handshake->cancel();
            }
            if (const auto connection = entry.caller ? entry.caller->connection() : nullptr) {
                connection->close({ErrorCode::Unavailable, "the server is stopping"});
            }
        }

        const GrpcHandlers& handlers;
        std::mutex mutex;
        bool is_stopping{false};
        std::map<std::uint64_t, Entry> open;
        std::uint64_t next{1};
    };

    static Result<void> admit(
        const GrpcHandlers& handlers, Purpose purpose, const std::vector<std::string>& names
    ) {
        if (purpose == Purpose::Calls) {
            return {};
        }
        if (!handlers.on_message) {
            return fail(ErrorCode::Unimplemented, "this agent is not a server");
        }
        return handlers.admit_messages ? handlers.admit_messages(names) : Result<void>();
    }

    static void adopt(
        const std::shared_ptr<Shared>& shared,
        std::uint64_t number,
        Reactor& reactor,
        std::unique_ptr<Stream> stream,
        Purpose purpose,
        const Hello& hello,
        const std::shared_ptr<Caller>& caller
    ) {
        bool is_wanted = false;
        {
            const std::lock_guard lock(shared->mutex);
            const auto found = shared->open.find(number);
            is_wanted = stream && found != shared->open.end();
            if (is_wanted) {
                found->second.handshake.reset();
                found->second.caller = caller;
            } else if (found != shared->open.end()) {
                shared->open.erase(found);
            }
        }
        if (!is_wanted) {
            return;
        }
        std::function<void(PeerFrame)> on_frame;
        if (purpose == Purpose::Messages) {
            if (shared->handlers.on_sender) {
                shared->handlers.on_sender(ServerId(hello.from), caller->address());
            }
            on_frame = [shared, from = ServerId(hello.from), channel = hello.channel](PeerFrame f) {
                if (f.type == FrameType::Message &&
                    channel <= static_cast<std::uint8_t>(env::Channel::Snapshot)) {
                    shared->handlers.on_message(
                        from, static_cast<env::Channel>(channel), std::move(f.body)
                    );
                }
            };
        } else {
            on_frame = [shared, caller](PeerFrame frame) {
                bool is_stopping = false;
                {
                    const std::lock_guard lock(shared->mutex);
                    is_stopping = shared->is_stopping;
                }
                caller->on_frame(shared->handlers, std::move(frame), is_stopping);
            };
        }
        const auto connection = std::make_shared<Connection>(
            reactor,
            std::move(stream),
            Connection::Handlers{
                .on_frame = std::move(on_frame),
                .on_end =
                    [shared, number, caller](const Error&) {
                        {
                            const std::lock_guard lock(shared->mutex);
                            shared->open.erase(number);
                        }
                        caller->on_end();
                    }
            }
        );
        caller->set_connection(connection);
        connection->start();
    }

    std::shared_ptr<Shared> shared_;
    std::shared_ptr<TlsIdentity> tls_;
};

}  // namespace

Result<std::unique_ptr<Inbound>> Inbound::create(
    const GrpcHandlers& handlers, const std::optional<TlsOptions>& tls
) {
    std::shared_ptr<TlsIdentity> identity;
    if (tls) {
        NL_TRY(identity, TlsIdentity::open(*tls));
    }
    return std::make_unique<InboundPeers>(handlers, std::move(identity));
}

}  // namespace nl::io::peer
