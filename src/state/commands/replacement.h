#pragma once
// The command that ends planned replacements (model/allocation/replacement.h). It requires feature
// level 9 (state/features.h).

#include "base/uuid.h"
#include "model/allocation/evaluation.h"
#include "state/command.h"

#include <string>
#include <vector>

namespace nl::state {
class AllocView;
class Applying;
struct Tables;
}  // namespace nl::state

namespace nl::state::commands {

struct ReplacementEnd {
    Uuid alloc_id{};
    Uuid successor{};
    /// If empty, the successor takes over. Otherwise an allocation that still runs stays.
    std::string failure{};
    /// The owner no longer wants the replacement, so its record is deleted. Requires level 10.
    bool cancelled{};

    NL_FIELDS(ReplacementEnd, (1, alloc_id), (2, successor), (3, failure), (4, cancelled))
};

/// Skips replacements that are over or have another successor by now.
struct ReplacementsEnd {
    static constexpr CommandType kType = CommandType::ReplacementsEnd;
    std::vector<ReplacementEnd> items{};
    std::vector<model::Evaluation> evals{};

    NL_FIELDS(ReplacementsEnd, (1, items), (2, evals))
};

Result<void> apply(Applying& a, const ReplacementsEnd& command);

/// Returns true if the canary is healthy and is not about to be replaced or restarted, so that its
/// promotion may stop the instance that serves.
bool is_promotable(const Tables& tables, const AllocView& canary);

}  // namespace nl::state::commands
