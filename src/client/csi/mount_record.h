#pragma once
// What the local state holds of a CSI volume that an allocation has, or may have, mounted: all that
// unmounting takes, and no secret. Key: "csi/<allocation>/<volume>". It is on the disk before the
// plugin is first asked, and goes when the plugin has confirmed the last step.

#include "base/codec.h"
#include "base/uuid.h"

#include <string>
#include <string_view>

namespace nl::client {

inline constexpr std::string_view kMountRecordPrefix = "csi/";

struct MountRecord {
    Uuid alloc;
    std::string volume_id;
    std::string namespace_;
    /// The claim under which it is mounted; 0, and never stored, until the plugin is asked.
    Index claim;
    std::string plugin_id;
    std::string external_id;
    /// The plugin's, on the node.
    std::string stage_folder;
    std::string usage;
    bool stages{};
    bool published{};
    NL_FIELDS(
        MountRecord,
        (1, alloc),
        (2, volume_id),
        (3, namespace_),
        (4, claim),
        (5, plugin_id),
        (6, external_id),
        (7, stage_folder),
        (8, usage),
        (9, stages),
        (10, published)
    )
};

}  // namespace nl::client
