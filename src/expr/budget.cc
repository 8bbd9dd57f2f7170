#include "expr/budget.h"

#include "base/check.h"

#include <fmt/format.h>

#include <algorithm>

namespace nl::expr::budget {
namespace {

enum class Limit : unsigned char { None, Steps, Memory, Size, Depth };

struct Usage {
    bool active{false};
    Limit exceeded{Limit::None};
    /// In bytes read; see kTemplateBytesPerStep.
    std::size_t work{0};
    /// Since the execution began. Negative if it has freed older values.
    std::int64_t memory{0};
};

thread_local Usage usage;

bool require(bool within, Limit limit) {
    if (!within && usage.active && usage.exceeded == Limit::None) {
        usage.exceeded = limit;
    }
    return ok();
}

}  // namespace

Execution::Execution(std::size_t* steps) : steps_(steps) {
    usage = {.active = true};
}

Execution::~Execution() {
    if (steps_ != nullptr) {
        *steps_ += usage.work / kTemplateBytesPerStep;
    }
    usage = {};
}

bool spend(std::size_t steps) {
    return spend_bytes(std::min(steps, kMaxTemplateSteps + 1) * kTemplateBytesPerStep);
}

bool spend_bytes(std::size_t bytes) {
    usage.work += bytes;
    return require(usage.work <= kMaxTemplateSteps * kTemplateBytesPerStep, Limit::Steps);
}

bool allows_text(std::size_t bytes) {
    return require(bytes <= kMaxTemplateOutput, Limit::Size);
}

bool allows_memory(std::size_t bytes) {
    constexpr auto kLimit = static_cast<std::int64_t>(kMaxTemplateMemory);
    return require(usage.memory + static_cast<std::int64_t>(bytes) <= kLimit, Limit::Memory);
}

bool allows_depth(std::size_t depth) {
    return require(depth <= static_cast<std::size_t>(kMaxDataDepth), Limit::Depth);
}

bool ok() {
    return usage.exceeded == Limit::None;
}

std::string failure() {
    switch (usage.exceeded) {
        case Limit::None:
            return "";
        case Limit::Steps:
            return fmt::format("the template takes more than {} steps", kMaxTemplateSteps);
        case Limit::Memory:
            return fmt::format(
                "the template uses more than {} MiB of memory", kMaxTemplateMemory >> 20U
            );
        case Limit::Size:
            return fmt::format("a value is larger than {} MiB", kMaxTemplateOutput >> 20U);
        case Limit::Depth:
            return fmt::format("a value is nested more than {} levels deep", kMaxDataDepth);
    }
    NL_UNREACHABLE();
}

void Allocation::resize(std::size_t bytes) {
    usage.memory += static_cast<std::int64_t>(bytes) - static_cast<std::int64_t>(bytes_);
    if (bytes > bytes_) {
        // Filling memory is cheaper than examining it.
        constexpr std::size_t kDiscount = 8;
        spend_bytes((bytes - bytes_) / kDiscount);
        allows_memory(0);
    }
    bytes_ = bytes;
}

}  // namespace nl::expr::budget
