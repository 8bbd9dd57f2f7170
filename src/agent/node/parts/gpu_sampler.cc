#include "agent/node/parts/gpu_sampler.h"

#include <algorithm>
#include <system_error>
#include <thread>
#include <utility>

namespace nl::agent {

void GpuSampler::sample(std::vector<std::string> cards, bool stays_open, Done done) {
    const std::lock_guard lock(shared_->mutex);
    if (shared_->is_busy || shared_->is_stopped) {
        return;
    }
    try {
        std::thread(
            [shared = shared_, ids = std::move(cards), stays_open, report = std::move(done)] {
                measure(*shared, ids, stays_open, report);
            }
        ).detach();
        shared_->is_busy = true;
    } catch (const std::system_error&) {
        // The machine has no room for another thread. The next round tries again.
        return;
    }
}

void GpuSampler::measure(
    Shared& shared, const std::vector<std::string>& cards, bool stays_open, const Done& done
) {
    if (!shared.reader) {
        shared.reader = drivers::open_nvidia_reader();
    }
    std::vector<protocol::CardStatus> readings;
    readings.reserve(cards.size());
    for (const std::string& id : cards) {
        readings.push_back(shared.reader(id));
    }
    // The helper process may have died.
    const bool has_failed = std::ranges::all_of(readings, [](const protocol::CardStatus& card) {
        return card.load_percent < 0 && card.memory_bytes < 0;
    });
    if (has_failed || !stays_open) {
        shared.reader = nullptr;
    }
    const std::lock_guard lock(shared.mutex);
    shared.is_busy = false;
    if (!shared.is_stopped) {
        done(std::move(readings));
    }
}

void GpuSampler::stop() {
    const std::lock_guard lock(shared_->mutex);
    shared_->is_stopped = true;
}

}  // namespace nl::agent
