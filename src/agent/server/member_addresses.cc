#include "agent/server/member_addresses.h"

#include "io/log.h"
#include "io/tcp_sockets.h"

#include <algorithm>

namespace nl::agent {
namespace {

constexpr std::size_t kMemberHostsMax = 100'000;

bool has_machine_at(const state::Snapshot& state, const std::string& host) {
    for (const state::ServerRow& row : state.servers()) {
        if (plain_ip(row.rpc_address) == host) {
            return true;
        }
    }
    for (const model::Node& node : state.nodes()) {
        const auto address = node.attributes.find("unique.network.ip-address");
        if (plain_ip(node.http_addr) == host ||
            (address != node.attributes.end() && address->second == host)) {
            return true;
        }
    }
    return false;
}

}  // namespace

bool MemberAddresses::accepts(int socket, bool is_grpc) const {
    const std::string peer = io::socket_peer(socket);
    if (!guard_->is_this_machine(peer)) {
        return !is_grpc || contains(peer);
    }
    if (!rule_.serves(socket)) {
        io::log_debug(
            "server", "closed an RPC connection from {}: {}", peer, stranger_error().message
        );
        return false;
    }
    return true;
}

bool MemberAddresses::contains(const std::string& peer) const {
    if (guard_->knows(peer, {})) {
        return true;
    }
    const std::string host = plain_ip(peer);
    const std::scoped_lock lock(mutex_);
    if (hosts_.contains(host)) {
        return true;
    }
    if (!consensus_->is_running() || (!guard_->knows(peer, consensus_->replica().membership()) &&
                                      !has_machine_at(consensus_->snapshot(), host))) {
        return false;
    }
    hosts_.insert(host);
    return true;
}

void MemberAddresses::add(const std::string& peer) {
    const std::scoped_lock lock(mutex_);
    if (hosts_.size() < kMemberHostsMax) {
        hosts_.insert(plain_ip(peer));
    }
}

}  // namespace nl::agent
