#include "release/kept_volumes.h"

#include "model/anonymous_volumes.h"

#include <algorithm>

namespace nl::release {

void keep_added_volumes(model::Job& earlier, const model::Job& current) {
    for (model::TaskGroup& group : earlier.task_groups) {
        const auto now =
            std::ranges::find(current.task_groups, group.name, &model::TaskGroup::name);
        // `deploy` adds them only to a group with one task.
        if (now == current.task_groups.end() || group.tasks.size() != 1 || now->tasks.empty()) {
            continue;
        }
        auto& mounts = group.tasks.front().volume_mounts;
        for (const model::VolumeMount& mount : now->tasks.front().volume_mounts) {
            if (mount.volume.starts_with(model::kFirstInstanceVolumeLabel) &&
                std::ranges::count(mounts, mount.destination, &model::VolumeMount::destination) ==
                    0) {
                mounts.push_back(mount);
                group.volumes[mount.volume] = now->volumes.at(mount.volume);
                // A canary would be a second writer.
                group.update = now->update;
            }
        }
    }
}

}  // namespace nl::release
