#pragma once
// Pooled connections to service instances, each serving one request at a time. They expire quickly,
// because an instance that closes an idle connection just as it is reused forces a retry. Each
// belongs to one worker. Internal to balancer.

#include "balancer/link.h"
#include "io/peer/reactor.h"
#include "io/peer/resolve.h"
#include "routing/balance.h"
#include "routing/silence.h"
#include "routing/table.h"

#include <memory>
#include <optional>
#include <vector>

namespace nl::balancer {

class Http2Upstream;
class Session;
class Upstream;

/// Returns true if the proxy may connect to `address`. Jobs choose service addresses, so they must
/// not expose this machine's loopback or the cloud metadata service to outside clients.
bool may_connect(const io::peer::SocketAddress& address, bool is_local);

/// One instance, as one worker sees it.
struct Backend {
    /// The maximum number of idle connections per instance.
    static constexpr std::size_t kIdleMax = 64;
    /// How long an idle connection stays in the pool. Shorter than the five-second idle timeout of
    /// common servers.
    static constexpr Duration kIdleTime = seconds(4);
    /// Non-idempotent requests reuse only connections this recent, which are unlikely to be
    /// closing.
    static constexpr Duration kFreshTime = milliseconds(500);

    routing::Target target;
    /// The instance's socket address. Unset while the name is being resolved, or if resolution
    /// failed.
    std::optional<io::peer::SocketAddress> address;
    routing::Load load;
    std::vector<std::shared_ptr<Upstream>> idle;
    /// True if the instance is in the current routing table.
    bool is_listed{false};
    /// Identifies the instance in the cookie of a sticky session.
    std::string sticky_id;
    /// True once a response has shown what kind of server it is.
    bool is_identified{false};
    /// When its machine was last known to be alive, and when a connection last found it silent.
    Instant heard_at;
    Instant silent_at;

    bool is_suspected() const { return silent_at > heard_at; }
    /// Makes requests avoid the instance while there are others.
    void note_silence(Instant now);
    void drop_idle();
    void drop_idle_since(Instant then);
};

class Upstream final : public io::peer::Reactor::Watcher,
                       public std::enable_shared_from_this<Upstream> {
public:
    enum class State : unsigned char { Connecting, Open, Failed };

    /// Which idle connections may be reused. Fresh accepts only those used within kFreshTime.
    enum class Reuse : unsigned char { None, Fresh, Any };
    /// Returns a pooled connection that `reuse` permits, or a new one. Returns null on failure.
    static std::shared_ptr<Upstream> open(
        io::peer::Reactor& reactor,
        const std::shared_ptr<Backend>& backend,
        Reuse reuse,
        bool is_http2
    );
    Upstream(io::peer::Reactor& reactor, std::shared_ptr<Backend> backend, int fd, bool is_http2);

    State state() const { return state_; }
    /// Returns true if the connection has served an earlier request.
    bool is_reused() const { return is_reused_; }
    Link& link() { return link_; }
    const std::shared_ptr<Backend>& backend() const { return backend_; }

    /// Delivers socket events to `session` until release().
    void serve(Session& session);
    /// Detaches the session, and returns the connection to the pool if it is `reusable`.
    void release(bool reusable);
    void close();
    /// Has the kernel probe the connection from now on, and returns what it has found so far.
    routing::Silence probe(Instant now);
    /// Ends the probes, which would burden a stream that is idle for long.
    void stop_probing();
    /// Makes closing the connection discard its unsent data, which must not arrive much later.
    void discard_unsent() const;

    void on_ready(std::uint32_t events) override;

private:
    friend struct Backend;

    std::unique_ptr<io::peer::Stream> make_stream(bool is_http2);

    io::peer::Reactor& reactor_;
    std::shared_ptr<Backend> backend_;
    int fd_;
    /// The HTTP/2 connection, owned by `link_`. Null for HTTP/1.1.
    Http2Upstream* http2_{nullptr};
    Link link_;
    io::peer::Reactor::WatchId watch_{0};
    State state_{State::Connecting};
    Session* session_{nullptr};
    bool is_reused_{false};
    bool is_probing_{false};
    Instant idle_since_;
    Instant serving_since_;
};

}  // namespace nl::balancer
