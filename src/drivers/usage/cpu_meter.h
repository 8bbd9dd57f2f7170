#pragma once
// Processor time that engines count for a container, as the percentages that statistics tell: of
// one core, since the reading before. One a driver; any thread, under its own lock.

#include "client/driver.h"
#include "model/answers/client_stats.h"

#include <cstdint>
#include <map>
#include <mutex>

namespace nl::drivers {

class CpuMeter {
public:
    /// Nanoseconds; `at` is the moment of the reading.
    struct Reading {
        std::int64_t at{};
        std::int64_t total{};
        std::int64_t user{};
        std::int64_t system{};
    };

    explicit CpuMeter(double core_mhz) : core_mhz_(core_mhz) {}
    /// Fills in what is a share of time; the first reading of a task gives none.
    void tell(const client::TaskId& id, const Reading& now, model::CpuStats& out);
    void forget(const client::TaskId& id);

private:
    double core_mhz_;
    std::mutex mutex_;
    std::map<client::TaskId, Reading> before_;
};

}  // namespace nl::drivers
