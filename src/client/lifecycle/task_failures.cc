#include "client/lifecycle/task_failures.h"

#include <algorithm>
#include <utility>

namespace nl::client {
namespace {

/// The maximum number of failing checks recorded per task. One is enough for the health status.
constexpr std::size_t kFailingChecksMax = 8;
constexpr Duration kCheckOutputUpdateInterval = minutes(1);

bool record_check_recovery(
    model::TaskState& state, model::CheckTrouble& known, bool passed_before, WallTime now
) {
    if (!known.ended.is_zero()) {
        return false;
    }
    known.ended = now;
    if (!passed_before) {
        // A slow start is not counted as a past failure.
        auto& checks = state.trouble->checks;
        checks.erase(checks.begin() + (&known - checks.data()));
        if (checks.empty() && state.trouble->failures == 0) {
            state.trouble.reset();
        }
    }
    return true;
}

}  // namespace

void note_failure(model::TaskState& state, std::string last_error, WallTime now) {
    model::TaskTrouble& trouble = state.trouble.ensure();
    const bool ran = !state.started_at.is_zero() && state.started_at >= trouble.at;
    const Duration lasted = ran ? now - state.started_at : Duration{};
    // The servers have shown the task as healthy by then (server/verdicts/alloc_evidence.cc).
    const Duration recovered_after =
        trouble.failures > 1 ? std::clamp(trouble.lasted * 2, model::kCalmTime, model::kCalmMax)
                             : model::kCalmTime;
    if (trouble.failures == 0 || lasted >= recovered_after) {
        trouble.since = now;
    }
    if (lasted >= model::kCalmMax) {
        trouble.failures = 0;
    }
    ++trouble.failures;
    trouble.at = now;
    trouble.lasted = lasted;
    trouble.last_error = std::move(last_error);
}

bool note_check(
    model::TaskState& state, const CheckFinding& found, const std::string& last_error, WallTime now
) {
    model::CheckTrouble* known = nullptr;
    if (state.trouble) {
        for (model::CheckTrouble& one : state.trouble->checks) {
            known = one.service == found.service && one.check == found.check ? &one : known;
        }
    }
    if (found.passes) {
        return known != nullptr && record_check_recovery(state, *known, found.passed_before, now);
    }
    if (!found.fails) {
        return false;
    }
    if (known == nullptr) {
        auto& checks = state.trouble.ensure().checks;
        std::erase_if(checks, [&](const model::CheckTrouble& one) {
            return !one.ended.is_zero() && one.ended + model::kCalmTime <= now;
        });
        if (checks.size() >= kFailingChecksMax) {
            return false;
        }
        known = &checks.emplace_back();
        known->service = found.service;
        known->check = found.check;
        known->since = now;
    } else if (known->ended.is_zero()) {
        const bool is_reworded = known->output != found.output || known->last_error != last_error;
        const bool is_first_line = known->last_error.empty() && !last_error.empty();
        if (!is_first_line && (!is_reworded || now < known->at + kCheckOutputUpdateInterval)) {
            return false;
        }
    } else if (known->ended + model::kCalmTime <= now) {
        known->since = now;
    }
    known->at = now;
    known->ended = {};
    known->output = found.output;
    known->last_error = last_error;
    return true;
}

}  // namespace nl::client
