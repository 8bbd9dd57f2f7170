#pragma once
// Measures the node's NVIDIA GPUs on a thread for which nothing waits, because their driver can
// block for minutes.

#include "drivers/fingerprint/gpu_load.h"

#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

namespace nl::agent {

class GpuSampler {
public:
    using Done = std::function<void(std::vector<protocol::CardStatus>)>;

    /// Measures the cards, and calls `done` on another thread. Does nothing while an earlier call
    /// is in progress. Unless `stays_open`, it then releases the driver, so that an administrator
    /// can reset or upgrade idle cards.
    void sample(std::vector<std::string> cards, bool stays_open, Done done);
    /// Abandons a call in progress. No `done` is called once this has returned.
    void stop();

private:
    /// An abandoned thread keeps this alive.
    struct Shared {
        std::mutex mutex;
        bool is_busy{false};
        bool is_stopped{false};
        /// Only the thread that has set `is_busy` accesses it.
        drivers::GpuReader reader;
    };
    static void measure(
        Shared& shared, const std::vector<std::string>& cards, bool stays_open, const Done& done
    );

    std::shared_ptr<Shared> shared_{std::make_shared<Shared>()};
};

}  // namespace nl::agent
