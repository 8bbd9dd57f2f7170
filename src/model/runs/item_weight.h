#pragma once
// The CPU weight of items that share cores with other jobs (docs/adr/0285-sharing-a-machine.md).

#include "model/job/resources.h"

#include <algorithm>
#include <cstdint>

namespace nl::model {

/// The scale at which items have their full weight.
inline constexpr std::int64_t kFullWeightScale = 10'000;

/// Returns an item's full weight. The kernel divides the other tasks' weight of 1024 among the
/// cores that they keep busy, so an item gets a fifth of its core next to one busy thread, and a
/// third next to two.
constexpr std::int64_t full_item_weight(std::int64_t millicores) {
    constexpr std::int64_t kWeightPerCore = 256;
    return std::max<std::int64_t>(kWeightPerCore * millicores / kMillicoresPerCore, 1);
}

/// Scales a weight for a node on which other tasks reserve `used_mhz`. If that is more than two
/// cores, items weigh less in proportion, but never nothing.
constexpr std::int64_t scaled_item_weight(
    std::int64_t weight, std::int64_t core_mhz, std::int64_t used_mhz
) {
    constexpr std::int64_t kContestedCoresMax = 2;
    const std::int64_t usual_mhz = std::max<std::int64_t>(core_mhz * kContestedCoresMax, 1);
    return std::max<std::int64_t>(weight * usual_mhz / std::max(usual_mhz, used_mhz), 1);
}

}  // namespace nl::model
