#pragma once
// Who is let in and how this server asks elsewhere: the rules of join_guard.h and peer_roles.h
// applied to calls, and the keys for joining that operators set (what clients call the gossip
// keyring; nothing is encrypted with them). Any thread.

#include "agent/membership/join_guard.h"
#include "agent/membership/peer_roles.h"
#include "api/outcome.h"
#include "io/grpc/grpc_server.h"
#include "io/grpc/peer_client.h"
#include "io/loop.h"

#include <functional>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <vector>

namespace nl::agent {

class JoinAdmission {
public:
    struct Options {
        PeerPolicy policy;
        /// Keeps the keys; "" keeps them in memory.
        std::string key_file;
        /// The first key, while the file holds none; "" for none.
        std::string key;
        /// Servers that the configuration names, "host:port" each.
        std::vector<std::string> named;
        /// Entries that are asked for addresses (agent/membership/discovery.h).
        std::vector<std::string> discoveries;
    };
    /// Errors: Corruption of the file.
    static Result<std::unique_ptr<JoinAdmission>> create(Options options);

    void start() { lookups_.start(); }
    void stop() { lookups_.stop(); }

    JoinGuard& guard() { return guard_; }
    /// Whether who joins must know a key of the gossip keyring.
    bool asks_for_key() const;

    /// Calls `admitted` if the caller may join, at once or from a thread of its own; else answers
    /// the refusal. `members`: of the cluster, null while there is none and nothing to protect.
    void check(
        io::InboundCall call,
        const std::shared_ptr<io::Responder>& responder,
        std::function<raft::Membership()> members,
        std::function<void(const io::InboundCall&)> admitted
    );
    /// Has a server that is not known yet show that it knows a key for joining, if this one has
    /// any: whoever does not is told nothing and heard in nothing. `done` at once or on any thread.
    /// Errors: as JoinGuard::check_shown.
    void expect_key(
        io::PeerClient& peers, const std::string& address, std::function<void(Result<void>)> done
    );
    /// A call of that kind to another server, with what shows that this one may join.
    io::PeerClient::Request request(
        const std::string& address, const char* method, Bytes request, Duration timeout
    ) const;

    /// Errors: InvalidArgument, Unavailable (the file cannot be written).
    api::ServerAnswered change_keys(const api::GossipKeyring& call);

private:
    explicit JoinAdmission(Options options);
    void refuse(const std::shared_ptr<io::Responder>& responder, const Error& error);
    void log_once(const Error& refusal);
    Result<void> save(const std::vector<std::string>& keys) const;
    std::vector<std::string> keys() const;

    Options options_;
    JoinGuard guard_;
    /// Names are looked up, and providers asked, where nobody else waits.
    io::EventLoop lookups_;
    mutable std::mutex mutex_;
    /// The primary one first.
    std::vector<std::string> keys_;
    /// Why servers may not join, as logged.
    std::set<std::string> refusals_;
};

}  // namespace nl::agent
