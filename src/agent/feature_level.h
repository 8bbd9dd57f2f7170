#pragma once

#include <cstdint>

namespace nl::agent {

/// Returns state::kFeatureLevel, for modules that do not know the state.
std::uint64_t highest_feature_level();
/// Returns state::kFloorLevel.
std::uint64_t lowest_feature_level();

}  // namespace nl::agent
