#pragma once
// An agent's part in `managed_tls`. On the first server it makes the authority and the first
// token. On every agent it replaces key and certificate after a third of their life, and notices
// when the machine's address has changed; on a node it keeps track of where the servers are. Owns
// a thread, since it waits for disks and servers.

#include "agent/config/addresses/addresses.h"
#include "agent/http/api_pump.h"
#include "agent/managed_tls/cluster_calls.h"
#include "agent/managed_tls/own_authority.h"
#include "io/loop.h"

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <vector>

namespace nl::agent {

class ManagedTls {
public:
    /// The functions are called on this object's thread.
    struct Hooks {
        ApiPump* pump{nullptr};
        /// Where the API listens, and what others are told.
        std::string http_listens;
        std::string http_advertised;
        /// The files hold a new certificate.
        std::function<Result<void>()> on_renewed;
        /// Of an agent without a server: their RPC addresses have changed; whether it has one.
        std::function<void(std::vector<std::string>)> on_servers;
        std::function<bool()> is_connected;
    };

    /// Before anything listens; afterwards the files for TLS are there. Errors: FailedPrecondition
    /// on a machine that has neither founded a cluster nor joined one; those of files.
    static Result<std::unique_ptr<ManagedTls>> open(const Config& config, const Addresses& own);
    ManagedTls(const Config& config, const Addresses& own);
    /// Stops.
    ~ManagedTls();
    ManagedTls(const ManagedTls&) = delete;
    ManagedTls& operator=(const ManagedTls&) = delete;

    /// Once the API answers. On a new cluster's first server it returns when the token is valid.
    Result<void> start(Hooks hooks);
    /// No hook is called afterwards.
    void stop();

    /// Null on an agent without a server.
    std::shared_ptr<const api::ClusterAuthority> authority() const { return authority_; }
    /// RPC addresses; before start().
    std::vector<std::string> servers() const;
    /// The agent has to start again to have its new address; it was sent a SIGHUP. Any thread.
    bool has_moved() const { return moved_; }

private:
    Result<void> open_authority();
    void tick();
    Result<void> renew();
    /// Reads from the file when the certificate is to be renewed.
    Result<void> plan_renewal();
    Result<void> certify_server();
    /// True once the cluster has had its first token.
    bool make_first_token();
    void look_at_addresses();
    void ask_for_servers();
    /// Asks one server after the other until `call` succeeds. Errors: the most telling one.
    Result<void> ask_any(const std::function<Result<void>(const TrustedServer&)>& call);

    const Config config_;
    const ClusterFiles files_;
    const std::string advertised_;
    std::shared_ptr<const OwnAuthority> authority_;
    bool has_founded_{false};
    Hooks hooks_;

    std::vector<KnownServer> servers_;
    std::size_t next_server_{0};
    /// What a server's certificate is for, and would be for now.
    std::vector<std::string> certified_;
    std::vector<std::string> names_;
    WallTime valid_from_;
    WallTime renew_at_;
    Duration lifetime_;
    Instant retry_at_;
    Instant look_at_;
    Instant ask_at_;
    Instant ask_unconnected_at_;
    /// Why the last renewal failed: told once.
    std::string problem_;
    bool seemed_moved_{false};
    std::atomic<bool> moved_{false};
    std::atomic<bool> stopped_{false};
    io::EventLoop loop_{{.name = "certificates"}};
};

}  // namespace nl::agent
