#pragma once
// Who this server is and where it is found. The addresses are set while the server starts; from
// then on nothing changes, and any thread may read.

#include "agent/server/server_options.h"
#include "raft/message.h"

#include <string>
#include <utility>

namespace nl::agent {

class OwnMember {
public:
    /// `public_key`: for which root keys are wrapped.
    OwnMember(const ServerOptions& options, ServerId id, Bytes public_key)
        : options_(options), id_(id), public_key_(std::move(public_key)) {}

    /// The port that the first RPC listener got.
    void set_rpc_port(int port);
    void set_http_address(std::string address) { http_address_ = std::move(address); }

    ServerId id() const { return id_; }
    /// "host:port" under which others reach this server.
    const std::string& rpc_address() const { return rpc_address_; }
    /// The same for this machine: what is advertised may lead here from outside only.
    const std::string& local_address() const { return local_address_; }
    /// What the membership should say of this server.
    raft::Member member() const;

private:
    const ServerOptions& options_;
    const ServerId id_;
    const Bytes public_key_;
    std::string rpc_address_;
    std::string local_address_;
    std::string http_address_;
};

}  // namespace nl::agent
