#pragma once
// The limits of one document's evaluation. A step is one expression node, or kBytesPerStep of
// values that a function or operator reads or creates, so the step limit bounds both time and
// memory.

#include "hcl/source.h"

#include <cstddef>

namespace nl::hcl {

inline constexpr std::size_t kMaxEvaluationSteps = 5'000'000;
inline constexpr std::size_t kBytesPerStep = 64;
/// The longest string that a template or function may create.
inline constexpr std::size_t kMaxTextBytes = std::size_t{64} << 20U;
/// The limits of Value::weight and Value::depth. They make it safe to walk any value recursively.
inline constexpr std::size_t kMaxValueWeight = std::size_t{128} << 20U;
inline constexpr std::size_t kMaxValueDepth = 512;

/// A handle to a document's step counter. Without a counter, it never runs out.
class Budget {
public:
    Budget() = default;
    explicit Budget(std::size_t* steps) : steps_(steps) {}

    /// Charges the steps, and returns false if the budget is exhausted.
    bool spend(std::size_t steps) {
        if (steps_ == nullptr || exhausted()) {
            return steps_ == nullptr;
        }
        *steps_ = steps > kMaxEvaluationSteps - *steps_ ? kExhausted : *steps_ + steps;
        return !exhausted();
    }
    bool spend_bytes(std::size_t bytes) { return spend(bytes / kBytesPerStep); }
    bool exhausted() const { return steps_ != nullptr && *steps_ > kMaxEvaluationSteps; }

    /// Returns whether the budget is exhausted, and reports that once for each document. Call it
    /// only with the document's own diagnostics, not with those that `try` or `can` discard.
    bool report_exhaustion(Diagnostics& diagnostics, const Range& range);

private:
    static constexpr std::size_t kExhausted = kMaxEvaluationSteps + 1;
    static constexpr std::size_t kReported = kMaxEvaluationSteps + 2;

    std::size_t* steps_{nullptr};
};

/// The cost of a regular expression in steps. `program` is its number of instructions.
struct RegexCost {
    std::size_t program;
    std::size_t groups;

    /// Returns the cost of compiling it and scanning `bytes` once.
    std::size_t first_scan(std::size_t bytes) const {
        return 20 + program + (bytes * program * (1 + (groups / 16)) / 256);
    }
    /// Returns the cost of one more match, whose search may read all remaining bytes again.
    std::size_t next_match(std::size_t remaining_bytes) const {
        return 1 + (program / 64) + (remaining_bytes * (1 + (program / 64)) / 4096);
    }
};

}  // namespace nl::hcl
