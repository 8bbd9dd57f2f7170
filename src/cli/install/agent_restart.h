#pragma once
// Restarts this machine's agent with another program, without risking the cluster or the machine.

#include "agent/config/config.h"
#include "cli/context.h"
#include "install/system_service.h"
#include "install/task_processes.h"

namespace nl::cli {

class AgentRestart {
public:
    /// Notes how well the agent works now. The arguments must outlive this object.
    AgentRestart(
        const Context& context,
        const install::Machine& machine,
        const install::SystemService& service,
        const agent::Config& config
    );

    /// Returns true if the agent is running another file than the installed program.
    bool runs_other_program() const;
    /// Returns true if a configuration file has changed since the agent started.
    bool runs_older_config() const;
    /// Fails if the other servers have no quorum without this one, unless -force is set.
    Result<void> check_quorum() const;
    /// Fails if the running agent's cluster has a server that this program cannot work with, or a
    /// ready node that this server would reject.
    Result<void> check_releases() const;
    /// Returns true if the running agent, or else the installed program, allows more by default.
    bool replaces_open_release() const;
    /// Prints what this program's defaults would refuse on this machine. If they are new, it fails
    /// for anything listed, unless -force is set.
    Result<void> check_defaults(bool changes_defaults, bool is_last_chance = false) const;
    /// Repeats that if the jobs could not be read before, as with a stopped agent or no token.
    Result<void> check_defaults_after_start() const;
    /// Fails if the previous program is too old for the cluster or its state.
    Result<void> check_feature_level() const;

    /// Restarts the agent without draining it. If a program was set aside
    /// (install/previous_program.h), it also waits until the agent works as well as before, and
    /// otherwise returns to that program and fails.
    Result<void> run() const;
    /// Fails unless the servers list this machine's node as ready within a minute.
    Result<void> wait_until_admitted() const;

    /// Returns this machine's node, or null if it has none or the cluster does not respond.
    Value own_node() const;

private:
    enum class Health : unsigned char { Stopped, Running, Healthy };

    Result<std::unique_ptr<Api>> connect() const;
    Health health() const;
    void preempt_leaving() const;
    /// Says what became of the tasks. Fails if the node has been drained.
    Result<void> report_tasks(const std::vector<install::TaskProcess>& tasks, Doc node_before)
        const;
    Result<void> restart() const;
    Result<void> wait_until_as_before() const;

    const Context* context_;
    const install::Machine* machine_;
    const install::SystemService* service_;
    const agent::Config* config_;
    std::string data_dir_;
    Health before_{Health::Stopped};
    mutable bool has_read_jobs_{};
};

}  // namespace nl::cli
