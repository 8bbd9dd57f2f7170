#include "balancer/proxy.h"

#include "balancer/worker.h"
#include "io/clock.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <thread>
#include <utility>

namespace nl::balancer {
namespace {

constexpr int kListenBacklog = 4'096;
constexpr std::chrono::milliseconds kPortPause{50};
constexpr std::chrono::milliseconds kDrainPollInterval{20};
/// The delay after accept runs out of descriptors or memory.
constexpr Duration kAcceptPause = milliseconds(100);
constexpr std::string_view kHttpsPort = "443";
/// If there is still no routing table after this time, clients get a 503.
constexpr Duration kRoutingTableTimeout = seconds(10);
/// A placeholder for a listener's port until it is bound.
constexpr std::int64_t kAsBound = -1;

/// Without the port, and without the brackets of IPv6.
std::string host_of(const std::string& address) {
    const std::string host = address.substr(0, address.rfind(':'));
    return host.starts_with('[') ? host.substr(1, host.size() - 2) : host;
}

Result<int> listen_on(const std::string& address) {
    NL_TRY(const auto found, io::peer::resolve(address, io::peer::LookUp::Listen));
    const io::peer::SocketAddress& at = found.front();
    const int fd = ::socket(at.storage.ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0) {
        return fail(ErrorCode::Unavailable, "{}", std::strerror(errno));
    }
    const int on = 1;
    const int off = 0;
    ::setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (at.storage.ss_family == AF_INET6) {
        ::setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
    }
    if (::bind(fd, at.get(), at.size) == 0 && ::listen(fd, kListenBacklog) == 0) {
        return fd;
    }
    const int error = errno;
    ::close(fd);
    return error == EADDRINUSE
               ? fail(ErrorCode::AlreadyExists, "the port is in use by another process")
               : fail(ErrorCode::Unavailable, "{}", std::strerror(error));
}

}  // namespace

class Proxy::Core {
public:
    explicit Core(ProxyOptions options) : shared_(std::move(options)) {
        for (int i = 0; i < std::max(1, shared_.options.threads); ++i) {
            workers_.push_back(std::make_shared<Worker>(shared_, i));
        }
    }
    Core(const Core&) = delete;
    Core& operator=(const Core&) = delete;
    ~Core() { stop({}); }

    Result<void> open() {
        const ProxyOptions& options = shared_.options;
        const Instant give_up = io::now() + options.bind_timeout;
        for (const std::string& address : options.http) {
            NL_TRY_VOID(listen(address, {}, give_up));
        }
        for (const std::string& address : options.https) {
            NL_TRY_VOID(listen(address, {.is_tls = true}, give_up));
            const std::string port = addresses_.back().substr(addresses_.back().rfind(':') + 1);
            if (shared_.https_port.empty() && port != kHttpsPort) {
                shared_.https_port = ":" + port;
            }
        }
        for (const std::string& address : options.tcp) {
            NL_TRY_VOID(listen(address, {.tcp_port = kAsBound}, give_up));
        }
        for (const auto& worker : workers_) {
            worker->start();
        }
        accepting().run_at(io::now() + kRoutingTableTimeout, [this] { accept(); });
        return {};
    }

    void publish(const std::shared_ptr<const routing::Table>& table) {
        auto meters = std::make_shared<Worker::Meters>();
        for (const routing::Entry& entry : table->entries()) {
            if (shared_.options.meter_of && !meters->contains(entry.owner)) {
                meters->emplace(entry.owner, shared_.options.meter_of(entry.owner));
            }
        }
        for (const auto& worker : workers_) {
            worker->publish(table, meters);
        }
        shared_.certificates.challenges().publish(table);
        shared_.has_table = true;
        accepting().post([this] { accept(); });
    }

    void stop(Duration grace) {
        if (std::exchange(is_stopped_, true)) {
            return;
        }
        shared_.is_draining = true;
        accepting().run_and_wait([&] {
            is_accepting_ = true;
            for (const auto& gate : gates_) {
                gate->core = nullptr;
                if (gate->watch != 0) {
                    accepting().unwatch(gate->fd, gate->watch);
                }
                ::close(gate->fd);
            }
        });
        for (const auto& worker : workers_) {
            worker->drain();
        }
        const Instant end = io::now() + grace;
        while (io::now() < end && !std::ranges::all_of(workers_, [](const auto& worker) {
                   return worker->is_empty();
               })) {
            std::this_thread::sleep_for(kDrainPollInterval);
        }
        for (const auto& worker : workers_) {
            worker->stop();
        }
        shared_.passwords.stop();
    }

