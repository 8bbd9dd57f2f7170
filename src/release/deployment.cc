#include "release/deployment.h"

#include "detect/application.h"
#include "detect/generated_file.h"
#include "release/environments.h"
#include "release/job_parts.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

namespace nl::release {
namespace {

using Outcome = DeploymentPlan::Outcome;

/// The working directory of a generated image.
constexpr const char* kApplicationDirectory = "/app";

/// Returns true if visitors reach the group, through the load balancer or at its own port.
bool is_site(const model::TaskGroup& group) {
    return !group.services.empty() ||
           std::ranges::any_of(services_of(group), [](const model::Service* one) {
               return !one->publish.empty();
           });
}

bool has_canary(const model::TaskGroup& group) {
    return group.update && group.update->canary > 0;
}

std::string downtime_note(const model::Job& job) {
    std::vector<const model::TaskGroup*> groups;
    for (const model::TaskGroup& group : job.task_groups) {
        if (!has_canary(group) && !exclusive_resource(group).empty()) {
            groups.insert(is_site(group) ? groups.begin() : groups.end(), &group);
        }
    }
    if (groups.empty()) {
        return "";
    }
    const model::TaskGroup& group = *groups.front();
    const bool could_overlap = is_site(group) && group.tasks.size() == 1 &&
                               std::ranges::all_of(group.networks, [](const auto& one) {
                                   return one.reserved_ports.empty();
                               });
    return fmt::format(
        "{}, so each update{} stops the old version first and causes a short downtime.{}",
        exclusive_resource(group),
        job.task_groups.size() > 1 ? " of that service" : "",
        could_overlap
            ? " If two versions may share its files, as with uploads, deploy with -start-first."
            : ""
    );
}

class Planner {
public:
    Planner(const model::Job& job, const Project& project, const DeploymentFacts& facts)
        : job_(job), project_(project), facts_(facts), request_(facts.request) {}

    Result<DeploymentPlan> plan() {
        NL_TRY_VOID(check_request(job_, project_, request_));
        NL_TRY_VOID(plan_version());
        NL_TRY_VOID(check_data());
        add_preparations();
        for (const model::TaskGroup& group : job_.task_groups) {
            add_group_step(group);
        }
        add_losses();
        out_.outcome = outcome();
        out_.summary = summary();
        out_.downtime_note = downtime_note(job_);
        out_.record = next_record();
        return std::move(out_);
    }

private:
    bool is_running() const { return facts_.registered != nullptr && !facts_.registered->stop; }

    void add(Step::Kind kind, const std::string& subject, std::string sentence) {
        out_.steps.push_back({kind, subject, std::move(sentence)});
    }

    Result<void> plan_version() {
        is_new_version_ = facts_.release.is_changed;
        if (facts_.has_compose_services) {
            NL_TRY(Plan plan, plan_release(facts_.release));
            if (plan.is_new_version) {
                NL_TRY(const RoomFacts room, facts_.room(plan.adjustments));
                fit_release(room, plan);
            }
            is_new_version_ = plan.is_new_version;
            out_.adjustments = std::move(plan.adjustments);
            out_.notes = std::move(plan.notes);
        }
        for (const ServiceFacts& service : facts_.release.services) {
            const auto mark = out_.adjustments.marks.find(service.task);
            if (service.is_changed || service.is_group_replaced ||
                (mark != out_.adjustments.marks.end() && mark->second == facts_.release.mark)) {
                replaced_.insert(service.group);
            }
        }
        return {};
    }

    Result<void> check_data() const {
        NL_TRY_VOID(check_postgres_data(job_, facts_.namespace_, facts_.postgres));
        if (!request_.is_generated) {
            return {};
        }
        NL_TRY_VOID(check_no_shared_database(job_, facts_.database_volumes));
        return request_.is_preview
                   ? Result<void>()
                   : check_written_image_volumes(
                         job_,
                         replaced_,
                         {facts_.written_image_volumes, discarded_paths(project_, request_)}
                     );
    }

