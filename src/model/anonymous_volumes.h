#pragma once
// Docker's anonymous volumes, which Compose keeps for a service from one container to the next.

#include <string_view>

namespace nl::model {

/// Starts the label of a group's created volume that stands for an anonymous volume. When it is
/// created, it takes over what the task's or the Compose service's container has at that path.
inline constexpr std::string_view kAnonymousVolumeLabel = "anonymous-";

/// Starts the label of such a volume that only the group's first instance mounts. `job scale` may
/// add others, which must not write to the same files.
inline constexpr std::string_view kFirstInstanceVolumeLabel = "anonymous-first-instance-";

}  // namespace nl::model
