#pragma once
// Presents several podman services (nomad-driver-podman's `socket` blocks) as one driver, and
// routes each task by its `socket` option. Fingerprints are merged: the first socket, or the one
// named "default", uses driver.podman.*, and the others use driver.podman.<name>.*.

#include "drivers/engine/driver.h"

#include <memory>
#include <mutex>
#include <string>
#include <vector>

namespace nl::drivers {

class PodmanSockets final : public DriverBase {
public:
    /// `policies` has one entry per socket, with the default first. Each socket gets a subdirectory
    /// of `directory`.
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
    Result<client::CounterReader> counter_reader(const client::TaskId& id) override;
    Result<std::int64_t> container_process(const client::TaskId& id) override;
    Result<std::unique_ptr<client::ExecProcess>> exec(
        const client::TaskId& id, const client::ExecSpec& spec, client::ExecHandlers handlers
    ) override;

private:
    struct Socket {
        std::string name;
        model::DriverInfo last_fingerprint;
        std::unique_ptr<EngineDriver> driver;
    };
    void handle_fingerprint(std::size_t socket, Ticket ticket, model::DriverInfo info);
    model::DriverInfo merged_fingerprint() const;
    EngineDriver& driver_named(const std::string& name);
    EngineDriver& owner(const client::TaskId& id);

    /// Guards the sockets' fingerprints.
    std::mutex mutex_;
    std::vector<Socket> sockets_;
};

}  // namespace nl::drivers
