#pragma once
// Tells `job logs` to which item of a submitted job each allocation belongs.

#include "cli/requests/api.h"

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>

namespace nl::cli {

struct ItemOrder {
    /// The index of an item, and a number that grows with each of its attempts.
    using Position = std::pair<std::int64_t, std::int64_t>;

    /// By allocation ID. Empty unless the job is an array.
    std::map<std::string, Position> positions;
    /// The allocations whose items `job submit -resume` has run again.
    std::set<std::string> replaced;
    std::uint64_t job_version{};
    /// False if the lines are not grouped by item.
    bool sorts{true};

    /// An item that has passed in a sequence is in no list of allocations, so `replaced` lacks it.
    bool is_replaced(const std::string& alloc) const;
};

/// The result is empty for other jobs, and if the token cannot read the job.
Result<ItemOrder> read_item_order(Api& api, const std::string& id, bool only_failed = false);

}  // namespace nl::cli
