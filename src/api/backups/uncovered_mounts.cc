#include "api/backups/uncovered_mounts.h"

#include "api/backups/backup_status.h"
#include "api/handling/access.h"
#include "model/host_volume.h"
#include "server/backups/engine_mounts.h"
#include "server/verdicts/evidence.h"

#include <algorithm>
#include <set>

namespace nl::api {
namespace {

constexpr const char* kEngineMountRemedy =
    "Move its data into a dynamic host volume, which in Compose is a named volume, or back it up "
    "yourself. If the service only reads it, mount it read-only.";

/// It reads jobs and not only allocations, because a restored cluster may not have placed them yet.
class MountCoverage {
public:
    MountCoverage(
        const model::Job& job,
        const std::vector<std::string>& excluded,
        const std::string& store,
        const Context& context,
        Value::List& out
    )
        : job_(job), excluded_(excluded), store_(store), context_(context), out_(out) {}

    void check_group(const model::TaskGroup& group) {
        for (const auto& [label, request] : group.volumes) {
            if (!request.read_only && !is_only_read(group, label)) {
                check_request(group, request);
            }
        }
        for (const model::Task& task : group.tasks) {
            for (const server::EngineMount& mount : server::writable_engine_mounts(task.config)) {
                if (mount.source.empty()) {
                    add("anonymous volume", mount.target, kEngineMountRemedy);
                } else if (!mount.is_path || !is_in_covered_volume(group, mount.source)) {
                    add(mount.is_path ? "host path" : "Docker volume",
                        mount.source,
                        kEngineMountRemedy);
                }
            }
        }
    }

private:
    static bool is_only_read(const model::TaskGroup& group, const std::string& label) {
        bool is_mounted = false;
        for (const model::Task& task : group.tasks) {
            for (const model::VolumeMount& mount : task.volume_mounts) {
                if (mount.volume == label && !mount.read_only) {
                    return false;
                }
                is_mounted = is_mounted || mount.volume == label;
            }
        }
        return is_mounted;
    }

    std::set<std::string> nodes_of(const model::TaskGroup& group) const {
        std::set<std::string> out;
        for (const state::AllocView alloc :
             context_.state.allocs_of_job(job_.namespace_, job_.id)) {
            if (!alloc.terminal() && alloc.group().name == group.name) {
                out.insert(alloc.node_id().str());
            }
        }
        return out;
    }

    bool is_covered(const server::BackupVolume& volume) const {
        const bool is_included =
            volume.type == "host" &&
            (volume.is_static ? volume.name == store_
                              : std::ranges::count(excluded_, volume.name) == 0);
        return is_included || backup_schedule(context_, volume) != nullptr;
    }

    bool is_in_covered_volume(const model::TaskGroup& group, const std::string& path) const {
        const auto is_covered_on = [&](const std::string& id) {
            const model::Node* node = context_.state.node(Uuid::parse(id).value_or(Uuid()));
            return node != nullptr &&
                   std::ranges::any_of(node->host_volumes, [&](const auto& entry) {
                       const auto& [name, volume] = entry;
                       return server::is_path_within(path, volume.path) &&
                              is_covered(
                                  {job_.namespace_, "host", name, id, volume.id.empty(), volume.id}
                              );
                   });
        };
        const std::set<std::string> nodes = nodes_of(group);
        return !nodes.empty() && std::ranges::all_of(nodes, is_covered_on);
    }

    void check_request(const model::TaskGroup& group, const model::VolumeRequest& request) {
        const std::set<std::string> nodes = nodes_of(group);
        const bool is_csi = request.type == "csi";
        for (std::int64_t index = 0; index < (request.per_alloc ? group.count : 1); ++index) {
            const std::string name =
                request.per_alloc ? fmt::format("{}[{}]", request.source, index) : request.source;
            const auto volumes = server::find_backup_volumes(
                context_.state, job_.namespace_, name, is_csi ? "csi" : "host", ""
            );
            if (volumes.empty() && nodes.empty() && !is_csi && !request.create) {
                add("host volume",
                    name,
                    "No node has it. Define it on a node, and put its data back, with `volume "
                    "restore` if it had backups of its own.");
            }
            for (const server::BackupVolume& volume : volumes) {
                const bool is_used = is_csi || nodes.empty() || nodes.contains(volume.node_id);
                if (is_used && !is_covered(volume)) {
                    const char* kind = volume.is_static ? "static host volume" : "excluded volume";
                    add(is_csi ? "CSI volume" : kind,
                        name,
                        schedule_remedy(volume, volumes.size() > 1));
                }
            }
        }
    }

    static std::string schedule_remedy(const server::BackupVolume& volume, bool is_ambiguous) {
        return fmt::format(
            "Give it a schedule: nomad-lite volume backup {}{}-schedule \"0 3 * * *\" {}",
            volume.namespace_ == "default" ? "" : "-namespace=" + volume.namespace_ + " ",
            is_ambiguous ? "-node " + volume.node_id + " " : "",
            server::verdicts::quote_hint_argument(volume.name)
        );
    }

    void add(const char* kind, const std::string& source, const std::string& remedy) {
        if (listed_.emplace(source, remedy).second) {
            out_.emplace_back(ValueMap{
                {"Namespace", job_.namespace_},
                {"JobID", job_.id},
                {"Kind", kind},
                {"Source", source},
                {"Remedy", remedy}
            });
        }
    }

    const model::Job& job_;
    const std::vector<std::string>& excluded_;
    /// The name of the host volume that is the store, if any.
    const std::string& store_;
    const Context& context_;
    Value::List& out_;
    std::set<std::pair<std::string, std::string>> listed_;
};

}  // namespace

Value::List uncovered_mounts(const std::vector<std::string>& excluded, const Context& context) {
    const auto store = output_store(context);
    const std::string store_volume = store ? store->volume : "";
    Value::List out;
    for (const state::JobRow& row : context.state.jobs()) {
        const model::Job& job = *row.job;
        if (job.stop || !may(context, job.namespace_, policy::Capability::ReadJob)) {
            continue;
        }
        MountCoverage coverage(job, excluded, store_volume, context, out);
        for (const model::TaskGroup& group : job.task_groups) {
            const std::string& type = group.type.empty() ? job.type : group.type;
            if (type == "service" || type == "system") {
                coverage.check_group(group);
            }
        }
    }
    return out;
}

}  // namespace nl::api
