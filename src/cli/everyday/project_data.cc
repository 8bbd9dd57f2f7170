#include "cli/everyday/project_data.h"

#include "cli/deploy/engine_query.h"
#include "cli/deploy/provenance.h"
#include "cli/submit/read_submission.h"
#include "detect/application.h"
#include "model/volume_backup.h"

#include <algorithm>
#include <set>

namespace nl::cli {
namespace {

/// The servers set this parameter of a volume that they create for a job.
constexpr std::string_view kCreatorParameter = "created_by_job";

struct RequestedVolume {
    std::string label;
    Doc block;
};

/// Returns the job's `volume` blocks by their sources.
Map<std::vector<RequestedVolume>> volume_requests(Doc job) {
    Map<std::vector<RequestedVolume>> out;
    for (const Doc group : job["TaskGroups"].list()) {
        for (const auto& [label, block] : group["Volumes"].map()) {
            out[Doc(block)["Source"].text()].push_back({label, block});
        }
    }
    return out;
}

/// Returns another job that refers to each volume, by the volume's name. A stopped job counts too,
/// because it expects its data when it starts again.
Result<StringMap> other_volume_users(Api& api, const std::string& id) {
    NL_TRY_OR(const Value jobs, api.get({"jobs"}, {{"meta", "true"}}), "Error listing the jobs");
    StringMap out;
    for (const Doc entry : Doc(jobs).list()) {
        const std::string other = entry["ID"].text();
        const bool is_own = other == id || other.starts_with(id + "/run-");
        // A child has its parent's volumes, and a submitted command has none.
        if (is_own || !entry["ParentID"].text().empty() || read_submission(entry).is_submitted) {
            continue;
        }
        NL_TRY_OR(const Value job, api.find({"job", other}), "Error reading job \"{}\"", other);
        const bool is_backup_job = std::ranges::any_of(tasks_of_job(job), [](Doc task) {
            return task["Driver"].text() == model::kBackupDriver;
        });
        if (is_backup_job) {
            continue;
        }
        for (const auto& [source, requests] : volume_requests(job)) {
            out.emplace(source, other);
        }
    }
    return out;
}

/// Returns why the job's own definition keeps a volume; empty if it does not.
std::string reason_in_request(const RequestedVolume& request) {
    // These are the labels and the access mode that the Compose importer writes.
    if (request.label.starts_with("dir-") || request.label.starts_with("file-")) {
        return "a copy of the project's files";
    }
    const bool is_external = !request.block["Create"].flag() ||
                             request.block["AccessMode"].text() == "single-node-multi-writer";
    return is_external ? "an external volume, or one that two versions share" : "";
}

/// Returns why the volume's record keeps it; empty if it does not.
std::string reason_in_volume(Doc volume, const std::string& id) {
    const std::string creator = volume["Parameters"][kCreatorParameter].text();
    if (creator != id) {
        return creator.empty() ? "a volume that the job did not create"
                               : fmt::format("a volume of job \"{}\"", creator);
    }
    // A volume that was taken over is registered with Docker's directory, and so has no plugin.
    return volume["PluginID"].text().empty() ? "Docker's volume" : "";
}

Result<void> sort_volumes(Api& api, const std::string& id, Doc job, ProjectData& out) {
    const Map<std::vector<RequestedVolume>> requests = volume_requests(job);
    NL_TRY_OR(
        const Value volumes, api.get({"volumes"}, {{"type", "host"}}), "Error listing the volumes"
    );
    NL_TRY(const StringMap users, requests.empty() ? StringMap() : other_volume_users(api, id));
    std::set<std::string> found;
    for (const Doc entry : Doc(volumes).list()) {
        const std::string name = entry["Name"].text();
        NL_TRY_OR(
            Value volume,
            api.find({"volume", "host", entry["ID"].text()}),
            "Error reading volume \"{}\"",
            name
        );
        const auto requested = requests.find(name);
        if (requested == requests.end()) {
            if (Doc(volume)["Parameters"][kCreatorParameter].text() == id) {
                out.kept.emplace_back(name, "a volume that only earlier versions used");
            }
            continue;
        }
        found.insert(name);
        std::string reason;
        for (const RequestedVolume& request : requested->second) {
            reason = reason.empty() ? reason_in_request(request) : reason;
        }
        reason = reason.empty() ? reason_in_volume(volume, id) : reason;
        if (const auto user = users.find(name); reason.empty() && user != users.end()) {
            reason = fmt::format("a volume that is shared with job \"{}\"", user->second);
        }
        if (reason.empty()) {
            out.deletable.push_back(std::move(volume));
        } else {
            out.kept.emplace_back(name, reason);
        }
    }
    // Static host volumes and CSI volumes are not in that list.
    for (const auto& [name, blocks] : requests) {
        if (!found.contains(name) && !blocks.front().block["Create"].flag()) {
            out.kept.emplace_back(name, "an external volume");
        }
    }
    return {};
}

}  // namespace

Result<std::vector<std::string>> running_databases(Api& api, const std::string& id, Doc job) {
    std::vector<std::string> out;
    for (const std::string& kind : comma_list(job["Meta"][detect::kDatabasesMeta].text())) {
        const std::string database = id + "-" + kind;
        NL_TRY(const Value found, api.find_if_allowed({"job", database}));
        if (!found.is_null() && !Doc(found)["Stop"].flag()) {
            out.push_back(database);
        }
    }
    return out;
}

Result<ProjectData> read_project_data(Api& api, const std::string& id, Doc job) {
    ProjectData out;
    NL_TRY_VOID(sort_volumes(api, id, job, out));
    std::set<std::string> sources;
    for (const ConfiguredMount& mount : configured_mounts(job)) {
        if (sources.insert(mount.source).second) {
            out.kept.emplace_back(
                mount.source, mount.source.contains('/') ? "a host path" : "Docker's volume"
            );
        }
    }
    const std::string path = "nomad/jobs/" + id;
    NL_TRY(const Value variables, api.find_if_allowed({"vars"}, {{"prefix", path}}));
    for (const Doc variable : Doc(variables).list()) {
        const std::string other = variable["Path"].text();
        if (other == path || other.starts_with(path + "/")) {
            out.kept.emplace_back(other, "a variable, whose values the next deployment uses again");
        }
    }
    for (const std::string& kind : comma_list(job["Meta"][detect::kDatabasesMeta].text())) {
        out.kept.emplace_back(id + "-" + kind, "a separate job, with its volumes");
    }
    return out;
}

}  // namespace nl::cli
