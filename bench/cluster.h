#pragma once
// A cluster of nomad-lite or HashiCorp Nomad servers on loopback. Each is a process with a durable
// log in a temporary directory.

#include "io/http/client.h"

#include <sys/types.h>

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

namespace nl::bench {

class Servers {
public:
    /// `settings` is added to the server block of each configuration.
    Servers(
        std::string binary,
        int count,
        const std::string& settings = {},
        const std::string& log_level = "INFO"
    );
    Servers(const Servers&) = delete;
    Servers& operator=(const Servers&) = delete;
    ~Servers();

    int count() const { return static_cast<int>(all_.size()); }
    const std::string& folder() const { return directory_; }
    bool is_up(int i) const { return at(i).pid > 0; }
    pid_t pid(int i) const { return at(i).pid; }
    void start(int i);
    /// Kills a server with SIGKILL.
    void end(int i);
    const std::string& http(int i) const { return at(i).http; }
    int rpc_port(int i) const { return at(i).rpc; }
    int serf_port(int i) const { return at(i).serf; }
    std::unique_ptr<io::http::HttpClient> connect(int i) const;
    /// Waits for a running leader and returns its number.
    int leader();
    /// Waits until the servers are idle. A new cluster first generates keys.
    void settle() const;
    /// Joins simulated nodes and waits until they have registered. Nomad does not support them.
    void add_nodes(int nodes);
    /// Returns the number of live allocations on all nodes.
    std::int64_t allocations();
    /// Returns true once every server has written a snapshot.
    bool has_snapshot();
    /// Returns how often any server became leader.
    int elections() const;
    double cpu() const;
    /// Returns how often the servers' threads have blocked.
    std::int64_t waits() const;
    std::int64_t rss_kb(int i) const;

private:
    struct Server {
        int rpc{0};
        int serf{0};
        std::string http{};
        pid_t pid{-1};
    };
    Server& at(int i) { return all_[static_cast<std::size_t>(i)]; }
    const Server& at(int i) const { return all_[static_cast<std::size_t>(i)]; }
    std::string path(int i) const;

    std::string binary_;
    std::string directory_;
    std::vector<Server> all_;
    pid_t nodes_pid_{-1};
};

}  // namespace nl::bench
