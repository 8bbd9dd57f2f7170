#include "model/allocation/replacement.h"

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

}  // namespace nl::model
