#pragma once
// Who may join a cluster. With TLS the certificate says it (peer_roles.h). With server.encrypt the
// newcomer shows that it knows the key: each request to join carries a keyed digest of itself; and
// whoever is greeted shows it first, by a keyed digest of what it is asked. With neither, whoever
// reaches the port could become a server and read everything, so only this machine, the members'
// machines and servers that the owner named may. Until a cluster is founded there is nothing to
// protect, and founders may be named on one side only. Any thread.

#include "agent/config/addresses/interfaces.h"
#include "base/bytes.h"
#include "io/grpc/grpc_server.h"
#include "raft/message.h"

#include <mutex>
#include <set>
#include <string>
#include <vector>

namespace nl::agent {

/// 16, 24 or 32 bytes in base64, as `operator gossip keyring generate` makes them. Errors:
/// InvalidArgument.
Result<Bytes> gossip_key(const std::string& text);

/// What a request carries so that its receiver knows that the sender has the key; "" without one.
Bytes join_proof(const std::string& key, const std::string& method, const Bytes& request);

class JoinGuard {
public:
    static constexpr std::size_t kChallengeBytes = 32;

    JoinGuard();

    /// Servers that the owner named, "host:port" each.
    void name(const std::vector<std::string>& servers);

    /// Errors: Unauthenticated (a key is set here and the caller does not have it).
    static Result<void> check_proof(
        const std::vector<std::string>& keys, const io::InboundCall& call
    );
    /// What shows whoever sent `challenge` that this server knows its keys. Errors:
    /// InvalidArgument.
    static Result<Bytes> show_keys(const std::vector<std::string>& keys, const Bytes& challenge);
    /// Whether the server at `address` knows one of `keys`, by its answer to `challenge`. Errors:
    /// PermissionDenied (it does not), and those of a call that did not reach it.
    static Result<void> check_shown(
        const std::vector<std::string>& keys,
        const std::string& address,
        const Bytes& challenge,
        const Result<Bytes>& answer
    );
    /// By address alone, without looking anything up.
    bool knows(const std::string& peer, const raft::Membership& members) const;
    /// The same after looking up the names: may take seconds. Errors: PermissionDenied, with what
    /// mends it.
    Result<void> check_address(const std::string& peer, const raft::Membership& members) const;

private:
    std::set<std::string> own_;
    mutable std::mutex mutex_;
    std::set<std::string> named_;
};

}  // namespace nl::agent
