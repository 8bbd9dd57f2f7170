#pragma once
// The raw_exec driver: a command as the agent's user (or the task's), without isolation, under the
// node's supervisor. In a group with a network of its own the
// command runs in that network namespace.

#include "drivers/processes/supervised_driver.h"
#include "drivers/users.h"

#include <memory>
#include <string>
#include <vector>

namespace nl::drivers {

struct RawExecOptions {
    bool enabled{false};
    /// The agent's environment, which tasks get below their own.
    StringMap host_env;
    /// Names that tasks don't get from the host (Nomad's env.denylist).
    std::vector<std::string> denied_env;
    /// Patterns ("AWS_*") of names that no task gets from anywhere (the plugin's denied_envvars).
    std::vector<std::string> denied_envvars;
    DeniedIds denied_ids;
};

/// The plugin's block speaks for the supervisor, and so for all its tasks: false with `no_cgroups`.
/// Errors: InvalidArgument.
Result<bool> supervisor_uses_cgroups(const Map<ValueMap>& plugins);

class DriverSetup;
/// Errors: InvalidArgument.
Result<RawExecOptions> raw_exec_options(DriverSetup& setup);

class RawExec final : public SupervisedDriver {
public:
    RawExec(RawExecOptions options, Supervised& tasks);

    void fingerprint(Ticket ticket) override;
    void start(const client::TaskSpec& task, Ticket ticket) override;
    Result<std::unique_ptr<client::ExecProcess>> exec(
        const client::TaskId& id, const client::ExecSpec& spec, client::ExecHandlers handlers
    ) override;

private:
    Result<supervisor::SpawnSpec> make_spec(const client::TaskSpec& task) const;

    RawExecOptions options_;
};

}  // namespace nl::drivers
