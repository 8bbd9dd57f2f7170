#include "cli/deploy/promotion.h"

#include "cli/deploy/engine_query.h"
#include "cli/deploy/image_tags.h"
#include "cli/deploy/provenance.h"
#include "cli/deploy/rollout.h"
#include "cli/job/job_commit.h"
#include "release/environments.h"

#include <algorithm>

namespace nl::cli {
namespace {

constexpr const char* kBuildArgumentsMeta = "deploy_build_arguments";

Doc same_task_in(Doc job, Doc task) {
    for (const Doc other : tasks_of_job(job)) {
        if (other["Name"].text() == task["Name"].text()) {
            return other;
        }
    }
    return {};
}

/// Returns the entry of `by_image` for the task's container or one of its artifacts, or null.
const std::string* entry_for_task(const StringMap& by_image, Doc task) {
    for (const auto& [image, entry] : by_image) {
        if (task_uses_image(task, image)) {
            return &entry;
        }
    }
    return nullptr;
}

}  // namespace

Result<Value> find_promoted_version(
    const Context& context, Api& api, const std::string& project, const std::string& own_job
) {
    NL_TRY_OR(
        const std::string from, release::read_environment_name(context.text("from")), "-from"
    );
    const std::string id = release::environment_job(project, from);
    if (id == own_job) {
        return failure("-from must name another environment than the one that is deployed");
    }
    NL_TRY(Value job, api.find({"job", id}));
    if (job.is_null() || Doc(job)["Stop"].flag()) {
        return failure("-from takes the images of job {}, which does not run", id);
    }
    if (Doc(job)["Type"].text().ends_with("batch")) {
        return job;
    }
    NL_TRY(const auto running, running_version(api, id));
    NL_TRY(const Value history, api.get({"job", id, "versions"}));
    for (const Doc version : Doc(history)["Versions"].list()) {
        if (running && version["Version"].integer() == running->version) {
            return version.value();
        }
    }
    return failure("-from takes the images of job {}, which has no healthy instance", id);
}

std::vector<std::string> take_promoted_labels(
    Value& job, Doc source, const StringMap& build_arguments
) {
    std::vector<std::string> warnings;
    for (Value* task : mutable_tasks(job)) {
        const std::string* own = entry_for_task(build_arguments, *task);
        if (own == nullptr) {
            continue;
        }
        const Doc theirs = same_task_in(source, *task)["Meta"];
        const auto names =
            release::differing_build_arguments(*own, theirs[kBuildArgumentsMeta].text());
        if (!theirs[kBuildArgumentsMeta].is_null() && !names.empty()) {
            warnings.push_back(fmt::format(
                "The image of {} was built for {}, with other values of the build arguments {}. To "
                "build it with those of this job, deploy without -from.",
                Doc(*task)["Name"].text(),
                source["ID"].text(),
                fmt::join(names, ", ")
            ));
        }
        for (const char* key : {kCommitMeta, kBuildArgumentsMeta}) {
            if (!theirs[key].is_null()) {
                member_object(*task, "Meta")[key] = theirs[key].value();
            }
        }
    }
    return warnings;
}

void take_images(Value& job, Doc source, const std::set<std::string>& tasks) {
    for (Value* task : mutable_tasks(job)) {
        if (tasks.contains(Doc(*task)["Name"].text())) {
            copy_image_pin(same_task_in(source, *task), *task);
        }
    }
}

void label_with_build_arguments(Value& job, const StringMap& build_arguments, Doc registered) {
    for (Value* task : mutable_tasks(job)) {
        const Doc earlier = same_task_in(registered, *task)["Meta"][kBuildArgumentsMeta];
        if (const std::string* record = entry_for_task(build_arguments, *task)) {
            // An empty value could be dropped, and would then look like an unknown one.
            member_object(*task, "Meta")[kBuildArgumentsMeta] = record->empty() ? "none" : *record;
        } else if (!earlier.is_null()) {
            member_object(*task, "Meta")[kBuildArgumentsMeta] = earlier.value();
        }
    }
}

}  // namespace nl::cli
