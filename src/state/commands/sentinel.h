#pragma once
// Commands about admission policies;
// proposed only where has_sentinel_policies() (state/queries/sentinel.h).

#include "model/sentinel_policy.h"
#include "state/command.h"

#include <string>
#include <vector>

namespace nl::state {
class Applying;
}

namespace nl::state::commands {

struct SentinelPolicyUpsert {
    static constexpr CommandType kType = CommandType::SentinelPolicyUpsert;
    std::vector<model::SentinelPolicy> rows{};
    /// As in Upsert (records.h). It requires has_checked_quota_writes().
    std::vector<Index> expected{};
    NL_FIELDS(SentinelPolicyUpsert, (1, rows), (2, expected))
};

/// Deletes policies. Rejected if one of them does not exist.
struct SentinelPolicyDelete {
    static constexpr CommandType kType = CommandType::SentinelPolicyDelete;
    std::vector<std::string> names{};
    NL_FIELDS(SentinelPolicyDelete, (1, names))
};

Result<void> apply(Applying& a, const SentinelPolicyUpsert& command);
Result<void> apply(Applying& a, const SentinelPolicyDelete& command);

}  // namespace nl::state::commands
