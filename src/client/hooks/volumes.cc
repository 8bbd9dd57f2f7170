// The group's volumes that the task mounts. A driver with a file system of its own mounts them
// inside it; for the others they are put below the task's directory.

#include "client/csi/csi_node.h"
#include "client/hooks/task_hooks.h"
#include "model/anonymous_volumes.h"
#include "model/csi_use.h"

namespace nl::client {
namespace {

class VolumesHook final : public TaskHook {
public:
    std::string_view name() const override { return "volumes"; }

    HookResult prestart(TaskHookContext& c) override {
        std::vector<FileWork> work;
        if (!c.task.volume_mounts.empty() && !mounts_volumes(c.task.driver)) {
            return refuse(fmt::format(
                "task driver \"{}\" for \"{}\" does not support host volumes",
                c.task.driver,
                c.task.name
            ));
        }
        for (const model::VolumeMount& mount : c.task.volume_mounts) {
            if (mount.volume.starts_with(model::kFirstInstanceVolumeLabel) &&
                alloc_index(c.alloc.name) > 0) {
                continue;
            }
            const auto request = c.group.volumes.find(mount.volume);
            if (request == c.group.volumes.end()) {
                return refuse(fmt::format("the group has no volume \"{}\"", mount.volume));
            }
            const Result<model::ClientHostVolumeConfig> volume =
                request->second.type == "csi" ? csi_volume(c, request->second)
                                              : host_volume(c, request->second);
            if (!volume) {
                return refuse(volume.error().message);
            }
            TaskMount spec;
            spec.host_path = volume->path;
            const std::string destination = c.env.expand(mount.destination);
            spec.task_path = destination.starts_with('/') ? destination : "/" + destination;
            spec.read_only = mount.read_only || request->second.read_only || volume->read_only;
            spec.propagation = mount.propagation_mode;
            spec.selinux_label = mount.selinux_label;
            spec.created_volume = request->second.create ? volume->name : "";
            if (!has_own_files(c.task.driver)) {
                work.emplace_back(env::MountVolume{
                    c.alloc.id,
                    c.task.name,
                    spec.host_path,
                    spec.task_path.substr(1),
                    spec.read_only,
                    spec.propagation
                });
            }
            c.spec.mounts.push_back(std::move(spec));
        }
        return work;
    }

private:
    static Result<model::ClientHostVolumeConfig> host_volume(
        const TaskHookContext& c, const model::VolumeRequest& request
    ) {
        std::string source = c.env.expand(request.source);
        if (request.per_alloc) {
            source += fmt::format("[{}]", alloc_index(c.alloc.name));
        }
        const auto volume = c.node.host_volumes.find(source);
        // A job needs no host_volume policy for a volume that it creates, so it must never get a
        // static volume of the same name.
        if (volume == c.node.host_volumes.end() || (request.create && volume->second.id.empty())) {
            return fail(ErrorCode::NotFound, "this node has no host volume \"{}\"", source);
        }
        return volume->second;
    }

    static Result<model::ClientHostVolumeConfig> csi_volume(
        const TaskHookContext& c, const model::VolumeRequest& request
    ) {
        const std::string id =
            model::csi_volume_id(request, static_cast<std::uint64_t>(alloc_index(c.alloc.name)));
        model::ClientHostVolumeConfig volume;
        volume.path = c.runner.csi->mounts.path(c.alloc.id, id);
        if (volume.path.empty()) {
            return fail(ErrorCode::Unavailable, "CSI volume \"{}\" is not mounted", id);
        }
        return volume;
    }

    static std::unexpected<HookError> refuse(std::string message) {
        return std::unexpected(HookError{HookFailure::Setup, std::move(message)});
    }
};

}  // namespace

bool mounts_volumes(std::string_view driver) {
    return driver != "raw_exec" && driver != "qemu";
}

std::unique_ptr<TaskHook> make_volumes_hook(const HookInputs& /*inputs*/) {
    return std::make_unique<VolumesHook>();
}

}  // namespace nl::client
