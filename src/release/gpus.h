#pragma once
// Decides which of the services that ask only with `runtime: nvidia` reserve a GPU.

#include "base/error.h"

#include <functional>
#include <set>
#include <string>
#include <vector>

namespace nl::release {

struct GpuCandidate {
    std::string service{};
    bool has_gpu_now{};
    bool runs_to_completion{};
};

struct GpuFacts {
    std::vector<GpuCandidate> candidates{};
    /// The services that reserve GPUs explicitly.
    std::set<std::string> reserving{};
    /// Returns whether those and the given candidates can all be placed.
    std::function<Result<bool>(const std::set<std::string>&)> fits{};
};

struct GpuPlan {
    std::set<std::string> granted{};
    std::vector<std::string> warnings{};
};

/// Errors: only those of `fits`.
Result<GpuPlan> plan_gpus(GpuFacts facts);

}  // namespace nl::release
