#pragma once
// Scans the NVIDIA cards again and again. A broken driver can block a scan for minutes, so the
// thread is never joined.

#include "base/value.h"
#include "drivers/fingerprint/card_inventory.h"

#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>

namespace nl::agent {

class CardMonitor {
public:
    using Report = std::function<void(drivers::CardScan)>;

    /// `block` is that of the plugin "nomad-device-nvidia". `report` gets each scan, on the
    /// monitor's thread and never after stop(). All functions are thread-safe.
    void start(ValueMap block, Report report);
    void stop();
    /// While a card has a fault, the scans are more frequent.
    void set_has_fault(bool has_fault);

private:
    struct Shared {
        std::mutex mutex;
        std::condition_variable changed;
        bool is_stopped{};
        bool has_fault{};
    };
    static void run(Shared& shared, const ValueMap& block, const Report& report);

    std::shared_ptr<Shared> shared_ = std::make_shared<Shared>();
};

}  // namespace nl::agent
