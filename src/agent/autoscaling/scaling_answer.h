#pragma once
// What the autoscaler makes of a policy, in the form in which the API tells it
// (docs/autoscaling.md).

#include "base/value.h"
#include "server/autoscaling/autoscaler_look.h"

#include <string>

namespace nl::agent {

/// `problem`: why the last change was not carried out; "" if it was.
Value scaling_answer(
    const server::ScalingLook& look,
    const server::ScalingReport& report,
    const server::AutoscalerOptions& options,
    const std::string& problem
);

}  // namespace nl::agent
