#pragma once
// Follows the CPU that a node's allocations reserve, from which the weight of its items follows.

#include "model/allocation/allocation.h"
#include "model/node.h"
#include "model/runs/item_weight.h"

#include <cstdint>
#include <map>
#include <optional>

namespace nl::client {

class ItemWeightScale {
public:
    void add(const model::Allocation& alloc);
    void remove(const Uuid& alloc);
    /// Returns the scale, of model::kFullWeightScale, if it has changed since the last call.
    std::optional<std::int64_t> take_change(const model::Node& node);

private:
    std::map<Uuid, std::int64_t> reserved_mhz_;
    /// The sum of those.
    std::int64_t total_mhz_{};
    std::int64_t scale_{model::kFullWeightScale};
};

}  // namespace nl::client
