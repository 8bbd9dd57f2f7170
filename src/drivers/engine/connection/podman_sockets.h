#pragma once
// Several podman services of one node, as nomad-driver-podman's `socket` blocks name them: one
// driver to the node, which hands each task to the service that its `socket` option names. What
// they tell of themselves is told as one: the first, or the one called "default", under
// driver.podman.*, the others under driver.podman.<name>.*.

#include "drivers/engine/driver.h"

#include <memory>
#include <mutex>
#include <string>
#include <vector>

namespace nl::drivers {

class PodmanSockets final : public DriverBase {
public:
    /// One policy for each socket, the default's first. `directory` holds a folder for each.
    PodmanSockets(
        const std::vector<EnginePolicy>& policies,
        const std::string& directory,
        const std::string& node_id,
        double core_mhz,
        CorePool& cores,
        const EventSink& sink
    );
    ~PodmanSockets() override;

    void fingerprint(Ticket ticket) override;
    void start(const client::TaskSpec& spec, Ticket ticket) override;
    void recover(const client::TaskHandle& handle, Ticket ticket) override;
    void stop(const client::TaskId& id, int signal, Duration timeout, Ticket ticket) override;
    void signal(const client::TaskId& id, int signal, Ticket ticket) override;
    void stats(const client::TaskId& id, Ticket ticket) override;
    void destroy(const client::TaskId& id, Ticket ticket) override;
    Result<model::TaskResourceUsage> usage(const client::TaskId& id) override;
    Result<std::int64_t> container_process(const client::TaskId& id) override;
    Result<std::unique_ptr<client::ExecProcess>> exec(
        const client::TaskId& id, const client::ExecSpec& spec, client::ExecHandlers handlers
    ) override;

private:
    struct Socket {
        std::string name;
        model::DriverInfo told;
        std::unique_ptr<EngineDriver> driver;
    };
    void take_fingerprint(std::size_t socket, Ticket ticket, model::DriverInfo info);
    model::DriverInfo together() const;
    EngineDriver& called(const std::string& name);
    EngineDriver& owner(const client::TaskId& id);

    /// Guards what the sockets told.
    std::mutex mutex_;
    std::vector<Socket> sockets_;
};

}  // namespace nl::drivers
