#pragma once
// What the allocations of a gang record about how they ended.

#include <string_view>

namespace nl::model {

/// The desired description of a worker that was stopped because the gang has done its work.
inline constexpr std::string_view kStoppedByGangLeader =
    "alloc is stopped because its gang's leader finished";

}  // namespace nl::model
