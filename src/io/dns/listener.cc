#include "io/dns/listener.h"

#include "io/clock.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <map>
#include <utility>
#include <vector>

namespace nl::io {
namespace {

using peer::Reactor;
using peer::SocketAddress;

constexpr std::size_t kBatch = 32;
/// The number of batches to process before yielding the thread.
constexpr int kBatchesAtOnce = 16;
constexpr std::size_t kDnsResponseBufferBytes = 4096;
/// The socket buffer for datagrams that arrive while the thread is busy.
constexpr int kReceiveBuffer = 1 << 20;
/// The maximum number of unsent response bytes per connection.
constexpr std::size_t kMaxUnsent = 1U << 20;

Error socket_error(const std::string& address, int error) {
    const ErrorCode code =
        error == EACCES || error == EPERM ? ErrorCode::PermissionDenied : ErrorCode::Unavailable;
    return {code, fmt::format("{}: {}", address, std::strerror(error))};
}

Result<int> bound_socket(const SocketAddress& at, int type, const std::string& name) {
    const int fd = ::socket(at.storage.ss_family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return std::unexpected(socket_error(name, errno));
    }
    const int on = 1;
    const bool v6 = at.storage.ss_family == AF_INET6;
    ::setsockopt(
        fd, v6 ? IPPROTO_IPV6 : IPPROTO_IP, v6 ? IPV6_FREEBIND : IP_FREEBIND, &on, sizeof on
    );
    if (v6) {
        ::setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof on);
    }
    if (type == SOCK_STREAM) {
        ::setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    } else {
        ::setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &kReceiveBuffer, sizeof kReceiveBuffer);
    }
    if (::bind(fd, at.get(), at.size) != 0 ||
        (type == SOCK_STREAM && ::listen(fd, SOMAXCONN) != 0)) {
        const int error = errno;
        ::close(fd);
        return std::unexpected(socket_error(name, error));
    }
    return fd;
}

SocketAddress address_of(int fd) {
    SocketAddress out;
    out.size = sizeof out.storage;
    ::getsockname(fd, out.get(), &out.size);
    return out;
}

void set_port(SocketAddress& address, const SocketAddress& from) {
    // Both families have the port at the same place.
    sockaddr_in port{};
    std::memcpy(&port, &from.storage, sizeof port);
    sockaddr_in to{};
    std::memcpy(&to, &address.storage, sizeof to);
    to.sin_port = port.sin_port;
    std::memcpy(&address.storage, &to, sizeof to);
}

/// The number of attempts to find an ephemeral port.
constexpr int kPortTriesMax = 16;

struct Sockets {
    int udp;
    int tcp;
};

Result<Sockets> bind_both(SocketAddress at, const std::string& name) {
    NL_TRY(const int udp, bound_socket(at, SOCK_DGRAM, name));
    set_port(at, address_of(udp));
    const auto tcp = bound_socket(at, SOCK_STREAM, name);
    if (!tcp) {
        ::close(udp);
        return std::unexpected(tcp.error());
    }
    return Sockets{udp, *tcp};
}

/// State shared by both transports. It lives as long as either is watched.
struct Shared {
    Reactor& reactor;
    DnsListener::Handler handler;
    /// Accessed only on the reactor's thread.
    bool stopped{false};
};

// ---- UDP

class Datagrams final : public Reactor::Watcher, public std::enable_shared_from_this<Datagrams> {
public:
    Datagrams(std::shared_ptr<Shared> shared, int fd) : shared_(std::move(shared)), fd_(fd) {
        for (std::size_t i = 0; i < kBatch; ++i) {
            in_pieces_[i] = {in_[i].data(), in_[i].size()};
            in_heads_[i].msg_hdr.msg_iov = &in_pieces_[i];
            in_heads_[i].msg_hdr.msg_iovlen = 1;
        }
    }
    ~Datagrams() override { ::close(fd_); }
    int fd() const { return fd_; }

