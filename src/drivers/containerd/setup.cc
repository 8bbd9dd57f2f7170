// Creates the containerd driver from the node's configuration. It has two names, because jobs
// written for the community plugin use "containerd-driver".

#include "drivers/containerd/driver.h"
#include "drivers/driver_setup.h"

namespace nl::drivers {
namespace {

class ContainerdDriver final : public DriverBase {
public:
    ContainerdDriver(std::string name, std::shared_ptr<ContainerdTasks> tasks, EventSink sink)
        : DriverBase(std::move(name), std::move(sink)), tasks_(std::move(tasks)) {}

    void fingerprint(Ticket ticket) override { tasks_->fingerprint(std::string(name()), ticket); }
    void start(const client::TaskSpec& spec, Ticket ticket) override {
        tasks_->start(std::string(name()), spec, ticket);
    }
    void recover(const client::TaskHandle& handle, Ticket ticket) override {
        tasks_->recover(handle, ticket);
    }
    void stop(const client::TaskId& id, int signal, Duration timeout, Ticket ticket) override {
        tasks_->stop(id, signal, timeout, ticket);
    }
    void signal(const client::TaskId& id, int signal, Ticket ticket) override {
        tasks_->signal(id, signal, ticket);
    }
    void stats(const client::TaskId& id, Ticket ticket) override { tasks_->stats(id, ticket); }
    void destroy(const client::TaskId& id, Ticket ticket) override { tasks_->destroy(id, ticket); }
    Result<model::TaskResourceUsage> usage(const client::TaskId& id) override {
        return tasks_->usage(id);
    }
    Result<client::TaskProcess> task_process(const client::TaskId& id) override {
        NL_TRY(const std::int64_t pid, tasks_->container_process(id));
        return client::TaskProcess{static_cast<int>(pid), true};
    }
    Result<client::CounterReader> counter_reader(const client::TaskId& id) override {
        return tasks_->counter_reader(id);
    }
    Result<std::unique_ptr<client::ExecProcess>> exec(
        const client::TaskId& id, const client::ExecSpec& spec, client::ExecHandlers handlers
    ) override {
        return tasks_->exec(id, spec, std::move(handlers));
    }

private:
    std::shared_ptr<ContainerdTasks> tasks_;
};

}  // namespace

Result<void> add_containerd(DriverSetup& setup) {
    const RegistryOptions& options = setup.options();
    const ValueMap own = setup.plugin("containerd");
    const ValueMap community = setup.plugin("containerd-driver");
    const bool of_community =
        options.plugins.contains("containerd-driver") && !options.plugins.contains("containerd");
    NL_TRY(
        ContainerdPolicy policy,
        read_containerd_policy(of_community ? community : own, options.strict)
    );
    if (!policy.enabled || (!setup.allows("containerd") && !setup.allows("containerd-driver"))) {
        return {};
    }
    Supervised& supervised = setup.supervised();
    const auto tasks = std::make_shared<ContainerdTasks>(
        std::move(policy),
        options.state_dir + "/containerd",
        supervised.cgroups(),
        supervised.cores(),
        options.core_mhz,
        supervised.sink()
    );
    for (const char* name : {"containerd", "containerd-driver"}) {
        setup.add(std::make_unique<ContainerdDriver>(name, tasks, supervised.sink()));
    }
    return {};
}

}  // namespace nl::drivers
