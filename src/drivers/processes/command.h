#pragma once
// What drivers that start a process on the host share: finding the command, the environment, the
// user.

#include "base/error.h"
#include "base/value.h"
#include "client/driver.h"
#include "supervisor/protocol.h"

#include <string>
#include <string_view>
#include <vector>

namespace nl::drivers {

/// The file to execute: in the task's local/ directory, in the task's directory, an absolute path
/// as it is, and a bare name on `path`. One that the job brought is made executable first. Errors:
/// NotFound, PermissionDenied, FailedPrecondition (the kernel will not execute it, and why).
Result<std::string> find_command(
    const std::string& command, const std::string& task_dir, const std::string& path
);

/// "NAME=value" of the host's variables that are not denied, with the task's laid over.
std::vector<std::string> make_env(
    const StringMap& host, const std::vector<std::string>& denied, const StringMap& task
);

/// A variable of a spec's environment, "" when it isn't there.
std::string env_value(const supervisor::SpawnSpec& spec, std::string_view name);

/// Fills uid, gid and groups. "" keeps the agent's user. Errors: NotFound, PermissionDenied (an
/// agent that is not root).
Result<void> set_user(const std::string& user, supervisor::SpawnSpec& spec);

/// Sends standard output and error to the task's log files, unless it has none.
void set_log_files(const client::TaskSpec& task, supervisor::SpawnSpec& spec);

/// What a refused start leaves out: " (/srv/nomad is closed to uid 1000, mode 0700)", or "".
std::string explain_spawn(const supervisor::SpawnSpec& spec, std::string_view message);

}  // namespace nl::drivers
