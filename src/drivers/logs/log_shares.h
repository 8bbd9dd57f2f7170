#pragma once
// Divides a node's room for retained logs among namespaces, so that one that prints much cannot
// displace the logs of the others. No I/O.

#include <cstdint>
#include <string_view>
#include <vector>

namespace nl::drivers {

struct RetainedLog {
    std::string_view namespace_;
    std::int64_t bytes{};
};

/// Returns whether each of `logs`, which are sorted newest first, stays within the two limits. The
/// namespaces that hold the most lose their oldest logs first.
std::vector<bool> logs_within_limits(
    const std::vector<RetainedLog>& logs, std::int64_t bytes_max, std::int64_t count_max
);

}  // namespace nl::drivers
