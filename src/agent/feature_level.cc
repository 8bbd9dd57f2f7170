#include "agent/feature_level.h"

#include "state/features.h"

namespace nl::agent {

std::uint64_t highest_feature_level() {
    return state::kFeatureLevel;
}

FeatureLevels feature_levels() {
    return {
        .item_records = state::kItemRecordsLevel,
        .spares = state::kSparesLevel,
        .submitter_jobs = state::kSubmitterJobsLevel,
        .silent_programs = state::kLevelOfSilentPrograms,
        .array_repairs = state::kArrayRepairsLevel
    };
}

}  // namespace nl::agent
