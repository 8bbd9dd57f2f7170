#include "release/rollback.h"

#include <algorithm>

namespace nl::release {

RollbackPlan plan_rollback(const std::vector<VersionFacts>& versions) {
    const auto is_other_release = [&](const VersionFacts& one) {
        return one.has_worked && one.content != versions.front().content;
    };
    const auto target = std::ranges::find_if(versions, is_other_release);
    if (target == versions.end()) {
        return {};
    }
    RollbackPlan out{.target = target->number};
    // A rollback that keeps the values repeats only the definition.
    const auto original = std::find_if(target, versions.end(), [&](const VersionFacts& one) {
        return one.content == versions.front().content ||
               (one.definition == versions.front().definition &&
                one.definition != target->definition);
    });
    if (original == versions.end()) {
        return out;
    }
    out.returned_to = original->number;
    const auto earlier = std::find_if(original, versions.end(), [&](const VersionFacts& one) {
        return is_other_release(one) && one.content != target->content &&
               one.content != original->content;
    });
    if (earlier != versions.end()) {
        out.further_back = earlier->number;
    }
    return out;
}

}  // namespace nl::release
