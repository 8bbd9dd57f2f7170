#pragma once
// Reads the existing agent configuration for `install`, or generates an initial one.

#include "agent/config/config.h"
#include "install/machine.h"

#include <optional>
#include <string>

namespace nl::install {

inline constexpr const char* kFirstConfig = "/etc/nomad.d/nomad.hcl";
inline constexpr const char* kTeamConfig = "/etc/nomad.d/nomad-lite-users.hcl";

struct FoundConfig {
    /// The merged configuration of all files in the directory.
    agent::Config merged;
    /// The merged configuration, excluding the file that `install` wrote.
    agent::Config others;
    bool has_files{false};
    /// True if nomad.hcl exists and was written by `install`.
    bool has_generated_file{false};
    /// True if user-written files set the agent's role or data directory, rather than only adding
    /// settings.
    bool is_user_managed{false};
};
/// Loads the machine's configuration directory. Fails with the first error in its files.
Result<FoundConfig> find_config(const Machine& machine);
bool has_generated_config(const Machine& machine);

bool is_server(const agent::Config& config);
bool is_node(const agent::Config& config);

struct FirstConfig {
    bool server{true};
    bool node{true};
    /// The invitation's "host:port"; "" on a cluster's first machine.
    std::string invited_by;
    std::string region{"global"};
    /// The address or address template to advertise; empty selects one automatically.
    std::string advertise;
    std::optional<Duration> certificate_ttl;
};
/// Generates the initial configuration, omitting settings that `others` has. Fails if an agent
/// could not start with the result.
Result<std::string> first_config_text(
    const Machine& machine, const FirstConfig& wanted, const agent::Config& others
);

}  // namespace nl::install
