#include "agent/feature_level.h"

#include "state/features.h"

namespace nl::agent {

std::uint64_t highest_feature_level() {
    return state::kFeatureLevel;
}

std::uint64_t lowest_feature_level() {
    return state::kFloorLevel;
}

}  // namespace nl::agent
