#include "cli/deploy/project_record.h"

#include "cli/deploy/preview.h"
#include "cli/deploy/secrets.h"
#include "cli/requests/decode.h"
#include "detect/label.h"
#include "release/environments.h"

#include <set>

namespace nl::cli {
namespace {

/// No group of a generated job has such a name, so no task can read these variables.
constexpr const char* kProjectVariable = "/deploy~project";
/// Only 0.7.0 writes this one.
constexpr const char* kCopiesVariable = "/deploy~copies";

Result<release::ProjectTraces> gather_project_traces(Api& api, const std::string& name) {
    release::ProjectTraces out;
    NL_TRY(out.copies, copies_of_project(api, name));
    NL_TRY(out.noted_copies, or_empty_if_rejected(read_job_secrets(api, name + kCopiesVariable)));
    NL_TRY(const Value volumes, api.find_if_allowed({"volumes"}, {{"type", "host"}}));
    for (const Doc volume : Doc(volumes).list()) {
        out.volumes.push_back(volume["Name"].text());
    }
    return out;
}

}  // namespace

Result<release::Project> read_project(Api& api, const std::string& name) {
    NL_TRY(
        const StringMap items, or_empty_if_rejected(read_job_secrets(api, name + kProjectVariable))
    );
    NL_TRY_OR(
        release::Project project,
        release::decode_project(items),
        "the project's record is damaged; delete it with `nomad-lite var purge nomad/jobs/{}{}`",
        name,
        kProjectVariable
    );
    return project;
}

Result<release::Project> read_adopted_project(Api& api, const std::string& name) {
    NL_TRY(release::Project stored, read_project(api, name));
    NL_TRY(const release::ProjectTraces traces, gather_project_traces(api, name));
    return release::adopt_project(name, std::move(stored), traces);
}

Result<void> update_project(
    Api& api, const std::string& name, const std::function<void(release::Project&)>& change
) {
    NL_TRY(const release::ProjectTraces traces, gather_project_traces(api, name));
    NL_TRY_VOID(update_variable(
        api,
        "nomad/jobs/" + name + kProjectVariable,
        [&](const StringMap& items) {
            release::Project project =
                release::adopt_project(name, for_display(release::decode_project(items)), traces);
            change(project);
            return release::encode_project(project);
        }
    ));
    return {};
}

Result<std::vector<std::string>> copies_of_project(Api& api, const std::string& project) {
    std::set<std::string> out;
    for (const std::string& name : std::set{project, detect::as_label(project)}) {
        NL_TRY(
            const Value jobs,
            api.find_if_allowed({"jobs"}, {{"prefix", name + "-"}, {"meta", "true"}})
        );
        for (const Doc job : Doc(jobs).list()) {
            const std::string id = job["ID"].text();
            const bool is_copy = job["Meta"][kPreviewOf].text() == project ||
                                 release::split_environment_job(id).project == project;
            if (is_copy && job["ParentID"].text().empty()) {
                out.insert(id);
            }
        }
    }
    return std::vector(out.begin(), out.end());
}

Result<release::Protection> last_protection(Api& api, const std::string& job) {
    const auto [name, environment] = release::split_environment_job(job);
    NL_TRY(const release::Project project, read_project(api, name));
    for (const std::string& one : {environment, std::string()}) {
        NL_TRY(
            const Value history,
            api.find_if_allowed({"job", release::environment_job(name, one), "versions"})
        );
        NL_TRY(const auto versions, decode_rows<model::Job>(Doc(history)["Versions"].value()));
        for (const model::Job& version : versions) {
            if (const auto protection = release::protection_of(version)) {
                return *protection;
            }
        }
        if (const release::Protection& recorded = project.environment(one).protection;
            !recorded.empty()) {
            return recorded;
        }
    }
    return release::Protection();
}

}  // namespace nl::cli
