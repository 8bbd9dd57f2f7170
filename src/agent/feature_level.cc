#include "agent/feature_level.h"

#include "state/features.h"

namespace nl::agent {

std::uint64_t highest_feature_level() {
    return state::kFeatureLevel;
}

}  // namespace nl::agent
