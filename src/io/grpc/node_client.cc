#include "io/grpc/node_client.h"

#include "base/check.h"
#include "io/clock.h"
#include "io/entropy.h"
#include "io/session/reconnect_backoff.h"
#include "io/session/session_stream.h"

#include <algorithm>
#include <condition_variable>
#include <mutex>
#include <utility>

namespace nl::io {

namespace {

/// The state outlives the client until its stream has ended.
class Session : public std::enable_shared_from_this<Session> {
public:
    Session(SessionRoute route, std::vector<std::string> servers, NodeClient::Handlers handlers)
        : route_(std::move(route)), servers_(std::move(servers)), handlers_(std::move(handlers)) {}

    void connect() {
        const std::lock_guard lock(mutex_);
        if (is_stopped_ || is_busy_) {
            return;
        }
        if (servers_.empty()) {
            retry_after(ReconnectBackoff::kWaitMax);
            return;
        }
        is_chosen_ = false;
        server_ = servers_[next_ % servers_.size()];
        is_busy_ = true;
        const auto self = shared_from_this();
        // Giving up on a server that is busy with the others would only add to its work.
        route_.patience = pace_.cluster_reconnect_time();
        stream_ = open_session(
            route_,
            server_,
            {.on_open = [self] { self->on_open(); },
             .on_frame =
                 [self](Frame frame) {
                     if (self->handlers_.on_frame) {
                         self->handlers_.on_frame(std::move(frame));
                     }
                 },
             .on_end = [self](const Error& error) { self->on_end(error); }},
            [self](std::uint64_t sessions) {
                const std::lock_guard served(self->mutex_);
                self->pace_.served(sessions);
            }
        );
    }

    bool send(Frame frame) {
        const std::lock_guard lock(mutex_);
        if (!is_up_ || !stream_) {
            return false;
        }
        if (stream_->backlog_bytes() + frame.data.size() > NodeClient::kBacklogBytesMax) {
            stream_->cancel();
            return false;
        }
        return stream_->send({.frame = std::move(frame)});
    }
    std::size_t backlog() const {
        const std::lock_guard lock(mutex_);
        return stream_ ? stream_->backlog_bytes() : 0;
    }
    void set_servers(std::vector<std::string> servers) {
        const std::lock_guard lock(mutex_);
        servers_ = std::move(servers);
        // Stay where we are; only the order of the next tries changes.
        const auto present = std::ranges::find(servers_, server_);
        next_ =
            present == servers_.end() ? 0 : static_cast<std::size_t>(present - servers_.begin());
    }
    void prefer(const std::string& server) {
        const std::lock_guard lock(mutex_);
        if (server_ == server && stream_) {
            return;
        }
        auto at = std::ranges::find(servers_, server);
        if (at == servers_.end()) {
            at = servers_.insert(servers_.begin(), server);
        }
        next_ = static_cast<std::size_t>(at - servers_.begin());
        is_chosen_ = true;
        if (stream_) {
            stream_->cancel();
        } else {
            retry_after(Duration{});
        }
    }
    std::string connected_to() const {
        const std::lock_guard lock(mutex_);
        return is_up_ ? server_ : std::string();
    }
    void stop() {
        std::unique_lock lock(mutex_);
        is_stopped_ = true;
        if (stream_) {
            stream_->cancel();
        }
        node_reactor().cancel(retry_);
        quiet_.wait(lock, [&] { return !is_busy_; });
        handlers_ = {};
    }

private:
    void on_open() {
        std::string server;
        {
            const std::lock_guard lock(mutex_);
            is_up_ = true;
            pace_.reached();
            server = server_;
            if (is_stopped_) {
                return;
            }
        }
        if (handlers_.on_connect) {
            handlers_.on_connect(server);
        }
    }

    void on_end(const Error& error) {
        std::string server;
        bool tell = false;
        {
            const std::lock_guard lock(mutex_);
            is_up_ = false;
            stream_.reset();
            server = server_;
            tell = !is_stopped_;
        }
        if (tell && handlers_.on_disconnect) {
            handlers_.on_disconnect(server, error);
        }
        const std::lock_guard lock(mutex_);
        if (!is_stopped_) {
            if (std::exchange(is_chosen_, false)) {
                retry_after(Duration{});
            } else {
                ++next_;
                retry_after(pace_.next_wait(servers_.size()));
            }
        }
        is_busy_ = false;
        quiet_.notify_all();
    }

    /// With mutex_ held. In place of a try that waits already.
    void retry_after(Duration wait) {
        node_reactor().cancel(retry_);
        retry_ = node_reactor().run_at(now() + wait, [weak = weak_from_this()] {
            if (const auto self = weak.lock()) {
                self->connect();
            }
        });
    }

    mutable std::mutex mutex_;
    SessionRoute route_;
    std::condition_variable quiet_;
    std::vector<std::string> servers_;
    NodeClient::Handlers handlers_;
    std::size_t next_{0};
    std::string server_;
    std::shared_ptr<ClientStream> stream_;
    peer::Reactor::TimerId retry_{0};
    ReconnectBackoff pace_{random_seed()};
    /// From the beginning of a try until its end has been told.
    bool is_busy_{false};
    bool is_up_{false};
    bool is_chosen_{false};
    bool is_stopped_{false};
};

class NodeConnection final : public NodeClient {
public:
    explicit NodeConnection(std::shared_ptr<Session> session) : session_(std::move(session)) {
        session_->connect();
    }
    ~NodeConnection() override { session_->stop(); }

    bool send(Frame frame) override { return session_->send(std::move(frame)); }
    std::size_t backlog() const override { return session_->backlog(); }
    void set_servers(std::vector<std::string> servers) override {
        session_->set_servers(std::move(servers));
    }
    void prefer(const std::string& server) override { session_->prefer(server); }
    std::string connected_to() const override { return session_->connected_to(); }

private:
    std::shared_ptr<Session> session_;
};

}  // namespace

Result<std::unique_ptr<NodeClient>> NodeClient::start(Options options, Handlers handlers) {
    SessionRoute route;
    NL_TRY(route.settings, make_channel_settings(options.tls));
    if (options.tls) {
        NL_TRY(route.tls, peer::TlsIdentity::open(*options.tls));
    }
    return std::make_unique<NodeConnection>(
        std::make_shared<Session>(std::move(route), std::move(options.servers), std::move(handlers))
    );
}

}  // namespace nl::io
