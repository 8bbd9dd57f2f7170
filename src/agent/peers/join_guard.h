#pragma once
// Decides which servers may join. With TLS, the certificate decides (peer_roles.h). With
// server.encrypt, each join request carries a keyed digest, and a contacted server must first pass
// a challenge. With neither, only this machine, members' machines and configured servers may join,
// since a server can read everything. Before bootstrap there is nothing to protect, so one side
// listing the other is enough. Thread-safe.

#include "agent/config/addresses/interfaces.h"
#include "base/bytes.h"
#include "io/grpc/grpc_server.h"
#include "raft/message.h"

#include <mutex>
#include <set>
#include <string>
#include <vector>

namespace nl::agent {

/// Strips the port and any IPv4-mapped prefix.
std::string plain_ip(const std::string& address);

/// Returns the digest that proves the sender has the key, or "" without a key.
Bytes join_proof(const std::string& key, const std::string& method, const Bytes& request);

class JoinGuard {
public:
    static constexpr std::size_t kChallengeBytes = 32;

    JoinGuard();

    /// Adds "host:port" servers to the allowlist.
    void name(const std::vector<std::string>& servers);

    /// Verifies that a call's join proof matches one of `keys`. Errors: Unauthenticated (a key is
    /// set here and the caller does not have it).
    static Result<void> check_proof(
        const std::vector<std::string>& keys, const io::InboundCall& call
    );
    /// Returns the response to `challenge` that proves possession of the keys. Errors:
    /// InvalidArgument.
    static Result<Bytes> respond_to_key_challenge(
        const std::vector<std::string>& keys, const Bytes& challenge
    );
    /// Verifies that a server's challenge response matches one of `keys`. Errors: PermissionDenied,
    /// or the transport error.
    static Result<void> verify_challenge_response(
        const std::vector<std::string>& keys,
        const std::string& address,
        const Bytes& challenge,
        const Result<Bytes>& response
    );
    bool is_this_machine(const std::string& peer) const;
    /// Returns true if the peer's address is allowed, without DNS lookups.
    bool knows(const std::string& peer, const raft::Membership& members) const;
    /// Checks the peer's address with DNS lookups, which may take seconds. Errors:
    /// PermissionDenied, with a suggested fix.
    Result<void> check_address(const std::string& peer, const raft::Membership& members) const;

private:
    std::set<std::string> own_;
    mutable std::mutex mutex_;
    std::set<std::string> named_;
};

}  // namespace nl::agent