    void on_ready(std::uint32_t events) override {
        if ((events & EPOLLIN) != 0) {
            receive();
        }
    }
    void send(const SocketAddress& to, BytesView message) const {
        // Drop the response if the socket is full, because the client will retry.
        static_cast<void>(::sendto(fd_, message.data(), message.size(), 0, to.get(), to.size));
    }

private:
    void receive() {
        for (int i = 0; i < kBatchesAtOnce; ++i) {
            if (shared_->stopped) {
                return;
            }
            for (std::size_t k = 0; k < kBatch; ++k) {
                in_heads_[k].msg_hdr.msg_name = from_[k].get();
                in_heads_[k].msg_hdr.msg_namelen = sizeof from_[k].storage;
            }
            const int count = ::recvmmsg(fd_, in_heads_.data(), kBatch, 0, nullptr);
            if (count < 0 && errno == EINTR) {
                continue;
            }
            if (count <= 0) {
                // This call consumed an ICMP error, and more datagrams may follow it.
                if (count < 0 && errno != EAGAIN) {
                    continue;
                }
                return;
            }
            answer_batch(static_cast<std::size_t>(count));
        }
        shared_->reactor.post([self = shared_from_this()] { self->receive(); });
    }

    void answer_batch(std::size_t count) {
        std::size_t out = 0;
        for (std::size_t i = 0; i < count; ++i) {
            from_[i].size = in_heads_[i].msg_hdr.msg_namelen;
            const bool whole = (in_heads_[i].msg_hdr.msg_flags & MSG_TRUNC) == 0;
            const BytesView reply = shared_->handler(
                whole ? BytesView(in_[i].data(), in_heads_[i].msg_len) : BytesView(),
                DnsClient{.address = from_[i]}
            );
            if (reply.empty() || reply.size() > kDnsResponseBufferBytes) {
                continue;
            }
            std::memcpy(out_[out].data(), reply.data(), reply.size());
            out_pieces_[out] = {out_[out].data(), reply.size()};
            out_heads_[out] = {};
            out_heads_[out].msg_hdr.msg_iov = &out_pieces_[out];
            out_heads_[out].msg_hdr.msg_iovlen = 1;
            out_heads_[out].msg_hdr.msg_name = from_[i].get();
            out_heads_[out].msg_hdr.msg_namelen = from_[i].size;
            ++out;
        }
        for (std::size_t sent = 0; sent < out;) {
            const int now =
                ::sendmmsg(fd_, out_heads_.data() + sent, static_cast<unsigned>(out - sent), 0);
            // Skip only the datagram that failed.
            sent += now > 0 ? static_cast<std::size_t>(now) : 1;
        }
    }

    std::shared_ptr<Shared> shared_;
    int fd_;
    std::array<std::array<char, kMaxDnsQuestion>, kBatch> in_{};
    std::array<iovec, kBatch> in_pieces_{};
    std::array<mmsghdr, kBatch> in_heads_{};
    std::array<SocketAddress, kBatch> from_{};
    std::array<std::array<char, kDnsResponseBufferBytes>, kBatch> out_{};
    std::array<iovec, kBatch> out_pieces_{};
    std::array<mmsghdr, kBatch> out_heads_{};
};

// ---- TCP

class Connection final : public Reactor::Watcher {
public:
    using Closed = std::function<void(std::uint64_t)>;

    Connection(
        std::shared_ptr<Shared> shared, int fd, SocketAddress from, std::uint64_t id, Closed closed
    )
        : shared_(std::move(shared)), fd_(fd), client_{from, id}, closed_(std::move(closed)) {}
    ~Connection() override { ::close(fd_); }
    int fd() const { return fd_; }
    Instant heard() const { return heard_; }
    void set_watch(Reactor::WatchId watch) { watch_ = watch; }
    Reactor::WatchId watch() const { return watch_; }

    void on_ready(std::uint32_t events) override {
        if ((events & EPOLLOUT) != 0) {
            write();
        }
        if ((events & (EPOLLIN | EPOLLHUP | EPOLLERR | EPOLLRDHUP)) != 0) {
            readable_ = true;
        }
        serve_pending();
    }

    void send(BytesView message) {
        waiting_ -= waiting_ > 0 ? 1 : 0;
        queue(message);
        write();
        serve_pending();
    }

private:
    void queue(BytesView message) {
        out_.push_back(static_cast<char>(message.size() >> 8 & 0xff));
        out_.push_back(static_cast<char>(message.size() & 0xff));
        out_ += message;
    }

    /// Serves queries until the input is drained or too many are pending.
    void serve_pending() {
        if (working_) {
            return;
        }
        working_ = true;
        while (!over_ && serve_one()) {
        }
        working_ = false;
        write();
        if (over_ || (ended_ && waiting_ == 0 && out_.empty())) {
            // This must come last, because it may destroy the connection.
            std::exchange(closed_, [](std::uint64_t) {})(client_.connection);
        }
    }

