#include "server/backups/store_mounts.h"

#include "server/backups/backup_jobs.h"
#include "server/backups/engine_mounts.h"

namespace nl::server {

std::set<std::string> volumes_with_store(const model::Node& node, const std::string& store) {
    std::set<std::string> out;
    const auto own = node.host_volumes.find(store);
    for (const auto& [name, volume] : node.host_volumes) {
        if (own != node.host_volumes.end() && is_path_within(own->second.path, volume.path)) {
            out.insert(name);
        }
    }
    return out;
}

std::string mounted_store_volume(const model::Job& job, const std::set<std::string>& volumes) {
    for (const model::TaskGroup& group : job.task_groups) {
        for (const auto& [label, request] : group.volumes) {
            for (const std::string& name : volumes) {
                const bool is_requested = request.per_alloc ? name.starts_with(request.source + "[")
                                                            : name == request.source;
                if (request.type == "host" && is_requested && !is_backup_job(job)) {
                    return name;
                }
            }
        }
    }
    return "";
}

}  // namespace nl::server
