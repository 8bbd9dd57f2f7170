#pragma once
// Closed lists of states that the servers themselves set. Text forms are Nomad's. States that users
// write in job files stay text, so that a wrong one can be shown back to them.

#include "base/check.h"

#include <optional>
#include <span>
#include <string_view>

namespace nl::model {

enum class AllocDesiredStatus : unsigned char { Run = 0, Stop = 1, Evict = 2 };
enum class AllocClientStatus : unsigned char {
    Pending = 0,
    Running = 1,
    Complete = 2,
    Failed = 3,
    Lost = 4,
    Unknown = 5,
};
enum class EvalStatus : unsigned char {
    Pending = 0,
    Blocked = 1,
    Complete = 2,
    Failed = 3,
    Canceled = 4
};
enum class NodeStatus : unsigned char { Initializing = 0, Ready = 1, Down = 2, Disconnected = 3 };
enum class NodeEligibility : unsigned char { Eligible = 0, Ineligible = 1 };
enum class DeploymentStatus : unsigned char {
    Running = 0,
    Paused = 1,
    Failed = 2,
    Successful = 3,
    Cancelled = 4,
    Initializing = 5,
    Pending = 6,
    Blocked = 7,
    Unblocking = 8,
};

/// The names of the states, by their numbers.
std::span<const std::string_view> value_names(AllocDesiredStatus);
std::span<const std::string_view> value_names(AllocClientStatus);
std::span<const std::string_view> value_names(EvalStatus);
std::span<const std::string_view> value_names(NodeStatus);
std::span<const std::string_view> value_names(NodeEligibility);
std::span<const std::string_view> value_names(DeploymentStatus);

template <class E>
concept NamedState = requires { value_names(E{}); };

template <NamedState E>
std::string_view to_string(E state) {
    const auto names = value_names(state);
    NL_ASSERT(static_cast<std::size_t>(state) < names.size());
    return names[static_cast<std::size_t>(state)];
}

/// The number of the state called `text`; nullopt for any other text. "" gives the first state.
std::optional<std::size_t> state_number(
    std::span<const std::string_view> names, std::string_view text
);

template <NamedState E>
std::optional<E> parse_enum(std::string_view text) {
    const auto number = state_number(value_names(E{}), text);
    return number ? std::optional(static_cast<E>(*number)) : std::nullopt;
}

/// Whether the node side is finished with the allocation for good.
constexpr bool is_terminal(AllocClientStatus s) {
    return s == AllocClientStatus::Complete || s == AllocClientStatus::Failed ||
           s == AllocClientStatus::Lost;
}
/// Whether the evaluation will not be processed again.
constexpr bool is_terminal(EvalStatus s) {
    return s == EvalStatus::Complete || s == EvalStatus::Failed || s == EvalStatus::Canceled;
}
constexpr bool is_active(DeploymentStatus s) {
    return s == DeploymentStatus::Running || s == DeploymentStatus::Paused ||
           s == DeploymentStatus::Initializing || s == DeploymentStatus::Pending ||
           s == DeploymentStatus::Blocked || s == DeploymentStatus::Unblocking;
}

/// Whether everything is in place, though other regions may still be at it.
constexpr bool is_in_place(DeploymentStatus s) {
    return s == DeploymentStatus::Successful || s == DeploymentStatus::Blocked ||
           s == DeploymentStatus::Unblocking;
}

}  // namespace nl::model
