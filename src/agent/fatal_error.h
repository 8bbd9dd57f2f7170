#pragma once
// Keeps the error with which the agent last exited, for `doctor`.

#include <string>
#include <string_view>

namespace nl::agent {

/// Does nothing if the data directory is missing or cannot be written.
void store_fatal_error(const std::string& data_dir, std::string_view message);
void clear_fatal_error(const std::string& data_dir);
/// Returns "TIME: MESSAGE", or "" if the agent has started since.
std::string stored_fatal_error(const std::string& data_dir);

}  // namespace nl::agent
