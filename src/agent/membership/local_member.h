#pragma once
// This server's identity and addresses. They are immutable after startup, so any thread may read
// them.

#include "agent/config/server_options.h"
#include "io/clock.h"
#include "raft/message.h"

#include <atomic>
#include <string>
#include <utility>

namespace nl::agent {

class LocalMember {
public:
    /// Creates this server's identity. `public_key` is used to wrap root keys for this server.
    LocalMember(const ServerOptions& options, ServerId id, Bytes public_key)
        : options_(options), id_(id), public_key_(std::move(public_key)) {}

    /// Records the bound port of the first RPC listener.
    void set_rpc_port(int port);
    void set_http_address(std::string address) { http_address_ = std::move(address); }
    /// Takes the time of the upgrade from this server's stored entry, unless another program has
    /// written that. Thread-safe.
    void recall_upgrade_time(const raft::Membership& membership);

    ServerId id() const { return id_; }
    /// Returns the advertised RPC address as "host:port".
    const std::string& rpc_address() const { return rpc_address_; }
    /// Returns the RPC address for local connections, since the advertised one may work only
    /// externally.
    const std::string& local_address() const { return local_address_; }
    /// Returns this server's desired membership entry.
    raft::Member member() const;

private:
    const ServerOptions& options_;
    const ServerId id_;
    const Bytes public_key_;
    std::string rpc_address_;
    std::string local_address_;
    std::string http_address_;
    std::atomic<std::int64_t> upgrade_time_{io::wall_now().unix_ns};
};

}  // namespace nl::agent
