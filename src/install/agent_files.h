#pragma once
// Reads what an agent records about itself in its data directory.

#include <filesystem>
#include <optional>
#include <string>

namespace nl::install {

struct RunningAgent {
    int pid{0};
    /// The agent's HTTP address, as "host:port".
    std::string http_address;
    std::filesystem::file_time_type started{};
};
/// Returns the running agent that uses `data_dir`, if any.
std::optional<RunningAgent> running_agent(const std::string& data_dir);
bool is_agent_process(int pid);

/// Returns "" if the file cannot be read.
std::string read_first_line(const std::string& path);

}  // namespace nl::install
