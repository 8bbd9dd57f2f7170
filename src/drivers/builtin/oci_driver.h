#pragma once
// The base of drivers whose tasks are containers made by an OCI runtime (runc or crun) under the
// node's supervisor. Such a driver says what command a task becomes, in its `start`.
// A task has a bundle directory (its configuration, an empty root that everything
// is mounted on, the runtime's state) which goes when the instance is destroyed. Tasks, their
// output and exit codes outlive the agent, as the supervisor's do (programs/shim_main.cc stands
// between). Thread-safe; events are posted from threads of its own.

#include "drivers/driver_setup.h"
#include "drivers/oci/capabilities.h"
#include "drivers/oci/oci_spec.h"
#include "drivers/processes/supervised_driver.h"
#include "drivers/users.h"
#include "drivers/workers.h"

#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace nl::drivers {

struct OciOptions {
    /// Bundles and the shim live here.
    std::string directory;
    /// node path -> path inside; empty: the default set.
    StringMap chroot_env;
    TaskRights rights;
    std::string default_pid_mode{"private"};
    std::string default_ipc_mode{"private"};
    /// Whether a job may ask for the node's own processes, or its shared memory.
    bool allow_host_pid{};
    bool allow_host_ipc{};
    /// For nodes whose root is a RAM disk.
    bool no_pivot_root{};
    /// The agent's variables that tasks get below their own.
    StringMap host_env;
    /// Paths of the node that tasks see only if `chroot_env` names them.
    std::vector<std::string> hidden_paths;
    UserPolicy users;
    DeniedIds denied_ids;
    /// Processes and threads of a task at most; 0: no limit.
    std::int64_t pids_max{8192};
    /// A runtime to use instead of the one that is found.
    std::string runtime;
};

/// What a driver makes of its configuration.
struct OciCommand {
    /// args[0] is looked for in the task's directories and in the container's PATH.
    std::vector<std::string> args;
    std::string pid_mode;
    std::string ipc_mode;
    std::vector<std::string> cap_add;
    std::vector<std::string> cap_drop;
    std::string work_dir;
    /// A directory below the task's that is the root, instead of the node's programs.
    std::string image;
    std::int64_t oom_score_adj{};
    /// args[0] is a path of the container and nothing that the job brought.
    bool own_program{};
};

/// Of a `plugin` block as exec's and java's, and of the client's options. Tasks get the agent's
/// environment unless the node is strict. Errors: InvalidArgument.
Result<OciOptions> read_oci_options(
    const std::string& driver, const ValueMap& block, const DriverSetup& setup
);

class OciDriver : public SupervisedDriver {
public:
    /// Healthy where there is a runtime.
    void fingerprint(Ticket ticket) override;
    void signal(const client::TaskId& id, int signal, Ticket ticket) override;
    void destroy(const client::TaskId& id, Ticket ticket) override;
    /// A program in the task's container, with its user, environment and rights.
    Result<std::unique_ptr<client::ExecProcess>> exec(
        const client::TaskId& id, const client::ExecSpec& spec, client::ExecHandlers handlers
    ) override;
    Result<client::TaskProcess> task_process(const client::TaskId& id) override {
        NL_TRY(const int pid, first_process(id));
        return client::TaskProcess{pid, true};
    }
    void close() override;

protected:
    /// Begins to remove the bundles whose instances the supervisor does not know.
    OciDriver(std::string name, OciOptions options, Supervised& tasks);

    /// Starts the task as that command, or tells why there is none.
    void start_container(const client::TaskSpec& task, Result<OciCommand> command, Ticket ticket);
    /// Why no task can be isolated here, or the runtime's path.
    Result<std::string> runtime() const;
    std::string bundle(const client::TaskId& id) const;

private:
    /// The container's first process. Errors: NotFound.
    Result<int> first_process(const client::TaskId& id) const;
    std::string runtime_root() const { return options_.directory + "/runtime"; }
    void remove_leftovers();
    Result<supervisor::SpawnSpec> prepare(const client::TaskSpec& task, const OciCommand& command)
        const;
    Result<OciInput> input(const client::TaskSpec& task, const OciCommand& command) const;
    void remove_bundle(const client::TaskId& id) const;

    OciOptions options_;
    std::atomic<bool> stopping_{false};
    std::mutex mutex_;
    /// Instances of this agent's life: their bundles are nobody's leftovers.
    std::set<std::string> mine_;
    std::uint64_t next_exec_{1};
    /// Last: its threads use the rest.
    mutable Workers workers_;
};

}  // namespace nl::drivers
