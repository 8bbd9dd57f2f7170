#include "agent/node/parts/card_monitor.h"

#include "drivers/fingerprint/slow.h"

#include <chrono>
#include <thread>
#include <utility>

namespace nl::agent {
namespace {

/// A scan wakes idle cards. A task that finds its card missing causes one at once.
constexpr std::chrono::seconds kCardScanInterval{60};
constexpr std::chrono::seconds kFaultyCardScanInterval{10};
constexpr std::chrono::seconds kMissingCardPollInterval{1};

}  // namespace

void CardMonitor::start(ValueMap block, Report report) {
    std::thread([shared = shared_, config = std::move(block), done = std::move(report)] {
        run(*shared, config, done);
    }).detach();
}

void CardMonitor::run(Shared& shared, const ValueMap& block, const Report& report) {
    auto scanned = std::chrono::steady_clock::now();
    std::uint64_t reports = 0;
    std::unique_lock lock(shared.mutex);
    while (!shared.changed.wait_for(lock, kMissingCardPollInterval, [&] {
        return shared.is_stopped;
    })) {
        const auto interval = shared.has_fault ? kFaultyCardScanInterval : kCardScanInterval;
        const std::uint64_t earlier = std::exchange(reports, drivers::missing_card_reports());
        if (earlier == reports && std::chrono::steady_clock::now() < scanned + interval) {
            continue;
        }
        lock.unlock();
        Result<drivers::CardScan> scan = drivers::find_nvidia_devices(block);
        scanned = std::chrono::steady_clock::now();
        lock.lock();
        if (scan && !shared.is_stopped) {
            report(std::move(*scan));
        }
    }
}

void CardMonitor::stop() {
    const std::lock_guard lock(shared_->mutex);
    shared_->is_stopped = true;
    shared_->changed.notify_all();
}

void CardMonitor::set_has_fault(bool has_fault) {
    const std::lock_guard lock(shared_->mutex);
    shared_->has_fault = has_fault;
}

}  // namespace nl::agent
