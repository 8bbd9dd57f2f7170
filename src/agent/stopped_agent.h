#pragma once
// What `uninstall` reads from an agent's data directory before it stops the agent or deletes data.

#include "base/error.h"

#include <map>
#include <string>
#include <vector>

namespace nl::agent {

struct StoredServer {
    std::string id;
    std::string name;
    std::string http_address;
};

/// The newest Raft membership that a stopped server has stored; empty if it never had one. Errors:
/// Unavailable (a running server has the log open), Corruption.
Result<std::vector<StoredServer>> stored_servers(const std::string& data_dir);

/// The names of a node's dynamic host volumes by their IDs. The agent may be running.
Result<std::map<std::string, std::string>> stored_volume_names(const std::string& data_dir);

}  // namespace nl::agent
