#pragma once

#include <string_view>

namespace nl::model {

/// The type of the task event with which a full node reports that it has deleted the sticky disk of
/// a finished allocation before the servers released it.
inline constexpr std::string_view kDiskDeletedEvent = "Disk Deleted";

}  // namespace nl::model
