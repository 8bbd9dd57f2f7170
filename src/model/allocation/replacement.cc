#include "model/allocation/replacement.h"

#include "model/allocation/restart.h"

#include <array>

namespace nl::model {

std::span<const std::string_view> value_names(ReplacementOwner) {
    static constexpr auto kNames =
        std::to_array<std::string_view>({"", "drain", "restart", "template", "failover"});
    return kNames;
}

std::span<const std::string_view> value_names(ReplacementOrder) {
    static constexpr auto kNames = std::to_array<std::string_view>({"start-first", "stop-first"});
    return kNames;
}

std::span<const std::string_view> value_names(ReplacementResult) {
    static constexpr auto kNames = std::to_array<std::string_view>({"open", "succeeded", "failed"});
    return kNames;
}

std::span<const std::string_view> value_names(RestartMethod) {
    static constexpr auto kNames =
        std::to_array<std::string_view>({"rolling", "in-place", "reschedule"});
    return kNames;
}

std::span<const std::string_view> value_names(RestartStage) {
    static constexpr auto kNames =
        std::to_array<std::string_view>({"stopping", "started", "done", "failed", "ignored"});
    return kNames;
}

}  // namespace nl::model
