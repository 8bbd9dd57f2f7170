#pragma once
// What the leader knows of the whole cluster, under Nomad's names: whether its servers are healthy,
// and what work that waits for room would take.

#include "agent/server/server_host.h"
#include "api/cluster/metrics.h"

namespace nl::agent {

/// Adds nothing on a server that does not lead.
void add_cluster_metrics(api::Metrics& metrics, ServerHost& server, const std::string& host);

}  // namespace nl::agent
