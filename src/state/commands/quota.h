#pragma once
// Commands about quotas.

#include "model/quota.h"
#include "state/command.h"

#include <string>
#include <vector>

namespace nl::state {
class Applying;
}

namespace nl::state::commands {

struct QuotaUpsert {
    static constexpr CommandType kType = CommandType::QuotaUpsert;
    std::vector<model::QuotaSpec> rows{};
    /// As in Upsert (records.h). It requires has_checked_quota_writes().
    std::vector<Index> expected{};
    NL_FIELDS(QuotaUpsert, (1, rows), (2, expected))
};

/// Refused: one that is not there, and one that a namespace names.
struct QuotaDelete {
    static constexpr CommandType kType = CommandType::QuotaDelete;
    std::vector<std::string> names{};
    NL_FIELDS(QuotaDelete, (1, names))
};

Result<void> apply(Applying& a, const QuotaUpsert& command);
Result<void> apply(Applying& a, const QuotaDelete& command);

}  // namespace nl::state::commands
