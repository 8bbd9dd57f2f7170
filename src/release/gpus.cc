#include "release/gpus.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

namespace nl::release {

Result<GpuPlan> plan_gpus(GpuFacts facts) {
    GpuPlan plan;
    if (facts.reserving.size() > 1) {
        NL_TRY(const bool has_enough, facts.fits({}));
        if (!has_enough) {
            plan.warnings.push_back(fmt::format(
                "{} each reserve their own GPUs, and do not all fit at once. Services cannot share "
                "a GPU.",
                fmt::join(facts.reserving, ", ")
            ));
        }
    }
    // A migration often merely inherits the runtime, and a service must not lose its GPU to a new
    // one.
    std::ranges::stable_sort(facts.candidates, {}, [](const GpuCandidate& one) {
        return std::pair(one.runs_to_completion, !one.has_gpu_now);
    });
    for (const GpuCandidate& one : facts.candidates) {
        plan.granted.insert(one.service);
        NL_TRY(const bool is_free, facts.fits(plan.granted));
        if (!is_free) {
            plan.granted.erase(one.service);
            plan.warnings.push_back(fmt::format(
                "{} has runtime: nvidia, but runs without a GPU, because none is free for it. To "
                "wait for one, request it with gpus.",
                one.service
            ));
        } else if (!one.has_gpu_now) {
            plan.warnings.push_back(fmt::format(
                "{} reserves one GPU for runtime: nvidia. To request more, use gpus with a count.",
                one.service
            ));
        }
    }
    return plan;
}

}  // namespace nl::release
