#pragma once
// The configuration that `install` writes where there is none, and what it finds where there is.

#include "agent/config/config.h"
#include "cli/install/machine.h"

#include <optional>
#include <string>

namespace nl::cli {

inline constexpr const char* kFirstConfig = "/etc/nomad.d/nomad.hcl";

struct FoundConfig {
    /// All files of the folder, laid over each other.
    agent::Config whole;
    /// Without the file that `install` wrote.
    agent::Config others;
    bool has_files{false};
    /// There is a nomad.hcl, and `install` wrote it.
    bool has_own{false};
    /// The other files are more than additions: they say what the agent is, or where its data is.
    bool is_foreign{false};
};
/// Errors: the first mistake in them.
Result<FoundConfig> find_config(const Machine& machine);
bool has_own_config(const Machine& machine);

bool is_server(const agent::Config& config);
bool is_node(const agent::Config& config);

struct FirstConfig {
    bool server{true};
    bool node{true};
    /// The invitation's "host:port"; "" on a cluster's first machine.
    std::string invited_by;
    std::string region{"global"};
    /// An address or a template; "" chooses.
    std::string advertise;
    std::optional<Duration> certificate_ttl;
};
/// Leaves out what `others` say. Errors: an agent would not start with it.
Result<std::string> first_config_text(
    const Machine& machine, const FirstConfig& wanted, const agent::Config& others
);

}  // namespace nl::cli