    void add_preparations() {
        for (const std::string& task : facts_.unbuilt_tasks) {
            add(Step::Kind::Build, task, fmt::format("Build and upload the image of {}.", task));
        }
        for (const auto& [path, task] : facts_.uncopied_directories) {
            add(Step::Kind::Copy,
                path,
                fmt::format(
                    "Copy the changes in {} to its volume, and restart {} if there are any.",
                    path,
                    task
                ));
        }
        if (!facts_.changed_values.empty()) {
            add(Step::Kind::StoreValues,
                "",
                fmt::format(
                    "Store {} in the variable nomad/jobs/{}.",
                    fmt::join(facts_.changed_values, ", "),
                    job_.id
                ));
        }
        for (const std::string& kind : database_kinds(job_)) {
            add(Step::Kind::StartDatabase,
                kind,
                fmt::format(
                    "Start the database {}-{}, or restart it if its job file has changed.",
                    job_.id,
                    kind
                ));
        }
        if (const auto command = job_.meta.find(detect::kReleaseMeta);
            command != job_.meta.end() && !command->second.empty()) {
            add(Step::Kind::RunReleaseCommand,
                "",
                fmt::format(
                    "Unless this version runs already, run the release command: {}", command->second
                ));
        }
    }

    bool causes_downtime(const model::TaskGroup& group) const {
        const bool starts_first =
            has_canary(group) && !out_.adjustments.stops_first.contains(group.name);
        const bool is_gradual = group.update && group.update->max_parallel > 0 &&
                                group.update->max_parallel < group.count;
        return !starts_first && !is_gradual;
    }

    void add_group_step(const model::TaskGroup& group) {
        const model::TaskGroup* running =
            is_running() ? find_group(facts_.registered, group.name) : nullptr;
        const bool is_unbuilt = std::ranges::any_of(group.tasks, [&](const model::Task& task) {
            return facts_.unbuilt_tasks.contains(task.name);
        });
        const bool is_replaced = replaced_.contains(group.name);
        if (group.count == 0 || job_.periodic || job_.parameterized_job) {
            return;
        }
        if (running == nullptr || running->count == 0 || (is_replaced && group.type == "batch")) {
            add(Step::Kind::Start,
                group.name,
                fmt::format("{} {}.", group.type == "batch" ? "Run" : "Start", group.name));
        } else if (group.type == "batch" && !facts_.unbuilt_tasks.empty()) {
            add(Step::Kind::Start,
                group.name,
                fmt::format("Run {} if an image has changed.", group.name));
        } else if (is_replaced || is_unbuilt) {
            const bool goes_down = causes_downtime(group);
            has_downtime_ = has_downtime_ || (goes_down && is_site(group));
            has_interruption_ = has_interruption_ || goes_down;
            add(Step::Kind::Restart,
                group.name,
                fmt::format(
                    "Restart {}{}. {}",
                    group.name,
                    is_replaced ? "" : " if its image has changed",
                    goes_down ? "It is down meanwhile." : "It keeps serving meanwhile."
                ));
        }
    }

    void add_losses() {
        out_.warnings = name_losses(facts_.losses);
        if (facts_.registered == nullptr) {
            return;
        }
        out_.warnings.append_range(name_lost_protection(*facts_.registered, job_));
        for (const model::TaskGroup& running : facts_.registered->task_groups) {
            const model::TaskGroup* next = find_group(&job_, running.name);
            if (is_running() && running.count > 0 && (next == nullptr || next->count == 0)) {
                has_downtime_ = has_downtime_ || is_site(running);
                add(Step::Kind::Stop, running.name, fmt::format("Stop {}.", running.name));
            }
        }
        const std::set<std::string> kept = written_volumes(job_);
        for (const std::string& volume : written_volumes(*facts_.registered)) {
            if (!kept.contains(volume)) {
                add(Step::Kind::LeaveBehind,
                    volume,
                    fmt::format("Leave the volume {} behind, with its files.", volume));
            }
        }
    }

    Outcome outcome() const {
        if (!is_running()) {
            return Outcome::Creates;
        }
        if (has_downtime_) {
            return Outcome::UpdatesWithDowntime;
        }
        if (is_new_version_) {
            return Outcome::Updates;
        }
        return facts_.unbuilt_tasks.empty() && facts_.uncopied_directories.empty()
                   ? Outcome::Unchanged
                   : Outcome::UnchangedUnlessBuilt;
    }

