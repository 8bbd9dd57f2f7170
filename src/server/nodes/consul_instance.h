#pragma once
// Instances and nodes as Consul has them: what templates (consul_answers.h) and Consul's API
// (api/consul/) both show.

#include "model/service_registration.h"
#include "protocol/consul_watches.h"
#include "state/snapshot.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

namespace nl::server {

/// The services by which Nomad's agents and Consul's servers are found in Consul.
inline constexpr const char* kServersService = "nomad";
inline constexpr const char* kNodesService = "nomad-client";
inline constexpr const char* kConsulService = "consul";
bool is_service_of_agents(std::string_view name);

/// "host:port" and "[host]:port" in their parts.
std::pair<std::string, std::int64_t> split_address(std::string_view address);

std::string consul_address_of(const model::Node& node);
StringMap consul_meta_of(const model::Node& node);
/// Whether its check `serfHealth` passes.
bool is_alive_to_consul(const model::Node& node);

struct DescribedInstance {
    /// With what only its job's service block says.
    protocol::ConsulInstance shown;
    /// That block, valid while the snapshot is; null where there is none.
    const model::Service* block = nullptr;
};
/// References in `meta` to the allocation, its ports and its node are filled in; those to a task's
/// environment, which the servers do not know, stay as they are written.
DescribedInstance consul_instance_of(
    const state::Snapshot& snapshot, const model::ServiceRegistration& row
);

}  // namespace nl::server
