#pragma once
// Starts and controls the load balancer process (balancer_process.h). Calls block until the process
// responds. Thread-safe.

#include "agent/publishing/balancer_protocol.h"
#include "agent/publishing/local_channel.h"

#include <sys/types.h>

#include <mutex>
#include <optional>
#include <string>

namespace nl::agent {

class BalancerClient {
public:
    BalancerClient(std::string directory, BalancerSetup setup);

    /// Starts the load balancer process and returns its response to the setup. After a failure,
    /// update() tries again every few seconds. Errors: Unavailable.
    Result<BalancerResponse> start();
    /// Returns the response to the setup, once, if update() has started a process.
    std::optional<BalancerResponse> take_restart();
    /// Sends state changes to the load balancer process, and restarts it with the latest state if
    /// it has failed. An empty update does only the latter. Errors: Unavailable.
    Result<BalancerResponse> update(BalancerState changes);
    /// Returns the load balancer's metrics, or an empty list if the process is unavailable or busy.
    std::vector<EncodedMetric> metrics();
    /// Stops the process. Without this call, it keeps running after the agent has exited.
    void stop();

private:
    // These require the lock.
    Result<BalancerResponse> try_to_spawn();
    Result<BalancerResponse> spawn();
    Result<BalancerResponse> call(const BalancerRequest& request);
    void reap();

    std::string directory_;
    BalancerSetup setup_;
    std::timed_mutex mutex_;
    BalancerState state_;
    LocalChannel channel_;
    pid_t pid_{0};
    /// Why the last start failed, and when the next may be tried.
    Error start_error_{};
    Instant retry_at_;
    std::optional<BalancerResponse> restart_;
};

}  // namespace nl::agent
