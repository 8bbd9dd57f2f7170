#pragma once
// Reads the parts of a job that several of the planner's rules are about.

#include "model/job/job.h"

#include <set>
#include <string>
#include <vector>

namespace nl::release {

const model::TaskGroup* find_group(const model::Job* job, const std::string& name);
/// The tasks of a job that `deploy` generates have different names.
const model::Task* find_task(const model::Job* job, const std::string& name);
/// Returns the services of the group and of its tasks.
std::vector<const model::Service*> services_of(const model::TaskGroup& group);

/// Returns the image of the task's container; empty if it has none.
std::string image_of(const model::Task& task);

struct TaskMount {
    /// The name of a volume, or a path on the node.
    std::string source{};
    std::string target{};
    bool is_writable{};
    /// Null unless it is a volume of the group.
    const model::VolumeRequest* volume{};
};
/// Returns the task's volumes, and the mounts in its driver's options that have a source.
std::vector<TaskMount> mounts_of(const model::TaskGroup& group, const model::Task& task);

/// Returns the host volumes that the job and its databases from `deploy -with` write.
std::set<std::string> written_volumes(const model::Job& job);
/// Returns the kinds of those databases.
std::vector<std::string> database_kinds(const model::Job& job);

/// Returns a clause such as "web uses the static port 80"; empty if the group has neither a volume
/// nor such a port.
std::string exclusive_resource(const model::TaskGroup& group);

}  // namespace nl::release
