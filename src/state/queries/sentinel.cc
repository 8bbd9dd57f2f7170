#include "state/queries/sentinel.h"

#include "state/tables.h"

namespace nl::state {
namespace {

using SentinelPolicyName = ByText<model::SentinelPolicy, &model::SentinelPolicy::name>;

}  // namespace

const model::SentinelPolicy* sentinel_policy(const Snapshot& snapshot, std::string_view name) {
    return snapshot.tables().sentinel_policies.find<SentinelPolicyName>({name, {}, {}});
}

Range<model::SentinelPolicy> sentinel_policies(const Snapshot& snapshot, std::string_view prefix) {
    const std::string last = std::string(prefix) + std::string(kLastText);
    return snapshot.tables().sentinel_policies.range<SentinelPolicyName>(
        {prefix, {}, {}}, {last, {}, {}}
    );
}

}  // namespace nl::state
