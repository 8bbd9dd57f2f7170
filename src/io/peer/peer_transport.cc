#include "io/peer/peer_transport.h"

#include "io/clock.h"
#include "io/grpc/grpc_transport.h"
#include "io/log.h"
#include "io/peer/connection.h"
#include "io/peer/handshake.h"

#include <algorithm>
#include <atomic>
#include <deque>
#include <set>
#include <utility>
#include <vector>

namespace nl::io {

struct PeerTransport::Shared {
    Options options;
    /// Null without TLS.
    std::shared_ptr<peer::TlsIdentity> tls;
    std::unique_ptr<GrpcTransport> grpc;

    std::atomic<std::uint64_t> sent{0};
    std::atomic<std::uint64_t> dropped{0};
    std::atomic<std::uint64_t> connects{0};
    std::atomic<std::size_t> connected{0};
    std::atomic<std::uint64_t> over_grpc{0};

    std::mutex mutex;
    /// Links that use the gRPC fallback. gRPC connects only to their servers.
    std::set<Key> grpc_links;

    void use_grpc(const Key& key, const std::string& address) {
        const std::lock_guard lock(mutex);
        grpc_links.insert(key);
        grpc->set_address(key.server, address);
    }
    void leave_grpc(const Key& key) {
        const std::lock_guard lock(mutex);
        const auto is_same_server = [&](const Key& one) { return one.server == key.server; };
        if (grpc_links.erase(key) > 0 && std::ranges::none_of(grpc_links, is_same_server)) {
            grpc->set_address(key.server, "");
        }
    }
};

/// One connection that reconnects automatically.
class PeerTransport::Link : public std::enable_shared_from_this<Link> {
public:
    Link(std::shared_ptr<Shared> shared, Key key, std::string address)
        : shared_(std::move(shared)), key_(key), address_(std::move(address)) {}

    void connect() {
        const std::lock_guard lock(mutex_);
        if (is_stopped_) {
            return;
        }
        handshake_ = peer::dial(
            reactor(),
            {.address = address_,
             .purpose = peer::Purpose::Messages,
             .hello =
                 {.from = shared_->options.self.value,
                  .channel = static_cast<std::uint8_t>(key_.channel)},
             .tls = shared_->tls,
             .expected_name = {}},
            [self = shared_from_this()](peer::DialResult dialled) {
                self->on_dialled(std::move(dialled));
            }
        );
    }

    void send(Bytes message) {
        std::shared_ptr<peer::Connection> connection;
        {
            const std::lock_guard lock(mutex_);
            if (is_stopped_) {
                return;
            }
            connection = connection_;
            if (!connection && !is_over_grpc_) {
                if (waiting_.size() == kUnconnectedMessagesMax) {
                    waiting_.pop_front();
                    ++shared_->dropped;
                }
                waiting_.push_back(std::move(message));
                return;
            }
        }
        if (connection) {
            send_on(*connection, std::move(message));
        } else {
            ++shared_->over_grpc;
            shared_->grpc->send(key_.server, key_.channel, std::move(message));
        }
    }

    /// On the reactor's thread.
    void stop() {
        std::shared_ptr<peer::Connection> connection;
        std::shared_ptr<peer::Handshake> handshake;
        {
            const std::lock_guard lock(mutex_);
            is_stopped_ = true;
            shared_->dropped += waiting_.size();
            waiting_.clear();
            connection = std::move(connection_);
            handshake = std::move(handshake_);
        }
        if (handshake) {
            handshake->cancel();
        }
        if (connection) {
            connection->close({ErrorCode::Cancelled, "the connection is no longer needed"});
        }
        reactor().cancel(retry_);
        shared_->leave_grpc(key_);
    }
    static peer::Reactor& reactor() { return peer::Reactor::messages(); }

private:
    void send_on(peer::Connection& connection, Bytes message) {
        const bool fits = connection.queued_frames() < kQueuedMessagesMax &&
                          connection.queued_bytes() + message.size() <= kQueuedBytesMax;
        if (fits &&
            connection.send({.type = peer::FrameType::Message, .body = std::move(message)})) {
            ++shared_->sent;
        } else {
            ++shared_->dropped;
        }
    }

    void on_dialled(peer::DialResult dialled) {
        using Outcome = peer::DialResult::Outcome;
        if (dialled.outcome == Outcome::Connected) {
            on_connected(std::move(dialled.stream));
            return;
        }
        log_debug("transport", "cannot connect to {}: {}", address_, dialled.error.message);
        if (dialled.outcome == Outcome::UnsupportedProtocol) {
            fall_back_to_grpc();
        }
        bool is_over_grpc = false;
        {
            const std::lock_guard lock(mutex_);
            handshake_.reset();
            is_over_grpc = is_over_grpc_;
        }
        retry_in(is_over_grpc ? kProtocolProbeIntervalMs : kReconnectMaxMs);
    }

