#include "model/enums.h"

#include <algorithm>
#include <array>

namespace nl::model {
namespace {

constexpr std::array<std::string_view, 3> kAllocDesired{"run", "stop", "evict"};
constexpr std::array<std::string_view, 6> kAllocClient{
    "pending", "running", "complete", "failed", "lost", "unknown"
};
constexpr std::array<std::string_view, 5> kEval{
    "pending", "blocked", "complete", "failed", "canceled"
};
constexpr std::array<std::string_view, 4> kNode{"initializing", "ready", "down", "disconnected"};
constexpr std::array<std::string_view, 2> kEligibility{"eligible", "ineligible"};
constexpr std::array<std::string_view, 9> kDeployment{
    "running",
    "paused",
    "failed",
    "successful",
    "cancelled",
    "initializing",
    "pending",
    "blocked",
    "unblocking"
};

}  // namespace

std::span<const std::string_view> value_names(AllocDesiredStatus) {
    return kAllocDesired;
}
std::span<const std::string_view> value_names(AllocClientStatus) {
    return kAllocClient;
}
std::span<const std::string_view> value_names(EvalStatus) {
    return kEval;
}
std::span<const std::string_view> value_names(NodeStatus) {
    return kNode;
}
std::span<const std::string_view> value_names(NodeEligibility) {
    return kEligibility;
}
std::span<const std::string_view> value_names(DeploymentStatus) {
    return kDeployment;
}

std::optional<std::size_t> state_number(
    std::span<const std::string_view> names, std::string_view text
) {
    const auto found = text.empty() ? names.begin() : std::ranges::find(names, text);
    if (found == names.end()) {
        return std::nullopt;
    }
    return static_cast<std::size_t>(found - names.begin());
}

}  // namespace nl::model
