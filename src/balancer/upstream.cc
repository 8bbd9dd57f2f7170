#include "balancer/upstream.h"

#include "balancer/http2_upstream.h"
#include "balancer/session.h"
#include "io/clock.h"
#include "io/router_socket.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

namespace nl::balancer {
namespace {

/// Trying a silent instance delays a request, so that is done less often than after a refusal.
constexpr std::uint32_t kFailuresOfSilence = 3;
/// Linux's highest value. The sessions decide when to give a connection up.
constexpr int kKeepaliveProbesMax = 127;
/// Linux's default.
constexpr int kUsualKeepaliveSeconds = 7200;

void set_tcp_option(int fd, int option, int value) {
    ::setsockopt(fd, IPPROTO_TCP, option, &value, sizeof value);
}

}  // namespace

bool may_connect(const io::peer::SocketAddress& address, bool is_local) {
    in6_addr at{};
    if (address.storage.ss_family == AF_INET) {
        sockaddr_in v4{};
        std::memcpy(&v4, &address.storage, sizeof v4);
        at.s6_addr[10] = at.s6_addr[11] = 0xff;
        std::memcpy(&at.s6_addr[12], &v4.sin_addr, sizeof v4.sin_addr);
    } else {
        sockaddr_in6 v6{};
        std::memcpy(&v6, &address.storage, sizeof v6);
        at = v6.sin6_addr;
    }
    if (IN6_IS_ADDR_V4MAPPED(&at)) {
        constexpr std::uint8_t kFirstMulticast = 224;
        const std::uint8_t first = at.s6_addr[12];
        const bool is_link_local = first == 169 && at.s6_addr[13] == 254;
        const bool is_own = first == 127 || first == 0;
        return is_own ? is_local : !is_link_local && first < kFirstMulticast;
    }
    if (IN6_IS_ADDR_LOOPBACK(&at) || IN6_IS_ADDR_UNSPECIFIED(&at)) {
        return is_local;
    }
    return !IN6_IS_ADDR_LINKLOCAL(&at) && !IN6_IS_ADDR_MULTICAST(&at);
}

void Backend::note_silence(Instant now) {
    silent_at = now;
    if (load.backoff_until <= now) {
        load.failures = std::max(load.failures, kFailuresOfSilence);
        routing::note_failure(load, now);
    }
    drop_idle();
}

void Backend::drop_idle() {
    drop_idle_since(Instant::max());
}

void Backend::drop_idle_since(Instant then) {
    // Closing a connection may drop its last reference.
    std::vector<std::shared_ptr<Upstream>> old;
    std::erase_if(idle, [&](std::shared_ptr<Upstream>& one) {
        const bool is_old = one->idle_since_ <= then;
        if (is_old) {
            old.push_back(std::move(one));
        }
        return is_old;
    });
    for (const auto& one : old) {
        one->close();
    }
}

std::shared_ptr<Upstream> Upstream::open(
    io::peer::Reactor& reactor, const std::shared_ptr<Backend>& backend, Reuse reuse, bool is_http2
) {
    const auto latest =
        std::find_if(backend->idle.rbegin(), backend->idle.rend(), [&](const auto& one) {
            return (one->http2_ != nullptr) == is_http2;
        });
    if (reuse != Reuse::None && latest != backend->idle.rend()) {
        const Duration since = io::now() - (*latest)->idle_since_;
        if (since < (reuse == Reuse::Any ? Backend::kIdleTime : Backend::kFreshTime)) {
            auto out = std::move(*latest);
            backend->idle.erase(std::prev(latest.base()));
            out->is_reused_ = true;
            return out;
        }
    }
    if (!backend->address) {
        return nullptr;
    }
    const io::peer::SocketAddress& address = *backend->address;
    constexpr int kType = SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC;
    const int fd = backend->target.is_private
                       ? io::open_router_socket(address.storage.ss_family, kType)
                       : ::socket(address.storage.ss_family, kType, 0);
    if (fd < 0) {
        return nullptr;
    }
    auto out = std::make_shared<Upstream>(reactor, backend, fd, is_http2);
    const int on = 1;
    ::setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    ::setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
    if (::connect(fd, address.get(), address.size) != 0 && errno != EINPROGRESS) {
        return nullptr;
    }
    out->watch_ = reactor.watch(fd, out);
    return out->watch_ == 0 ? nullptr : out;
}

Upstream::Upstream(
    io::peer::Reactor& reactor, std::shared_ptr<Backend> backend, int fd, bool is_http2
)
    : reactor_(reactor), backend_(std::move(backend)), fd_(fd), link_(make_stream(is_http2)) {}

std::unique_ptr<io::peer::Stream> Upstream::make_stream(bool is_http2) {
    if (!is_http2) {
        return io::peer::Stream::plain(fd_);
    }
    // This is the highest max_header_size. The session applies the configured one.
    auto stream = std::make_unique<Http2Upstream>(fd_, std::size_t{1} << 20);
    http2_ = stream.get();
    return stream;
}

void Upstream::serve(Session& session) {
    session_ = &session;
    serving_since_ = io::now();
    if (http2_ != nullptr) {
        http2_->start_request();
    }
    ++backend_->load.in_flight;
}

void Upstream::release(bool reusable) {
    session_ = nullptr;
    --backend_->load.in_flight;
    reusable = reusable && (http2_ == nullptr || http2_->is_reusable());
    if (reusable && backend_->is_listed && backend_->idle.size() < Backend::kIdleMax) {
        idle_since_ = io::now();
        backend_->idle.push_back(shared_from_this());
    } else {
        close();
    }
}

void Upstream::close() {
    if (watch_ != 0) {
        reactor_.unwatch(fd_, std::exchange(watch_, 0));
    }
}

routing::Silence Upstream::probe(Instant now) {
    routing::Silence out;
    tcp_info info{};
    socklen_t size = sizeof info;
    if (state_ == State::Open && ::getsockopt(fd_, IPPROTO_TCP, TCP_INFO, &info, &size) == 0) {
        if (!std::exchange(is_probing_, true)) {
            const auto every = static_cast<int>(routing::kSilenceProbeInterval.ms() / 1000);
            set_tcp_option(fd_, TCP_KEEPCNT, kKeepaliveProbesMax);
            set_tcp_option(fd_, TCP_KEEPINTVL, every);
            set_tcp_option(fd_, TCP_KEEPIDLE, every);
        }
        const std::uint32_t ago = std::min(info.tcpi_last_ack_recv, info.tcpi_last_data_recv);
        backend_->heard_at = std::max(backend_->heard_at, now - milliseconds(ago));
        out.retransmissions = info.tcpi_retransmits;
        out.probes = info.tcpi_probes;
    }
    out.quiet = now - std::max(serving_since_, backend_->heard_at);
    out.is_suspected = backend_->is_suspected();
    return out;
}

void Upstream::stop_probing() {
    if (std::exchange(is_probing_, false)) {
        set_tcp_option(fd_, TCP_KEEPIDLE, kUsualKeepaliveSeconds);
    }
}

void Upstream::discard_unsent() const {
    const ::linger at_once{.l_onoff = 1, .l_linger = 0};
    ::setsockopt(fd_, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
}

void Upstream::on_ready(std::uint32_t events) {
    if (state_ == State::Connecting) {
        int error = 0;
        socklen_t size = sizeof error;
        ::getsockopt(fd_, SOL_SOCKET, SO_ERROR, &error, &size);
        if (error != 0 || (events & EPOLLERR) != 0) {
            state_ = State::Failed;
        } else if ((events & EPOLLOUT) != 0) {
            state_ = State::Open;
        }
    }
    if (state_ == State::Open && (events & EPOLLERR) == 0) {
        backend_->heard_at = io::now();
    }
    link_.on_events(http2_ != nullptr ? http2_->on_events(events) : events);
    const bool is_stale = http2_ != nullptr ? !http2_->is_reusable()
                                            : (events & ~static_cast<std::uint32_t>(EPOLLOUT)) != 0;
    if (session_ != nullptr) {
        session_->advance();
    } else if (is_stale && watch_ != 0) {
        // The instance closed the idle connection or sent unsolicited data.
        const auto self = shared_from_this();
        std::erase(backend_->idle, self);
        close();
    }
}

}  // namespace nl::balancer