    void on_connected(std::unique_ptr<peer::Stream> stream) {
        auto connection = std::make_shared<peer::Connection>(
            reactor(),
            std::move(stream),
            peer::Connection::Handlers{
                .on_frame = [](const peer::PeerFrame&) {},
                .on_end = [self = shared_from_this()](const Error& error) { self->on_end(error); }
            }
        );
        std::deque<Bytes> waiting;
        bool is_wanted = false;
        {
            const std::lock_guard lock(mutex_);
            handshake_.reset();
            is_wanted = !is_stopped_;
            if (is_wanted) {
                connection_ = connection;
                is_over_grpc_ = false;
                waiting.swap(waiting_);
            }
        }
        if (!is_wanted) {
            return;
        }
        ++shared_->connects;
        ++shared_->connected;
        shared_->leave_grpc(key_);
        connection->start();
        for (Bytes& message : waiting) {
            send_on(*connection, std::move(message));
        }
    }

    void on_end(const Error& error) {
        --shared_->connected;
        {
            const std::lock_guard lock(mutex_);
            connection_.reset();
            if (is_stopped_) {
                return;
            }
        }
        log_debug("transport", "connection to {} closed: {}", address_, error.message);
        retry_in(kReconnectMinMs);
    }

    void fall_back_to_grpc() {
        std::deque<Bytes> waiting;
        {
            const std::lock_guard lock(mutex_);
            if (is_stopped_) {
                return;
            }
            is_over_grpc_ = true;
            waiting.swap(waiting_);
        }
        shared_->use_grpc(key_, address_);
        for (Bytes& message : waiting) {
            ++shared_->over_grpc;
            shared_->grpc->send(key_.server, key_.channel, std::move(message));
        }
    }

    void retry_in(std::int64_t ms) {
        retry_ = reactor().run_at(now() + milliseconds(ms), [self = shared_from_this()] {
            self->connect();
        });
    }

    std::shared_ptr<Shared> shared_;
    Key key_;
    std::string address_;
    /// Accessed only on the reactor's thread.
    peer::Reactor::TimerId retry_{0};

    std::mutex mutex_;
    std::shared_ptr<peer::Connection> connection_;
    std::shared_ptr<peer::Handshake> handshake_;
    std::deque<Bytes> waiting_;
    bool is_over_grpc_{false};
    bool is_stopped_{false};
};

Result<std::unique_ptr<PeerTransport>> PeerTransport::create(Options options) {
    auto shared = std::make_shared<Shared>();
    NL_TRY(shared->grpc, GrpcTransport::create({.self = options.self, .tls = options.tls}));
    if (options.tls) {
        NL_TRY(shared->tls, peer::TlsIdentity::open(*options.tls));
    }
    shared->options = std::move(options);
    return std::unique_ptr<PeerTransport>(new PeerTransport(std::move(shared)));
}

PeerTransport::PeerTransport(std::shared_ptr<Shared> shared) : shared_(std::move(shared)) {}

PeerTransport::~PeerTransport() {
    std::map<Key, std::shared_ptr<Link>> links;
    {
        const std::lock_guard lock(mutex_);
        links.swap(links_);
    }
    Link::reactor().run_and_wait([&] {
        for (const auto& [key, link] : links) {
            link->stop();
        }
    });
    // Shutting down gRPC can be slow, so do it outside the reactor's thread.
    shared_->grpc.reset();
}

std::shared_ptr<PeerTransport::Link> PeerTransport::link_to(Key key) {
    std::shared_ptr<Link> made;
    {
        const std::lock_guard lock(mutex_);
        const auto address = addresses_.find(key.server);
        if (address == addresses_.end()) {
            return nullptr;
        }
        auto& slot = links_[key];
        if (slot) {
            return slot;
        }
        slot = std::make_shared<Link>(shared_, key, address->second);
        made = slot;
    }
    made->connect();
    return made;
}

void PeerTransport::send(ServerId to, env::Channel channel, Bytes message) {
    const auto link = message.size() <= peer::kBodyBytesMax ? link_to({to, channel}) : nullptr;
    if (!link) {
        ++shared_->dropped;
        return;
    }
    link->send(std::move(message));
}

void PeerTransport::set_address(ServerId server, std::string address) {
    std::vector<std::shared_ptr<Link>> old;
    bool is_known = false;
    {
        const std::lock_guard lock(mutex_);
        const auto known = addresses_.find(server);
        if (known != addresses_.end() && known->second == address) {
            return;
        }
        for (auto it = links_.begin(); it != links_.end();) {
            if (it->first.server == server) {
                old.push_back(std::move(it->second));
                it = links_.erase(it);
            } else {
                ++it;
            }
        }
        if (address.empty()) {
            addresses_.erase(server);
        } else if (known != addresses_.end() || addresses_.size() < kPeersMax) {
            addresses_[server] = std::move(address);
            is_known = true;
        } else {
            log_warn("transport", "cannot add server {}: the limit is {} peers", server, kPeersMax);
        }
    }
    for (const auto& link : old) {
        Link::reactor().post([link] { link->stop(); });
    }
    if (is_known && server != shared_->options.self) {
        // Connections are made before they are needed: the first vote must not wait for them.
        link_to({server, env::Channel::Raft});
        link_to({server, env::Channel::Heartbeat});
    }
}

PeerTransport::Status PeerTransport::status() const {
    return {
        .sent = shared_->sent,
        .dropped = shared_->dropped,
        .connects = shared_->connects,
        .connected = shared_->connected,
        .over_grpc = shared_->over_grpc
    };
}

}  // namespace nl::io
