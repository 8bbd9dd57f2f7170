#pragma once
// The blocks of a job file for a volume that the job creates as a dynamic host volume.

#include "compose/hcl_text.h"

#include <string>

namespace nl::compose {

struct CreatedVolume {
    /// The host volume's name.
    std::string source;
    /// True if other projects, or two versions, may write to the volume at once.
    bool is_shared{};
};

void add_created_volume(HclBody& group, const std::string& label, const CreatedVolume& volume);
void add_volume_mount(
    HclBody& task, const std::string& label, const std::string& destination, bool read_only
);

}  // namespace nl::compose
