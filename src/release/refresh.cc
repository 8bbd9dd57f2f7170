#include "release/refresh.h"

#include "release/job_parts.h"

#include <algorithm>

namespace nl::release {
namespace {

/// Returns the volume that the task of that name has at `target`; empty if there is none.
std::string volume_at(const model::Job& job, const std::string& name, const std::string& target) {
    for (const model::TaskGroup& group : job.task_groups) {
        for (const model::Task& task : group.tasks) {
            for (const TaskMount& mount : mounts_of(group, task)) {
                if (task.name == name && mount.target == target && mount.volume != nullptr) {
                    return mount.source;
                }
            }
        }
    }
    return "";
}

}  // namespace

Result<std::vector<RefreshedVolume>> plan_refresh(
    const model::Job& copy, const model::Job& production, const Project& project
) {
    std::set<std::string> taken = written_volumes(production);
    taken.insert_range(project.environment("").volumes);
    std::vector<RefreshedVolume> out;
    for (const model::TaskGroup& group : copy.task_groups) {
        for (const model::Task& task : group.tasks) {
            for (const TaskMount& mount : mounts_of(group, task)) {
                const std::string from = volume_at(production, task.name, mount.target);
                if (mount.volume == nullptr || !mount.is_writable || from.empty()) {
                    continue;
                }
                if (from == mount.source || taken.contains(mount.source)) {
                    return fail(
                        ErrorCode::Conflict,
                        "the volume {} is production's too: give {} one of its own",
                        mount.source,
                        copy.id
                    );
                }
                auto known = std::ranges::find(out, mount.source, &RefreshedVolume::to);
                known =
                    known != out.end() ? known : out.insert(known, {copy.id, from, mount.source});
                if (mount.target.starts_with("/var/lib/postgresql") && group.type != "batch" &&
                    known->postgres_task.empty()) {
                    known->postgres_task = task.name;
                }
            }
        }
    }
    return out;
}

}  // namespace nl::release
