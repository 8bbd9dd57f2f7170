#pragma once
// Texts and blocks of the client's configuration as the drivers' side takes them: lists in one
// string, the artifact block with its sizes and times, rules about users. Values in, values out;
// only the agent's environment is read.

#include "base/value.h"
#include "client/node.h"
#include "drivers/artifacts/options.h"

#include <string>
#include <vector>

namespace nl::agent {

/// The agent's own.
StringMap host_environment();
/// The part of it that raw_exec tasks get: all but what `options` keep from tasks ("env.denylist";
/// by default tokens, licences and credentials of clouds).
StringMap task_host_environment(const StringMap& options, StringMap own = host_environment());
/// The part that other tasks get: PATH, HOME and those that "env.allowlist" names. Without
/// `strict`, they also get the locale, TZ, and proxies that have no credentials.
StringMap shared_host_environment(
    const StringMap& options, bool strict, const StringMap& own = host_environment()
);
/// Returns true if downloads may use the agent's SSH keys, AWS profiles and cloud role.
bool shares_node_credentials(const StringMap& options);

/// The parts between commas, without blanks and empty ones.
std::vector<std::string> split_list(const std::string& text);

/// Lists the accounts to which raw_exec tasks that start as root may change, as nginx does.
inline constexpr const char* kDroppedUsersOption = "raw_exec.dropped_users";
inline std::vector<std::string> dropped_users(const StringMap& options) {
    const auto at = options.find(kDroppedUsersOption);
    return split_list(at == options.end() ? "" : at->second);
}
/// The parts between colons that are not empty.
std::vector<std::string> split_path(const std::string& text);

/// `http_address` is the agent's, which no download may reach; `dev`: the rest of this machine may
/// be.
drivers::ArtifactOptions artifact_options(
    const ValueMap& block, const std::string& http_address, bool dev
);

/// "user.denylist" and "user.checked_drivers", where they are given.
void read_user_rules(const StringMap& options, client::RunnerSettings& settings);
/// client { template }: the functions that jobs may not use, and whether files stay within the
/// task.
void read_template_rules(const ValueMap& block, client::RunnerSettings& settings);

}  // namespace nl::agent
