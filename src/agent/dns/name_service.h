#pragma once
// The agent's side of its node's name server (names_process.h): starts it or finds the one that its
// forerunner left, tells it what the node knows, and says what containers should ask. An agent runs
// without it: what goes wrong is a warning in the log.
//
// Owned by the agent's client side. The public functions may be called from any thread; handlers
// are called on a thread of its own and must not block.

#include "agent/dns/dns_settings.h"
#include "agent/dns/names_protocol.h"
#include "api/cluster/metrics.h"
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
        /// Holds its socket. Made if it is missing.
        std::string directory;
        NamesSetup setup;
        /// A name server that knows nothing of this agent yet: tell it all.
        std::function<void()> on_connected;
        /// It wants the catalogue from now on.
        std::function<void()> on_follow;
        /// It wants a service of another region; what is found goes back with tell().
        std::function<void(NamesForeign)> on_foreign;
    };

    explicit NameService(Options options);
    ~NameService();
    NameService(const NameService&) = delete;
    NameService& operator=(const NameService&) = delete;

    /// Dropped while there is none: `on_connected` follows.
    void tell(const ToNames& message);
    /// No task is left that needs it: returns when it has ended, also if it was only starting.
    void end();

    /// What a container in this network namespace should have in its resolv.conf; nothing if the
    /// machine's own is better. Asks from within the namespace whether an answer arrives, because
    /// firewalls may be in between; may take some seconds. `alloc` is for the log.
    std::optional<model::DNSConfig> resolver_for(
        const std::string& net_ns, const std::string& alloc
    );

    void add_metrics(api::Metrics& metrics, const StringMap& labels) const;

private:
    void connect();
    void connected(int fd);
    void handle(BytesView frame);

    Options options_;
    /// Pauses between tries to connect, and how often it was tried in a row.
    int tries_{0};
    bool stopped_{false};
    /// It is told to end, and not started again.
    bool ending_{false};
    /// The name server's.
    io::ProcessHandle process_;
    io::peer::Reactor::TimerId timer_{0};

    mutable std::mutex mutex_;
    std::condition_variable ready_;
    std::shared_ptr<io::FrameSocket> socket_;
    /// Nothing until it has said whether it listens.
    std::optional<std::string> bridge_server_;
    NamesCounts counts_;

    io::peer::Reactor reactor_{"names"};
};

}  // namespace nl::agent
