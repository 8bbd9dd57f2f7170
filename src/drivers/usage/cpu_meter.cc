#include "drivers/usage/cpu_meter.h"

#include <utility>

namespace nl::drivers {

void CpuMeter::tell(const client::TaskId& id, const Reading& now, model::CpuStats& out) {
    Reading before;
    {
        const std::scoped_lock lock(mutex_);
        const auto [found, fresh] = before_.try_emplace(id, now);
        before = fresh ? now : std::exchange(found->second, now);
    }
    const auto span = static_cast<double>(now.at - before.at);
    const auto percent = [&](std::int64_t a, std::int64_t b) {
        return span > 0 && a > b ? static_cast<double>(a - b) / span * 100.0 : 0.0;
    };
    out.percent = percent(now.total, before.total);
    out.user_mode = percent(now.user, before.user);
    out.system_mode = percent(now.system, before.system);
    out.total_ticks = out.percent / 100.0 * core_mhz_;
    out.measured = {"Throttled Periods", "Throttled Time", "Percent"};
}

void CpuMeter::forget(const client::TaskId& id) {
    const std::scoped_lock lock(mutex_);
    before_.erase(id);
}

}  // namespace nl::drivers
