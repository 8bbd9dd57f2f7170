#pragma once
// An instance of the catalogue as Consul has it: with what only its job's service block says.

#include "model/service_registration.h"
#include "protocol/consul_watches.h"
#include "state/snapshot.h"

namespace nl::server {

/// References in `meta` to the allocation, its ports and its node are filled in; those to a task's
/// environment, which the servers do not know, stay as they are written.
protocol::ConsulInstance consul_instance_of(
    const state::Snapshot& snapshot, const model::ServiceRegistration& row
);

}  // namespace nl::server
