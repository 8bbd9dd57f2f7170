#include "drivers/logs/log_shares.h"

#include <algorithm>
#include <map>

namespace nl::drivers {
namespace {

struct LogUsage {
    std::int64_t bytes{};
    std::int64_t count{};

    bool has_room(const RetainedLog& log, const LogUsage& limit) const {
        return bytes + log.bytes <= limit.bytes && count < limit.count;
    }
    void add(const RetainedLog& log) {
        bytes += log.bytes;
        ++count;
    }
};
using UsageByNamespace = std::map<std::string_view, LogUsage>;

/// Returns the most that each namespace may keep, so that together they keep at most `total`.
std::int64_t fair_limit(
    const UsageByNamespace& held, std::int64_t LogUsage::* measure, std::int64_t total
) {
    std::vector<std::int64_t> amounts;
    for (const auto& [name, usage] : held) {
        amounts.push_back(usage.*measure);
    }
    std::ranges::sort(amounts);
    std::int64_t left = total;
    for (std::int64_t others = std::ssize(amounts); const std::int64_t amount : amounts) {
        if (amount > left / others) {
            return left / others;
        }
        left -= amount;
        --others;
    }
    return total;
}

}  // namespace

std::vector<bool> logs_within_limits(
    const std::vector<RetainedLog>& logs, std::int64_t bytes_max, std::int64_t count_max
) {
    UsageByNamespace held;
    for (const RetainedLog& log : logs) {
        held[log.namespace_].add(log);
    }
    const LogUsage share{
        fair_limit(held, &LogUsage::bytes, bytes_max), fair_limit(held, &LogUsage::count, count_max)
    };
    std::vector<bool> stays(logs.size());
    UsageByNamespace kept;
    LogUsage total;
    // The second round fills the room that logs which exceed their share have left unused.
    for (const bool ignores_shares : {false, true}) {
        for (std::size_t i = 0; i < logs.size(); ++i) {
            LogUsage& own = kept[logs[i].namespace_];
            if (!stays[i] && (ignores_shares || own.has_room(logs[i], share)) &&
                total.has_room(logs[i], {bytes_max, count_max})) {
                stays[i] = true;
                own.add(logs[i]);
                total.add(logs[i]);
            }
        }
    }
    return stays;
}

}  // namespace nl::drivers