    bool serve_one() {
        if (waiting_ >= kMaxDnsPipelined || out_.size() > kMaxUnsent) {
            return false;
        }
        if (in_.size() >= 2) {
            const std::size_t size =
                static_cast<unsigned char>(in_[0]) * 256U + static_cast<unsigned char>(in_[1]);
            if (size > kMaxDnsQuestion) {
                static_cast<void>(shared_->handler({}, client_));
                over_ = true;
                return false;
            }
            if (in_.size() >= 2 + size) {
                heard_ = io::now();
                const std::string message = in_.substr(2, size);
                in_.erase(0, 2 + size);
                ++waiting_;
                if (const BytesView reply = shared_->handler(message, client_); !reply.empty()) {
                    --waiting_;
                    queue(reply);
                }
                return true;
            }
        }
        if (!readable_ || ended_) {
            return false;
        }
        std::array<char, 4096> room{};
        const ssize_t count = ::recv(fd_, room.data(), room.size(), 0);
        if (count > 0) {
            in_.append(room.data(), static_cast<std::size_t>(count));
            return true;
        }
        if (count < 0 && errno == EINTR) {
            return true;
        }
        readable_ = false;
        ended_ = count == 0;
        over_ = count < 0 && errno != EAGAIN;
        return false;
    }

    void write() {
        while (!out_.empty()) {
            const ssize_t count = ::send(fd_, out_.data(), out_.size(), MSG_NOSIGNAL);
            if (count < 0 && errno == EINTR) {
                continue;
            }
            if (count <= 0) {
                over_ = over_ || errno != EAGAIN;
                return;
            }
            out_.erase(0, static_cast<std::size_t>(count));
        }
    }

    std::shared_ptr<Shared> shared_;
    int fd_;
    DnsClient client_;
    Closed closed_;
    Reactor::WatchId watch_{0};
    Instant heard_{io::now()};
    std::string in_;
    std::string out_;
    std::size_t waiting_{0};
    bool readable_{false};
    /// The client has closed its side. Pending queries still get responses.
    bool ended_{false};
    bool over_{false};
    bool working_{false};
};

class Streams final : public Reactor::Watcher, public std::enable_shared_from_this<Streams> {
public:
    Streams(std::shared_ptr<Shared> shared, int fd) : shared_(std::move(shared)), fd_(fd) {}
    ~Streams() override { ::close(fd_); }
    int fd() const { return fd_; }

    void on_ready(std::uint32_t) override { accept_all(); }

    void answer(const DnsClient& client, BytesView message) {
        if (const auto at = connections_.find(client.connection); at != connections_.end()) {
            const std::shared_ptr<Connection> kept = at->second;
            kept->send(message);
        }
    }
    void close_all() {
        for (const auto& [id, connection] : std::exchange(connections_, {})) {
            shared_->reactor.unwatch(connection->fd(), connection->watch());
        }
        shared_->reactor.cancel(timer_);
    }

private:
    void accept_all() {
        starved_ = false;
        while (!shared_->stopped && connections_.size() < kMaxDnsConnections) {
            SocketAddress from;
            from.size = sizeof from.storage;
            const int fd = ::accept4(fd_, from.get(), &from.size, SOCK_NONBLOCK | SOCK_CLOEXEC);
            if (fd < 0) {
                if (errno == EINTR || errno == ECONNABORTED) {
                    continue;
                }
                // No event signals that descriptors are available again, so retry later.
                starved_ = errno != EAGAIN;
                break;
            }
            const int on = 1;
            ::setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
            const std::uint64_t id = next_++;
            const auto connection = std::make_shared<Connection>(
                shared_,
                fd,
                from,
                id,
                [weak = weak_from_this()](std::uint64_t closed) {
                    if (const auto self = weak.lock()) {
                        self->close(closed);
                    }
                }
            );
            connections_.emplace(id, connection);
            connection->set_watch(shared_->reactor.watch(fd, connection));
            if (connection->watch() == 0) {
                connections_.erase(id);
            }
        }
        arm();
    }

    void close(std::uint64_t id) {
        const auto at = connections_.find(id);
        if (at == connections_.end()) {
            return;
        }
        const std::shared_ptr<Connection> kept = at->second;
        connections_.erase(at);
        shared_->reactor.unwatch(kept->fd(), kept->watch());
        // A slot is free. Accept outside the closing connection's callback.
        shared_->reactor.post([self = shared_from_this()] { self->accept_all(); });
    }

