#pragma once
// One proxy thread, with its client sessions, routes and upstream connections. Internal to
// balancer.

#include "balancer/shared.h"
#include "balancer/upstream.h"
#include "io/peer/reactor.h"

#include <array>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

namespace nl::balancer {

/// The protocol that a listening socket serves.
struct Entrypoint {
    bool is_tls{false};
    /// The published TCP port, or 0 for HTTP.
    std::int64_t tcp_port{0};
};

/// A published service, as one worker sees it.
struct ServiceView {
    routing::Entry entry;
    std::vector<std::shared_ptr<Backend>> backends;
    /// The next round-robin position.
    std::size_t turn{0};
    std::shared_ptr<Meter> meter;
    std::vector<std::shared_ptr<Backend>> other_versions;
    /// The parsed `allow_ips`.
    std::vector<Network> allowed;
};

class Worker : public std::enable_shared_from_this<Worker> {
public:
    /// The interval between deadline checks.
    static constexpr Duration kSweepEvery = milliseconds(250);
    static constexpr std::size_t kScratchBytes = std::size_t{64} << 10;

    using Meters = std::map<routing::Owner, std::shared_ptr<Meter>>;

    Worker(Shared& shared, int number);
    Worker(const Worker&) = delete;
    Worker& operator=(const Worker&) = delete;

    // The following methods are thread-safe.
    void start();
    /// Takes ownership of a socket that Shared::connections has admitted.
    void take(int fd, Entrypoint entrypoint, std::string client);
    void publish(std::shared_ptr<const routing::Table> table, std::shared_ptr<const Meters> meters);
    /// Closes each session once it has no request in flight.
    void drain();
    bool is_empty();
    /// Closes all sessions. No callbacks run afterwards.
    void stop();

    // The following methods must be called on the worker's thread.
    io::peer::Reactor& reactor() { return reactor_; }
    Shared& shared() { return shared_; }
    const ProxyLimits& limits() const { return shared_.options.limits; }
    /// Returns a temporary buffer for socket reads.
    std::span<char> scratch() { return scratch_; }
    /// Returns a temporary buffer for outgoing HTTP/2 frames.
    std::string& frame_buffer() { return frame_buffer_; }
    /// Creates a session, which the worker owns until it closes.
    std::shared_ptr<Session> add_session(
        std::unique_ptr<io::peer::Stream> stream, Caller caller, std::int64_t tcp_port = 0
    );
    /// Returns the matching service, or null.
    std::shared_ptr<ServiceView> find(std::string_view host, std::string_view path) const;
    const routing::Table& table() const { return *table_; }
    std::shared_ptr<ServiceView> find_port(std::int64_t port) const;
    /// Selects an instance, or returns null if all have been tried.
    static std::shared_ptr<Backend> pick(
        ServiceView& view, const std::vector<const Backend*>& tried
    );
    /// Makes `session` retry periodically and whenever the instances change.
    void await_instance(const std::shared_ptr<Session>& session);
    void forget(const Session& session);

private:
    void use(const routing::Table& table, const Meters& meters);
    std::shared_ptr<Backend> backend(const routing::Target& target);
    void retry_selection();
    void sweep();

    Shared& shared_;
    std::array<char, kScratchBytes> scratch_{};
    std::string frame_buffer_;
    std::shared_ptr<const routing::Table> table_;
    /// The published services, in the order of the routing table's entries.
    std::vector<std::shared_ptr<ServiceView>> views_;
    std::map<routing::Target, std::shared_ptr<Backend>> backends_;
    std::unordered_map<const Session*, std::shared_ptr<Session>> sessions_;
    std::vector<std::weak_ptr<Session>> waiting_;
    std::size_t next_turn_;
    bool is_stopped_{false};
    /// The worker's event loop. Declared last, because its thread uses the other members.
    io::peer::Reactor reactor_;
};

}  // namespace nl::balancer
