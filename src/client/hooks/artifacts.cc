// Downloads, once for a task however often it is restarted. What cannot be had now may be had
// later: the restart policy decides.

#include "client/hooks/output_uploader.h"
#include "client/hooks/task_hooks.h"
#include "client/lifecycle/task_events.h"
#include "model/runs/submission.h"

namespace nl::client {
namespace {

bool leads_to_secrets(std::string_view path, const TaskPaths& paths) {
    const auto below = [path](std::string_view folder) {
        return path.starts_with(folder) &&
               (path.size() == folder.size() || path[folder.size()] == '/');
    };
    return below("secrets") || below("./secrets") || below("/secrets") || below(paths.secrets_dir);
}

StringMap image_fetch_options(const TaskHookContext& c, const env::FetchArtifact& fetch) {
    // Whatever the job says: it gets the images of its own namespace.
    StringMap out{{"namespace", c.alloc.namespace_}};
    const bool is_array = !c.group.each.is_null();
    // The items of an array share one download.
    if (is_array || fetch.options.contains("cache")) {
        out["cache"] = "true";
    }
    if (!model::submission_of(*c.alloc.job).is_submitted) {
        return out;
    }
    // It has the times of the uploaded files.
    out["configuration"] = "true";
    const bool is_only_upload = c.task.artifacts.size() == 1 && c.group.tasks.size() == 1;
    const bool is_sticky = c.group.ephemeral_disk &&
                           (c.group.ephemeral_disk->sticky || c.group.ephemeral_disk->migrate);
    if (!is_only_upload || is_sticky || !c.task.volume_mounts.empty()) {
        return out;
    }
    if (has_images(c.task.driver) && !fetch.chown) {
        out["any_user"] = "true";
    }
    out["discard"] = "true";
    if (is_array) {
        // A container engine may not see the agent's mounts, and a command without isolation may
        // rename or link the node's files into its directory, which needs one file system.
        if (c.task.driver == "exec" && fetch.destination == "local/" && fetch.source.contains("@sha256:")) {
            out["overlay"] = "true";
        }
    }
    return out;
}

class ArtifactsHook final : public TaskHook {
public:
    std::string_view name() const override { return "artifacts"; }
    bool once() const override { return true; }
    HookFailure work_failure() const override { return HookFailure::Artifact; }

    HookResult prestart(TaskHookContext& c) override { return downloads(c, false); }
    HookResult after_lost_secrets(TaskHookContext& c) const override { return downloads(c, true); }

private:
    static std::vector<FileWork> downloads(TaskHookContext& c, bool only_secrets) {
        std::vector<FileWork> work;
        for (const model::TaskArtifact& artifact : c.task.artifacts) {
            env::FetchArtifact fetch;
            fetch.alloc = c.alloc.id;
            fetch.task = c.task.name;
            fetch.source = c.env.expand(artifact.getter_source);
            fetch.destination = c.env.expand(
                artifact.relative_dest.empty() ? std::string("local/") : artifact.relative_dest
            );
            fetch.mode = artifact.getter_mode.empty() ? "any" : artifact.getter_mode;
            for (const auto& [key, value] : artifact.getter_options) {
                fetch.options[key] = c.env.expand(value);
            }
            for (const auto& [key, value] : artifact.getter_headers) {
                fetch.headers[key] = c.env.expand(value);
            }
            fetch.insecure = artifact.getter_insecure;
            fetch.chown = artifact.chown;
            fetch.user = c.task.user;
            const bool is_image = fetch.source.starts_with("image::");
            if (is_image) {
                fetch.options = image_fetch_options(c, fetch);
            }
            if (only_secrets && is_image && fetch.options.contains("overlay")) {
                // A reboot takes the mounts along with the secrets.
                fetch.options["remount"] = "true";
            } else if (only_secrets && !leads_to_secrets(fetch.destination, c.paths)) {
                continue;
            }
            point_to_outputs(fetch, c.alloc);
            work.emplace_back(std::move(fetch));
        }
        if (!work.empty()) {
            c.events.push_back(events::downloading_artifacts());
        }
        return work;
    }
};

}  // namespace

std::unique_ptr<TaskHook> make_artifacts_hook(const HookInputs& /*inputs*/) {
    return std::make_unique<ArtifactsHook>();
}

}  // namespace nl::client