    std::string summary() const {
        const bool has_site =
            std::ranges::any_of(job_.task_groups, [](const model::TaskGroup& group) {
                return is_site(group) && group.count > 0;
            });
        const bool may_lose_service = has_interruption_ || !database_kinds(job_).empty();
        const std::string site = !has_site ? ""
                                 : may_lose_service
                                     ? " Its site fails only while a service that it needs is down."
                                     : " Its site stays up.";
        switch (out_.outcome) {
            case Outcome::Unchanged:
                return fmt::format("Job {} stays as it is.", job_.id);
            case Outcome::UnchangedUnlessBuilt:
                return fmt::format(
                    "Job {} gets a new version only if its files have changed.{}", job_.id, site
                );
            case Outcome::Creates:
                return fmt::format("Job {} starts.", job_.id);
            case Outcome::Updates:
                return fmt::format("Job {} gets a new version.{}", job_.id, site);
            case Outcome::UpdatesWithDowntime:
                break;
        }
        return fmt::format("A new version of job {} takes its site down.", job_.id);
    }

    Environment next_record() const {
        Environment out = project_.environment(request_.environment);
        const std::set<std::string> volumes = written_volumes(job_);
        detect::append_missing(out.volumes, {volumes.begin(), volumes.end()});
        const auto running =
            facts_.registered == nullptr ? std::nullopt : protection_of(*facts_.registered);
        out.protection = protection_of(job_).value_or(running.value_or(out.protection));
        out.promoted_over = facts_.promoted_over;
        out.own_images = facts_.own_images;
        out.discarded_paths = discarded_paths(project_, request_);
        return out;
    }

    const model::Job& job_;
    const Project& project_;
    const DeploymentFacts& facts_;
    const Request& request_;
    DeploymentPlan out_;
    /// The groups that get new instances.
    std::set<std::string> replaced_;
    bool is_new_version_{};
    /// True if the site goes down, and if any service does.
    bool has_downtime_{};
    bool has_interruption_{};
};

}  // namespace

std::vector<std::string> discarded_paths(const Project& project, const Request& request) {
    std::vector<std::string> out = project.environment(request.environment).discarded_paths;
    detect::append_missing(out, request.discarded_paths);
    return out;
}

Result<void> check_request(const model::Job& job, const Project& project, const Request& request) {
    if (!request.environment.empty()) {
        if (const auto shared = shared_with_production(job, project, request.production);
            !shared.empty()) {
            return fail(
                ErrorCode::Conflict,
                "{0} would share {1} with production. Give it its own: with a flag, in .env.{0}, "
                "in "
                "compose.{0}.yaml or in its job file",
                request.environment,
                fmt::join(shared, " and ")
            );
        }
    }
    if (request.has_transient_sqlite && !request.is_preview &&
        !std::ranges::contains(discarded_paths(project, request), kApplicationDirectory)) {
        return fail(
            ErrorCode::Conflict,
            "the application's SQLite database would be lost with each version, so nothing was "
            "changed.\n"
            "To keep it, move it to a directory of its own, such as /data, and deploy with -volume "
            "/data\n"
            "For PostgreSQL, read its address from DATABASE_URL, and deploy with -with postgres\n"
            "If it need not last, or the application has an external database, deploy with "
            "-discard {}",
            kApplicationDirectory
        );
    }
    if (request.asks_to_start_first &&
        std::ranges::none_of(job.task_groups, [](const model::TaskGroup& group) {
            return is_site(group) && has_canary(group);
        })) {
        return fail(
            ErrorCode::Conflict,
            "-start-first needs a web service without a fixed port or a path of the node, in a "
            "group "
            "without workers or other services: give it a host name with -host, and a Compose "
            "project "
            "the private network and -spread"
        );
    }
    return {};
}

Result<DeploymentPlan> plan_deployment(
    const model::Job& job, const Project& project, const DeploymentFacts& facts
) {
    return Planner(job, project, facts).plan();
}

}  // namespace nl::release
