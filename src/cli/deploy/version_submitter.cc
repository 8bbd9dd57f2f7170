#include "cli/deploy/version_submitter.h"

#include "cli/deploy/address.h"
#include "cli/follow/observe.h"
#include "cli/job/job_changed.h"
#include "cli/requests/decode.h"
#include "cli/requests/wait.h"
#include "model/allocation/alloc_list_stub.h"
#include "outcome/deployment_judge.h"

#include <algorithm>

namespace nl::cli {

namespace {

Result<void> wait_for_crashed_services(const Context& context, Api& api, const std::string& job) {
    outcome::RecoveryJudge judge(job);
    outcome::Outcome result;
    for (Wait wait(context.env(), &api, {.subject = "the recovery"});
         result.is_waiting() && wait.next_round();) {
        NL_TRY(const Value allocs, api.get({"job", job, "allocations"}));
        result = judge.judge(observe_allocations(allocs), wait.elapsed());
        for (const outcome::Note& note : result.notes) {
            print_progress(context, note.text);
        }
    }
    return result.has_failed() ? failure("{}", result.reason) : Result<void>();
}

}  // namespace

Result<bool> has_stable_version(Api& api, const std::string& job) {
    NL_TRY(const Value history, api.find_if_allowed({"job", job, "versions"}));
    return std::ranges::any_of(Doc(history)["Versions"].list(), [](Doc version) {
        return version["Stable"].flag();
    });
}

Result<void> VersionSubmitter::submit(Value job, const StringMap& images, const StringMap& values) {
    Value::Map request;
    if (!values.empty()) {
        request["Values"] = Value::Map(values.begin(), values.end());
    }
    // A preview omits the source, because resubmitting it would replace the main job.
    if (!context_.flags().given("preview")) {
        request["Submission"] = Value::Map{
            {"Source", file_.text},
            {"Format", "hcl2"},
            {"VariableFlags", Value::Map(images.begin(), images.end())}
        };
    }
    const bool had_certificate = has_certificate(context_, api_, job);
    request["Job"] = std::move(job);
    NL_TRY(Value stored, register_job(request));
    const bool is_same =
        !before_.is_null() && Doc(before_)["Version"].integer() == registered_->version;
    NL_TRY(const std::string status, is_same ? status_of_version() : std::string());
    if (status == "failed") {
        NL_TRY(stored, try_again(request));
    } else if (is_same) {
        print_progress(
            context_, fmt::format("Nothing has changed since version {}.", registered_->version)
        );
    }
    if (launches_child_jobs(stored)) {
        return tell_launches(request, stored);
    }
    const bool waits = !context_.on("detach");
    bool is_settled = status == "successful";
    if (waits && is_same && status.empty()) {
        NL_TRY(const auto running, running_version(api_, id_));
        is_settled = running.has_value();
    }
    if (!waits) {
        print_progress(
            context_,
            fmt::format(
                "{0}, version {1} is registered. More: nomad-lite job status {0}",
                id_,
                registered_->version
            )
        );
    } else if (!is_settled) {
        NL_TRY(const RolloutOutcome followed, follow_version(context_, api_, file_, *registered_));
        outcome_ = followed.kind;
        NL_TRY_VOID(followed.as_result());
        is_released_ = true;
        NL_TRY_VOID(follow_last_steps(context_, api_, file_, *registered_));
        if (project_ != nullptr && project_->has_separate_groups) {
            NL_TRY_VOID(wait_for_crashed_services(context_, api_, id_));
        }
    } else {
        NL_TRY_VOID(check_still_running(api_, stored));
    }
    return print_deployed_address(context_, api_, file_, stored, had_certificate, waits);
}

/// Registers the job and returns it as stored.
Result<Value> VersionSubmitter::register_job(const Value& request) {
    has_sent_job_ = true;
    NL_TRY_OR(
        const Value reply,
        api_.put({"jobs"}, {}, request),
        "failed to register the job in {}",
        file_.name
    );
    if (const std::string warnings = Doc(reply)["Warnings"].text(); !warnings.empty()) {
        context_.ui().warn(warnings);
    }
    NL_TRY(Value stored, api_.get({"job", id_}));
    registered_ = {id_, Doc(stored)["Version"].integer(), Doc(reply)["EvalID"].text()};
    registered_index_ = Doc(stored)["JobModifyIndex"].integer();
    return stored;
}

/// A registration may have been applied although its response was an error. The new version
/// then needs its values.
bool VersionSubmitter::may_be_registered() {
    if (!has_sent_job_ || registered_) {
        return has_sent_job_;
    }
    const auto stored = api_.find({"job", id_});
    return stored ? Doc(*stored)["JobModifyIndex"].integer() !=
                        Doc(before_)["JobModifyIndex"].integer()
                  : is_temporary(stored.error());
}

/// Returns the deployment status of the registered version; empty if it has no deployment.
Result<std::string> VersionSubmitter::status_of_version() {
    NL_TRY(const Value deployment, api_.find_if_allowed({"job", id_, "deployment"}));
    return Doc(deployment)["JobVersion"].integer() == registered_->version
               ? Doc(deployment)["Status"].text()
               : "";
}

/// Retries a failed version, since the cause (a secret or a node) may have been fixed. Only a
/// new version gets a new deployment, so the job is stopped first to force one.
Result<Value> VersionSubmitter::try_again(const Value& request) {
    // The healthy services of a project that has never worked as a whole may be restarted.
    NL_TRY(const auto running, running_version(api_, id_));
    NL_TRY(const bool was_stable, has_stable_version(api_, id_));
    if (running && (project_ == nullptr || was_stable)) {
        return failure(
            "nothing has changed since version {}, which failed. More: nomad-lite explain {}",
            registered_->version,
            id_
        );
    }
    print_progress(
        context_, fmt::format("Version {} failed earlier; retrying.", registered_->version)
    );
    NL_TRY_VOID(api_.remove({"job", id_}));
    return register_job(request);
}

Result<void> VersionSubmitter::tell_launches(const Value& request, Doc job) {
    const std::string title = fmt::format("{}, version {}", id_, registered_->version);
    const Doc periodic = job["Periodic"];
    if (periodic.is_null()) {
        print_progress(
            context_,
            fmt::format("{}: runs when dispatched: nomad-lite job dispatch {}", title, id_)
        );
        return {};
    }
    std::vector<std::string> schedules;
    for (const Value& one : periodic["Specs"].list()) {
        schedules.push_back(Doc(one).text());
    }
    const Value plan = for_display(api_.put({"job", id_, "plan"}, {}, request));
    const WallTime next = read_time(Doc(plan)["NextPeriodicLaunch"]);
    const CivilTime clock = to_civil(next);
    print_progress(
        context_,
        fmt::format(
            "{}: runs at {}{}. To run it now: nomad-lite job periodic force {}",
            title,
            schedules.empty() ? periodic["Spec"].text()
                              : fmt::format("{}", fmt::join(schedules, " and ")),
            next.is_zero() ? ""
                           : fmt::format(
                                 ", next on {} {:02}:{:02} UTC",
                                 format_day_and_month(next),
                                 clock.hour,
                                 clock.minute
                             ),
            id_
        )
    );
    return {};
}

/// The groups of a project are updated side by side, so a failure can leave it with two
/// versions.
void VersionSubmitter::warn_of_changed_services() {
    if (!registered_ || before_.is_null() || is_released_ || project_ == nullptr ||
        !project_->has_separate_groups) {
        return;
    }
    std::set<std::string> changed;
    std::set<std::string> failed;
    for (const auto& alloc :
         for_display(decode_rows<model::AllocListStub>(api_.get({"job", id_, "allocations"})))) {
        const bool is_new = std::cmp_equal(alloc.job_version, registered_->version) &&
                            std::cmp_greater(alloc.create_index.value, registered_index_);
        if (is_new && !(alloc.deployment_status && alloc.deployment_status->canary)) {
            changed.insert(alloc.task_group);
        }
        if (is_new && alloc.client_status == model::AllocClientStatus::Failed) {
            failed.insert(alloc.task_group);
        }
    }
    const model::Job job = failed.empty() || changed.size() < 2
                               ? model::Job()
                               : for_display(decode_response<model::Job>(api_.get({"job", id_})));
    const bool has_failed_migration =
        std::ranges::any_of(job.task_groups, [&](const model::TaskGroup& group) {
            return failed.contains(group.name) && group.type == "batch";
        });
    if (!changed.empty()) {
        context_.ui().warn(fmt::format(
            "Version {} has already started for these services: {}.{}",
            registered_->version,
            fmt::join(changed, ", "),
            has_failed_migration
                ? " If the migration started before its database was ready, give that a "
                  "healthcheck, and depend on it with `condition: service_healthy`."
                : ""
        ));
    }
}

/// Returns a suffix for a failure message that states which version is still running.
std::string VersionSubmitter::running_version_note() {
    const Doc before(before_);
    if (before.is_null() || before["Stop"].flag() || is_released_) {
        return "";
    }
    const std::int64_t version = before["Version"].integer();
    const bool is_replaced = registered_ && registered_->version != version;
    const auto running = for_display(
        running_version(api_, id_, is_replaced ? std::optional(registered_->version) : std::nullopt)
    );
    if (running || (!registered_ && launches_child_jobs(before_))) {
        // A revert gives the same instances a later version number.
        return fmt::format(
            ". Version {} is still running.",
            running ? std::min(running->version, version) : version
        );
    }
    const Value now = api_.get_for_display({"job", id_});
    const bool went_back = is_replaced && Doc(now)["Version"].integer() > registered_->version;
    return went_back ? ". Reverting to the last healthy version." : "";
}

}  // namespace nl::cli
