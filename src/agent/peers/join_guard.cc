#include "agent/peers/join_guard.h"

#include "agent/config/addresses/addresses.h"
#include "agent/config/server_settings.h"
#include "agent/peers/founding.h"
#include "crypto/hash.h"

#include <netdb.h>
#include <sys/socket.h>

#include <algorithm>
#include <initializer_list>
#include <memory>

namespace nl::agent {

std::string plain_ip(const std::string& address) {
    std::string host = host_of(address);
    constexpr std::string_view kMapped = "::ffff:";
    return host.starts_with(kMapped) ? host.substr(kMapped.size()) : host;
}

namespace {

bool resolves_to(const std::string& name, const std::string& ip) {
    const addrinfo wanted{.ai_flags = 0, .ai_socktype = SOCK_STREAM};
    addrinfo* found = nullptr;
    if (::getaddrinfo(name.c_str(), nullptr, &wanted, &found) != 0) {
        return false;
    }
    const std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)> kept(found, &::freeaddrinfo);
    for (const addrinfo* at = found; at != nullptr; at = at->ai_next) {
        char text[NI_MAXHOST] = {};
        if (::getnameinfo(
                at->ai_addr, at->ai_addrlen, text, sizeof text, nullptr, 0, NI_NUMERICHOST
            ) == 0 &&
            plain_ip(text) == ip) {
            return true;
        }
    }
    return false;
}

/// One digest of the challenge for each of the server's keys.
struct ShownKeys {
    std::vector<Bytes> proofs;
    NL_FIELDS(ShownKeys, (1, proofs))
};

/// Compares in constant time.
bool is_proof(const Bytes& given, const Bytes& expected) {
    unsigned char differs = expected.empty() || expected.size() != given.size() ? 1 : 0;
    for (std::size_t i = 0; i < std::min(expected.size(), given.size()); ++i) {
        differs |= static_cast<unsigned char>(expected[i] ^ given[i]);
    }
    return differs == 0;
}

}  // namespace

Bytes join_proof(const std::string& key, const std::string& method, const Bytes& request) {
    const auto bytes = gossip_key(key);
    return bytes ? crypto::hmac_sha256(*bytes, method + '\0' + request) : Bytes();
}

JoinGuard::JoinGuard() {
    for (const InterfaceAddress& address : read_interfaces().addresses) {
        own_.insert(ip_text(address.bytes));
    }
}

void JoinGuard::name(const std::vector<std::string>& servers) {
    const std::lock_guard lock(mutex_);
    for (const std::string& server : servers) {
        named_.insert(plain_ip(server));
    }
}

Result<void> JoinGuard::check_proof(
    const std::vector<std::string>& keys, const io::InboundCall& call
) {
    const bool known = std::ranges::any_of(keys, [&](const std::string& key) {
        return is_proof(call.proof, join_proof(key, call.method, call.request));
    });
    if (known || keys.empty()) {
        return {};
    }
    return fail(
        ErrorCode::Unauthenticated,
        "the server at {} {}: server.encrypt must be the same on all servers",
        call.peer,
        call.proof.empty() ? "has no gossip key" : "has a different gossip key"
    );
}

Result<Bytes> JoinGuard::respond_to_key_challenge(
    const std::vector<std::string>& keys, const Bytes& challenge
) {
    if (challenge.size() != kChallengeBytes) {
        return fail(
            ErrorCode::InvalidArgument,
            "a gossip key challenge must be exactly {} bytes",
            kChallengeBytes
        );
    }
    ShownKeys out;
    for (const std::string& key : keys) {
        out.proofs.push_back(join_proof(key, Founding::kShowKeyMethod, challenge));
    }
    return encode(out);
}

Result<void> JoinGuard::verify_challenge_response(
    const std::vector<std::string>& keys,
    const std::string& address,
    const Bytes& challenge,
    const Result<Bytes>& response
) {
    const auto failed_with = [&](std::initializer_list<ErrorCode> codes) {
        return !response && std::ranges::find(codes, response.error().code) != codes.end();
    };
    // These say nothing about the other server's key.
    if (failed_with({ErrorCode::Unavailable, ErrorCode::Timeout, ErrorCode::Cancelled}) ||
        failed_with({ErrorCode::Unauthenticated, ErrorCode::PermissionDenied})) {
        return std::unexpected(response.error());
    }
    const auto shown = response ? decode<ShownKeys>(*response) : Result<ShownKeys>(ShownKeys{});
    const bool has_some = shown && !shown->proofs.empty();
    const bool is_known = has_some && std::ranges::any_of(keys, [&](const std::string& key) {
                              const Bytes expected =
                                  join_proof(key, Founding::kShowKeyMethod, challenge);
                              return std::ranges::any_of(shown->proofs, [&](const Bytes& proof) {
                                  return is_proof(proof, expected);
                              });
                          });
    if (is_known) {
        return {};
    }
    return fail(
        ErrorCode::PermissionDenied,
        "the server at {} {}: server.encrypt must be the same on all servers",
        address,
        has_some ? "has a different gossip key" : "has no gossip key"
    );
}

bool JoinGuard::is_this_machine(const std::string& peer) const {
    const std::string ip = plain_ip(peer);
    return is_loopback_ip(ip) || peer.starts_with("unix") || own_.contains(ip);
}

bool JoinGuard::knows(const std::string& peer, const raft::Membership& members) const {
    const std::string ip = plain_ip(peer);
    if (is_this_machine(peer)) {
        return true;
    }
    if (std::ranges::any_of(members.members, [&](const raft::Member& member) {
            return plain_ip(member.address) == ip;
        })) {
        return true;
    }
    const std::lock_guard lock(mutex_);
    return named_.contains(ip);
}

Result<void> JoinGuard::check_address(const std::string& peer, const raft::Membership& members)
    const {
    if (knows(peer, members)) {
        return {};
    }
    const std::string ip = plain_ip(peer);
    std::set<std::string> names;
    {
        const std::lock_guard lock(mutex_);
        names = named_;
    }
    for (const raft::Member& member : members.members) {
        names.insert(plain_ip(member.address));
    }
    for (const std::string& name : names) {
        if (ip_bytes(name).empty() && resolves_to(name, ip)) {
            return {};
        }
    }
    return fail(
        ErrorCode::PermissionDenied,
        "the server at {} may not join: without authentication, only servers listed in retry_join "
        "are allowed. Add it there, run `server join {}` on a member, or set server.encrypt or "
        "tls.rpc on all servers",
        ip,
        ip
    );
}

}  // namespace nl::agent