    const std::vector<std::string>& addresses() const { return addresses_; }
    const std::multimap<std::string, int>& listeners() const { return listeners_; }
    Shared& shared() { return shared_; }

private:
    /// A listening socket. The first worker watches all of them and distributes the connections.
    struct Gate final : public io::peer::Reactor::Watcher, std::enable_shared_from_this<Gate> {
        void on_ready(std::uint32_t /*events*/) override {
            if (core != nullptr) {
                core->accept_all(*this);
            }
        }
        Core* core{nullptr};
        int fd{-1};
        Entrypoint entrypoint;
        io::peer::Reactor::WatchId watch{0};
    };

    io::peer::Reactor& accepting() { return workers_.front()->reactor(); }

    /// Starts accepting. Until then, clients wait in the backlog for the first routing table. Runs
    /// on accepting().
    void accept() {
        if (std::exchange(is_accepting_, true)) {
            return;
        }
        for (const auto& gate : gates_) {
            gate->watch = accepting().watch(gate->fd, gate);
        }
    }

    Result<void> listen(const std::string& address, Entrypoint entrypoint, Instant give_up) {
        const auto inherited = shared_.options.inherited.extract(address);
        Result<int> fd = inherited ? Result<int>(inherited.mapped()) : listen_on(address);
        while (!fd && fd.error().code == ErrorCode::AlreadyExists && io::now() < give_up) {
            std::this_thread::sleep_for(kPortPause);
            fd = listen_on(address);
        }
        if (!fd) {
            return fail(
                ErrorCode::Unavailable, "cannot listen on {}: {}", address, fd.error().message
            );
        }
        listeners_.emplace(address, *fd);
        io::peer::SocketAddress bound;
        bound.size = sizeof bound.storage;
        ::getsockname(*fd, bound.get(), &bound.size);
        const std::string& shown = addresses_.emplace_back(io::peer::to_text(bound));
        if (entrypoint.tcp_port == kAsBound) {
            entrypoint.tcp_port = std::stoi(shown.substr(shown.rfind(':') + 1));
        }
        auto gate = std::make_shared<Gate>();
        gate->core = this;
        gate->fd = *fd;
        gate->entrypoint = entrypoint;
        gates_.push_back(std::move(gate));
        return {};
    }

    void accept_all(Gate& gate) {
        while (true) {
            io::peer::SocketAddress from;
            from.size = sizeof from.storage;
            const int fd = ::accept4(gate.fd, from.get(), &from.size, SOCK_NONBLOCK | SOCK_CLOEXEC);
            if (fd < 0 && (errno == EINTR || errno == ECONNABORTED)) {
                continue;
            }
            if (fd < 0) {
                if (errno != EAGAIN) {
                    accepting().run_at(io::now() + kAcceptPause, [self = gate.shared_from_this()] {
                        self->on_ready(0);
                    });
                }
                return;
            }
            std::string client = host_of(io::peer::to_text(from));
            if (!shared_.connections.enter(client, shared_.is_trusted(client))) {
                ::close(fd);
                continue;
            }
            const int on = 1;
            ::setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
            ::setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
            workers_[next_++ % workers_.size()]->take(fd, gate.entrypoint, std::move(client));
        }
    }

    Shared shared_;
    std::vector<std::string> addresses_;
    std::multimap<std::string, int> listeners_;
    std::vector<std::shared_ptr<Gate>> gates_;
    std::size_t next_{0};
    /// Accessed only on the thread of accepting().
    bool is_accepting_{false};
    bool is_stopped_{false};
    /// Declared last, because their threads use the other members.
    std::vector<std::shared_ptr<Worker>> workers_;
};

Result<std::unique_ptr<Proxy>> Proxy::start(ProxyOptions options) {
    auto core = std::make_unique<Core>(std::move(options));
    NL_TRY_VOID(core->open());
    return std::unique_ptr<Proxy>(new Proxy(std::move(core)));
}

Proxy::Proxy(std::unique_ptr<Core> core) : core_(std::move(core)) {}
Proxy::~Proxy() = default;

const std::vector<std::string>& Proxy::addresses() const {
    return core_->addresses();
}
const std::multimap<std::string, int>& Proxy::listeners() const {
    return core_->listeners();
}
void Proxy::publish(std::shared_ptr<const routing::Table> table) {
    core_->publish(table);
}
Certificates& Proxy::certificates() {
    return core_->shared().certificates;
}
ProxyStats Proxy::stats() const {
    ProxyStats out = core_->shared().connections.stats();
    out.unpublished = core_->shared().unpublished;
    return out;
}
void Proxy::stop(Duration grace) {
    core_->stop(grace);
}

}  // namespace nl::balancer
