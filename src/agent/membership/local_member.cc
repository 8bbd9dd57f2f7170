#include "agent/membership/local_member.h"

#include "agent/agent_main.h"
#include "agent/config/addresses/addresses.h"
#include "agent/peers/server_info.h"
#include "base/codec.h"
#include "state/features.h"

#include <algorithm>

namespace nl::agent {

void LocalMember::set_rpc_port(int port) {
    const std::string& listen = options_.listen.front();
    const std::string bound = fmt::format("{}:{}", listen.substr(0, listen.rfind(':')), port);
    rpc_address_ = options_.advertise.empty() ? bound : with_bound_port(options_.advertise, bound);
    local_address_ = agent::local_address(bound);
}

void LocalMember::recall_upgrade_time(const raft::Membership& membership) {
    const raft::Member* own = membership.find(id_);
    const auto info =
        decode<ServerInfo>(own != nullptr ? own->info : Bytes()).value_or(ServerInfo{});
    if (info.upgrade_time != 0 && info.feature_level == state::kFeatureLevel &&
        info.revision == revision()) {
        // A time in the future comes from a clock that was ahead.
        upgrade_time_ = std::min(info.upgrade_time, upgrade_time_.load());
    }
}

raft::Member LocalMember::member() const {
    const ServerInfo info{
        .region = options_.region,
        .datacenter = options_.datacenter,
        .http_address = http_address_,
        .version = kNomadVersion,
        .own_version = kVersion,
        .public_key = public_key_,
        .schedulers = options_.leader.workers,
        .feature_level = state::kFeatureLevel,
        .serf_port = options_.serf_port,
        .revision = revision(),
        .upgrade_time = upgrade_time_
    };
    return {
        .id = id_,
        .voter = true,
        .name = options_.name + "." + options_.region,
        .address = rpc_address_,
        .info = encode(info)
    };
}

}  // namespace nl::agent
