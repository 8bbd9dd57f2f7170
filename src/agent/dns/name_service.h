#pragma once
// Manages the node's DNS process (names_process.h): starts or reattaches to it, sends it updates,
// and provides resolver settings for containers. Failures are only logged as warnings.
//
// Public methods are thread-safe. Handlers run on a dedicated thread and must not block.

#include "agent/config/features/dns_settings.h"
#include "agent/dns/names_protocol.h"
#include "api/metrics.h"
#include "io/frame_socket.h"
#include "io/peer/reactor.h"
#include "io/process_handle.h"
#include "model/job/resources.h"

#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

namespace nl::agent {

class NameService {
public:
    struct Options {
        /// The socket directory, created if missing.
        std::string directory;
        NamesSetup setup;
        /// Called on each new connection. The handler must resend all state.
        std::function<void()> on_connected;
        /// Called when the DNS server subscribes to the catalog.
        std::function<void()> on_follow;
        /// Called to look up a service in another region. The handler sends the result as a
        /// message.
        std::function<void(NamesForeign)> on_remote_query;
    };

    explicit NameService(Options options);
    ~NameService();
    NameService(const NameService&) = delete;
    NameService& operator=(const NameService&) = delete;

    /// Sends a message. It is dropped while disconnected, since `on_connected` resends everything.
    void tell(const ToNames& message);
    /// Terminates the DNS process, even if it is still starting, and waits for it. Call this once
    /// no task needs it.
    void end();

    /// Returns the resolv.conf settings for a network namespace, or nullopt to use the host's. It
    /// probes from inside the namespace to detect firewalls, which may take seconds. `alloc` is
    /// used for logging.
    std::optional<model::DNSConfig> resolver_for(
        const std::string& net_ns, const std::string& alloc
    );

    /// Returns NamesReady::listen_error.
    std::string listen_error() const;
    void add_metrics(api::Metrics& metrics, const StringMap& labels) const;

private:
    void connect();
    void connected(int fd);
    void handle(BytesView frame);

    Options options_;
    /// The number of consecutive connection attempts.
    int tries_{0};
    bool stopped_{false};
    /// The process was asked to exit and must not be restarted.
    bool ending_{false};
    /// The DNS process.
    io::ProcessHandle process_;
    io::peer::Reactor::TimerId timer_{0};

    mutable std::mutex mutex_;
    std::condition_variable ready_;
    std::shared_ptr<io::FrameSocket> socket_;
    /// The resolver address for containers, or empty if unavailable. Unset until the DNS process
    /// reports whether it is listening.
    std::optional<std::string> bridge_server_;
    std::string listen_error_;
    NamesCounts counts_;

    io::peer::Reactor reactor_{"names"};
};

}  // namespace nl::agent
