#pragma once
// Where a node keeps its identity and its local state. The agent and `install` must agree on it.

#include "agent/config/config.h"

namespace nl::agent {

inline std::string node_state_directory(const ClientConfig& client, const std::string& data_dir) {
    return client.state_dir.value_or(data_dir + "/client");
}

}  // namespace nl::agent
