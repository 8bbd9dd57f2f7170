#include "hcl/budget.h"

#include <fmt/format.h>

namespace nl::hcl {

bool Budget::report_exhaustion(Diagnostics& diagnostics, const Range& range) {
    if (exhausted() && *steps_ != kReported) {
        *steps_ = kReported;
        diagnostics.error(
            "Expression too large",
            fmt::format(
                "Evaluating this document takes more than {} steps. Use fewer loop iterations or "
                "smaller values.",
                kMaxEvaluationSteps
            ),
            range
        );
    }
    return exhausted();
}

}  // namespace nl::hcl
