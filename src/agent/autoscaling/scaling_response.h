#pragma once
// The API representation of a scaling policy's evaluation (docs/guides/autoscaling.md).

#include "base/value.h"
#include "server/autoscaling/autoscaler_evaluation.h"

#include <string>

namespace nl::agent {

/// Builds the response. `problem` is the error of the last scaling action, or "" if it succeeded.
Value scaling_response(
    const server::ScalingEvaluation& look,
    const server::ScalingReport& report,
    const server::AutoscalerOptions& options,
    const std::string& problem
);

}  // namespace nl::agent
