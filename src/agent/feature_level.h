#pragma once

#include <cstdint>

namespace nl::agent {

/// Returns state::kFeatureLevel, for modules that do not know the state.
std::uint64_t highest_feature_level();

/// The levels of state/features.h that commands compare with a cluster's or a program's.
struct FeatureLevels {
    std::int64_t item_records{};
    std::int64_t spares{};
    std::int64_t submitter_jobs{};
    std::int64_t silent_programs{};
    std::int64_t array_repairs{};
};
FeatureLevels feature_levels();

}  // namespace nl::agent
