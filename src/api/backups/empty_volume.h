#pragma once

#include <string_view>

namespace nl::api {

/// The error that a backup task reports for an empty volume below feature level 10. The servers
/// recognize it, so its text must not change.
inline constexpr std::string_view kEmptyVolumeError =
    "the volume is empty: there is nothing to back up";

}  // namespace nl::api
