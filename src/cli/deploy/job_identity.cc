#include "cli/deploy/job_identity.h"

#include "cli/deploy/address.h"
#include "cli/deploy/data_facts.h"
#include "cli/deploy/databases.h"
#include "cli/deploy/preview.h"
#include "cli/deploy/preview_flags.h"
#include "cli/deploy/project_selection.h"
#include "cli/deploy/provenance.h"
#include "cli/deploy/rollout.h"
#include "cli/deploy/version_submitter.h"
#include "detect/application.h"
#include "detect/generated_file.h"
#include "detect/label.h"
#include "release/environments.h"

namespace nl::cli {
namespace {

std::string first_check_type(Doc job) {
    const std::vector<Doc> services = services_of_job(job);
    return services.empty() ? "" : services.front()["Checks"].at(0)["Type"].text();
}

}  // namespace

std::string JobIdentity::project_name() const {
    return environment().empty() ? name_ : release::split_environment_job(name_).project;
}

Result<void> JobIdentity::find_registered_job(Doc draft) {
    name_ = draft["ID"].text();
    NL_TRY(id_, job_id());
    NL_TRY(before_, api_.find({"job", id_}));
    NL_TRY(registered_, typed_registered_job(before_));
    if (is_preview() && !before_.is_null() && Doc(before_)["Meta"][kPreviewOf].text() != name_) {
        return failure(
            "job {} already exists and is not a preview of this job: choose another name with "
            "-preview=NAME",
            id_
        );
    }
    if (source_.generated() != nullptr && !before_.is_null()) {
        NL_TRY(const bool was_healthy, has_been_healthy());
        running_check_ = was_healthy ? first_check_type(before_) : "";
    }
    return {};
}

Result<void> JobIdentity::check_target(Doc draft) {
    if (is_preview() && !environment().empty()) {
        return failure(
            "a preview is a copy of production, and not of {}: leave out -preview, or pass "
            "-environment production",
            environment()
        );
    }
    release::TargetFacts facts = command_facts(context_, api_, draft);
    facts.effect = release::Effect::Deploys;
    facts.is_named = facts.is_named || is_preview();
    facts.is_new_file = source_.is_new_file();
    const auto record = detect::read_generation_record(source_.file().text);
    facts.is_compose =
        record ? record->options.compose : !detect::compose_file_in(source_.tree()).empty();
    NL_TRY(
        const release::Target target,
        decide_target(context_, api_, facts, {directory_, source_.file().text, before_})
    );
    return target.doubt.empty() ? Result<void>() : doubt_error(context_, target, before_);
}

Result<void> JobIdentity::check_environment() {
    if (environment().empty()) {
        return {};
    }
    const std::string expected = release::environment_job(
        detect::first_nonempty({source_.selection().project, project_name()}), environment()
    );
    if (id_ != expected) {
        return failure("the job in {} must be named {}", source_.file().name, expected);
    }
    NL_TRY(const std::string source, registered_source(api_, before_));
    const auto record = detect::read_generation_record(source);
    const bool is_other_job = !before_.is_null() && source_.is_new_file() &&
                              (!record || record->options.environment != environment());
    if (is_other_job && !context_.on("replace")) {
        return failure(
            "job {} already exists and is not this environment: choose another name for the "
            "environment, or use -replace to take over the job with its secrets and data",
            id_
        );
    }
    return {};
}

Result<std::string> JobIdentity::job_id() const {
    if (!is_preview()) {
        return name_;
    }
    const std::string branch = preview_name(context_, directory_);
    if (detect::as_label(branch).empty()) {
        return failure(
            "cannot name the preview because there is no current git branch; use -preview=NAME"
        );
    }
    return preview_id(name_, branch);
}

Result<bool> JobIdentity::has_been_healthy() {
    NL_TRY(const auto running, running_version(api_, id_));
    return running || source_.is_new_file() ? running.has_value() : has_stable_version(api_, id_);
}

Result<int> JobIdentity::stop_preview() {
    if (before_.is_null() && source_.is_new_file() && !context_.flags().given("name")) {
        NL_TRY_VOID(find_preview_with_other_name());
    }
    if (!before_.is_null()) {
        NL_TRY_VOID_OR(api_.remove({"job", id_}), "failed to stop the preview {}", id_);
        NL_TRY_VOID(stop_preview_databases(api_, before_));
    }
    print_progress(
        context_,
        before_.is_null() ? fmt::format("There is no preview {}.", id_)
                          : fmt::format("Stopped the preview {}.", id_)
    );
    return 0;
}

Result<void> JobIdentity::find_preview_with_other_name() {
    const std::string branch = preview_name(context_, directory_);
    NL_TRY(const Value jobs, api_.find_if_allowed({"jobs"}, {{"meta", "true"}}));
    const std::string own = project_id_in(source_.file().text);
    std::vector<std::string> names;
    for (const Doc job : Doc(jobs).list()) {
        const std::string name = job["Meta"][kPreviewOf].text();
        const bool is_own = !own.empty() && job["Meta"][kPreviewProject].text() == own;
        if (is_own && !job["Stop"].flag() && job["ID"].text() == preview_id(name, branch)) {
            names.push_back(name);
            id_ = job["ID"].text();
            NL_TRY(before_, api_.find({"job", id_}));
        }
    }
    if (names.size() > 1) {
        return failure(
            "this project has several previews of {}: choose one with -name {}",
            branch,
            fmt::join(names, " or -name ")
        );
    }
    return {};
}

Result<Value> JobIdentity::as_deployed(Value job) {
    if (!is_preview()) {
        return job;
    }
    const std::string flags =
        source_.preview_flags().value_or(Doc(before_)["Meta"][kPreviewFlags].text());
    if (!flags.empty()) {
        member_object(job, "Meta")[kPreviewFlags] = flags;
    }
    // Other previews have a job file, or the directory's name. Changing their meta would
    // restart them.
    if (source_.is_new_file() && context_.flags().given("name")) {
        member_object(job, "Meta")[kPreviewProject] = project_id_in(source_.file().text);
    }
    NL_TRY(const std::string domain, publishing_domain(api_));
    return preview_job(std::move(job), id_, domain, context_.flags().duration("ttl"));
}

}  // namespace nl::cli