    void arm() {
        if (timer_ != 0 || (connections_.empty() && !starved_) || shared_->stopped) {
            return;
        }
        timer_ = shared_->reactor.run_at(io::now() + kDnsIdleTime / 4, [weak = weak_from_this()] {
            if (const auto self = weak.lock()) {
                self->timer_ = 0;
                self->close_idle();
            }
        });
    }

    void close_idle() {
        std::vector<std::uint64_t> idle;
        for (const auto& [id, connection] : connections_) {
            if (connection->heard() + kDnsIdleTime <= io::now()) {
                idle.push_back(id);
            }
        }
        for (const std::uint64_t id : idle) {
            close(id);
        }
        accept_all();
    }

    std::shared_ptr<Shared> shared_;
    int fd_;
    std::uint64_t next_{1};
    std::map<std::uint64_t, std::shared_ptr<Connection>> connections_;
    Reactor::TimerId timer_{0};
    bool starved_{false};
};

class DnsListenerImpl final : public DnsListener {
public:
    DnsListenerImpl(std::shared_ptr<Shared> shared, int udp, int tcp, std::string address)
        : shared_(std::move(shared)),
          datagrams_(std::make_shared<Datagrams>(shared_, udp)),
          streams_(std::make_shared<Streams>(shared_, tcp)),
          address_(std::move(address)) {}

    ~DnsListenerImpl() override {
        shared_->reactor.run_and_wait([this] {
            shared_->stopped = true;
            unwatch();
            streams_->close_all();
            // The handler's captures may be destroyed along with this listener.
            shared_->handler = [](BytesView, const DnsClient&) { return BytesView(); };
        });
    }

    bool watch() {
        udp_watch_ = shared_->reactor.watch(datagrams_->fd(), datagrams_);
        tcp_watch_ = shared_->reactor.watch(streams_->fd(), streams_);
        return udp_watch_ != 0 && tcp_watch_ != 0;
    }

    DnsSockets stop_reading() override {
        unwatch();
        return {datagrams_->fd(), streams_->fd()};
    }

    void answer(const DnsClient& client, BytesView message) override {
        if (client.connection == 0) {
            datagrams_->send(client.address, message);
        } else {
            streams_->answer(client, message);
        }
    }
    std::string address() const override { return address_; }

private:
    void unwatch() {
        if (udp_watch_ != 0) {
            shared_->reactor.unwatch(datagrams_->fd(), std::exchange(udp_watch_, 0));
        }
        if (tcp_watch_ != 0) {
            shared_->reactor.unwatch(streams_->fd(), std::exchange(tcp_watch_, 0));
        }
    }

    std::shared_ptr<Shared> shared_;
    std::shared_ptr<Datagrams> datagrams_;
    std::shared_ptr<Streams> streams_;
    std::string address_;
    Reactor::WatchId udp_watch_{0};
    Reactor::WatchId tcp_watch_{0};
};

}  // namespace

Result<std::unique_ptr<DnsListener>> DnsListener::open(
    peer::Reactor& reactor, const std::string& address, Handler handler
) {
    auto found = peer::resolve(address, peer::LookUp::Listen);
    if (!found || found->empty()) {
        return fail(ErrorCode::InvalidArgument, "invalid listen address \"{}\"", address);
    }
    Result<Sockets> bound = bind_both(found->front(), address);
    // A free UDP port may still be in use for TCP.
    for (int tries = 1; !bound && address.ends_with(":0") && tries < kPortTriesMax; ++tries) {
        bound = bind_both(found->front(), address);
    }
    NL_TRY(const Sockets sockets, std::move(bound));
    return adopt(reactor, {sockets.udp, sockets.tcp}, std::move(handler));
}

Result<std::unique_ptr<DnsListener>> DnsListener::adopt(
    peer::Reactor& reactor, DnsSockets sockets, Handler handler
) {
    const std::string address = peer::to_text(address_of(sockets.udp));
    auto out = std::make_unique<DnsListenerImpl>(
        std::make_shared<Shared>(reactor, std::move(handler)), sockets.udp, sockets.tcp, address
    );
    if (!out->watch()) {
        return fail(
            ErrorCode::Unavailable,
            "cannot register the listener on {} with the event loop",
            address
        );
    }
    return out;
}

}  // namespace nl::io
