#include "agent/node/parts/gpu_sampler.h"

#include <algorithm>
#include <utility>

namespace nl::agent {

void GpuSampler::sample(std::vector<std::string> cards, bool stays_open, Done done) {
    if (is_busy_.exchange(true)) {
        return;
    }
    if (!std::exchange(has_started_, true)) {
        loop_.start();
    }
    loop_.must_post([this, ids = std::move(cards), stays_open, report = std::move(done)] {
        if (!reader_) {
            reader_ = drivers::open_nvidia_reader();
        }
        std::vector<protocol::CardStatus> readings;
        readings.reserve(ids.size());
        for (const std::string& id : ids) {
            readings.push_back(reader_(id));
        }
        // The helper process may have died.
        const bool has_failed = std::ranges::all_of(readings, [](const protocol::CardStatus& card) {
            return card.load_percent < 0 && card.memory_bytes < 0;
        });
        if (has_failed || !stays_open) {
            reader_ = nullptr;
        }
        report(std::move(readings));
        is_busy_ = false;
    });
}

void GpuSampler::stop() {
    loop_.stop();
    reader_ = nullptr;
}

}  // namespace nl::agent
