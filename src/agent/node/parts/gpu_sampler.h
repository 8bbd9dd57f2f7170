#pragma once
// Measures the node's NVIDIA GPUs on a thread of its own, because their driver can block for
// minutes.

#include "drivers/fingerprint/gpu_load.h"
#include "io/loop.h"

#include <atomic>
#include <functional>
#include <string>
#include <vector>

namespace nl::agent {

class GpuSampler {
public:
    using Done = std::function<void(std::vector<protocol::CardStatus>)>;

    /// Measures the cards, and calls `done` on the sampler's thread. Does nothing while an earlier
    /// call is in progress. Unless `stays_open`, it then releases the driver, so that an
    /// administrator can reset or upgrade idle cards. Call it from one thread.
    void sample(std::vector<std::string> cards, bool stays_open, Done done);
    /// Waits for a call in progress. sample() must not be called afterwards.
    void stop();

private:
    bool has_started_{false};
    std::atomic<bool> is_busy_{false};
    /// Accessed only on the loop.
    drivers::GpuReader reader_;
    io::EventLoop loop_{{.name = "gpus"}};
};

}  // namespace nl::agent
