// `ps` shows one row for each service.
#include "cli/deploy/address.h"
#include "cli/everyday/target.h"
#include "cli/output/tables.h"
#include "cli/requests/lookup.h"

#include <algorithm>

namespace nl::cli {
namespace {

constexpr Duration kDeploymentStartsWithin = minutes(30);

struct InstanceCounts {
    std::int64_t placed{};
    std::int64_t running{};
    std::int64_t healthy{};
    std::int64_t completed{};
    std::int64_t failed{};
    std::int64_t outdated{};
    std::int64_t restarts{};
    /// The latest start of an instance that runs.
    WallTime started{};
    /// The version of the oldest instance that runs.
    std::optional<std::int64_t> running_version{};
};

bool has_health_check(Doc registration) {
    return std::ranges::any_of(registration["Checks"].list(), [&](Doc check) {
        return check["OnUpdate"].text_or(registration["OnUpdate"].text()) != "ignore";
    });
}

bool serves_http(Doc registration) {
    return !registration["Publish"].list().empty() ||
           std::ranges::any_of(registration["Checks"].list(), [](Doc check) {
               return check["Type"].text() == "http";
           });
}

/// Derives the rows of one job.
class ServiceRows {
public:
    ServiceRows(const Context& context, Api& api, Doc job, Value allocs, Value deployment)
        : context_(context),
          api_(api),
          job_(job),
          allocs_(std::move(allocs)),
          deployment_(std::move(deployment)) {}

    Value row_of(const JobService& service) {
        const InstanceCounts counts = count_instances(service);
        const bool is_past_step = counts.placed == 0 && is_step_of_finished_release(service);
        const std::int64_t wanted = is_past_step ? 0 : wanted_instances(service, counts);
        const Doc task = running_task(service, counts);
        return Value::Map{
            {"Namespace", job_["Namespace"].text()},
            {"Job", job_["ID"].text()},
            {"Service", service.name},
            {"Group", service.group},
            {"Status", is_past_step ? status_of_last_run(service) : status_of(counts, wanted)},
            {"Healthy", counts.healthy},
            {"Wanted", wanted},
            {"Driver", task["Driver"].text()},
            {"Image", task["Config"]["image"].text()},
            {"Restarts", counts.restarts},
            {"StartedAt", counts.started.is_zero() ? Value() : Value(to_rfc3339(counts.started))},
            {"URL", wanted == 0 ? "" : url_of(service)},
            {"Maintenance", is_closed(service)},
        };
    }

private:
    bool is_closed(const JobService& service) {
        const auto is_site = [](Doc registration) {
            return !registration["Publish"].list().empty() ||
                   std::ranges::any_of(registration["Tags"].list(), [](Doc tag) {
                       return tag.text().starts_with("urlprefix-");
                   });
        };
        const auto has_site = [&](const std::string& task) {
            return std::ranges::any_of(group_registrations(service, task), is_site) ||
                   std::ranges::any_of(
                       task_of_service(job_, service, task)["Services"].list(), is_site
                   );
        };
        return std::ranges::any_of(service.tasks, has_site) &&
               Doc(api_.get_for_display({"maintenance", "job", job_["ID"].text()}))["Enabled"].flag(
               );
    }

    /// Returns the status of the current version's deployment; empty if it has none.
    std::string deployment_status() const {
        const Doc deployment(deployment_);
        const bool is_current =
            deployment["JobVersion"].integer() == job_["Version"].integer() &&
            deployment["JobCreateIndex"].integer() == job_["CreateIndex"].integer();
        return is_current ? deployment["Status"].text() : "";
    }

    bool has_update_ended() const {
        const std::string status = deployment_status();
        if (!status.empty()) {
            return status == "successful" || status == "failed" || status == "cancelled";
        }
        // The servers start a deployment at once, and collect it some time after its end.
        const bool has_deployments = job_["Type"].text() == "service" &&
                                     std::ranges::any_of(job_["TaskGroups"].list(), [](Doc group) {
                                         return group["Update"]["MaxParallel"].integer() > 0;
                                     });
        return has_deployments && job_["Status"].text() != "pending" &&
               context_.env().now() - read_time(job_["SubmitTime"]) > kDeploymentStartsWithin;
    }

    /// A rollback does not run a migration again, and neither does a failed release.
    bool is_step_of_finished_release(const JobService& service) const {
        return job_["Type"].text() == "service" && !job_["Stop"].flag() && has_update_ended() &&
               job_group(job_, service.group)["Type"].text() == "batch";
    }

    const char* status_of_last_run(const JobService& service) const {
        Doc last;
        for (const Doc alloc : Doc(allocs_).list()) {
            if (alloc["TaskGroup"].text() == service.group &&
                alloc["CreateIndex"].integer() > last["CreateIndex"].integer()) {
                last = alloc;
            }
        }
        // A run that was stopped between two attempts counts as complete, so its exit code decides.
        const char* status = "stopped";
        for (const std::string& task : service.tasks) {
            const Doc state = last["TaskStates"][task];
            for (const Doc event : state["Events"].list()) {
                if (event["Type"].text() == "Terminated") {
                    status =
                        event["Details"]["exit_code"].text_or("0") == "0" ? "completed" : "failed";
                }
            }
            status = state["Failed"].flag() ? "failed" : status;
        }
        return status;
    }

    /// Returns the task as the oldest running instance has it, or else as the job has it.
    Doc running_task(const JobService& service, const InstanceCounts& counts) {
        const auto task_in = [&](Doc version) {
            return service.tasks.empty() ? job_group(version, service.group)["Tasks"].at(0)
                                         : task_of_service(version, service, service.tasks[0]);
        };
        if (counts.outdated > 0 && versions_.is_null()) {
            versions_ = api_.get_for_display({"job", job_["ID"].text(), "versions"});
        }
        for (const Doc version : Doc(versions_)["Versions"].list()) {
            if (version["Version"].integer() == counts.running_version &&
                !task_in(version).is_null()) {
                return task_in(version);
            }
        }
        return task_in(job_);
    }

    bool launches_runs() const {
        return !job_["Dispatched"].flag() &&
               (!job_["Periodic"].is_null() || !job_["ParameterizedJob"].is_null());
    }

    std::int64_t wanted_instances(const JobService& service, const InstanceCounts& counts) const {
        if (job_["Stop"].flag() || launches_runs()) {
            return 0;
        }
        const std::int64_t count = job_group(job_, service.group)["Count"].integer();
        const std::int64_t total = job_["Type"].text().starts_with("sys")
                                       ? counts.placed
                                       : count * std::ssize(service.tasks);
        return std::max<std::int64_t>(total - counts.completed, 0);
    }

    const char* status_of(const InstanceCounts& counts, std::int64_t wanted) const {
        if (launches_runs() && !job_["Stop"].flag()) {
            const Value verdict = api_.get_for_display({"job", job_["ID"].text(), "verdict"});
            return Doc(verdict)["Cause"].text() == "schedule-off" ? "suspended" : "scheduled";
        }
        if (wanted == 0) {
            return counts.running > 0                             ? "stopping"
                   : counts.completed > 0 && !job_["Stop"].flag() ? "completed"
                                                                  : "stopped";
        }
        if (counts.running == 0) {
            const bool was_given_up = counts.placed == 0 && deployment_status() == "failed";
            return counts.failed > 0 || was_given_up ? "failed"
                   : counts.restarts > 0             ? "restarting"
                                                     : "pending";
        }
        if (counts.outdated > 0 && !has_update_ended()) {
            return "updating";
        }
        // The other items of a batch job may wait their turn.
        const bool is_batch = job_["Type"].text().ends_with("batch");
        return counts.healthy >= wanted || is_batch ? "running" : "unhealthy";
    }

    /// Returns the group's `service` blocks that belong to the task: those with its ports, and
    /// those that no task has claimed.
    Value::List group_registrations(const JobService& service, const std::string& task) const {
        const Doc group = job_group(job_, service.group);
        Value::List out;
        for (const Doc registration : group["Services"].list()) {
            const auto has_port = [&](Doc one) {
                return std::ranges::count(
                           one["Config"]["ports"].list(), registration["PortLabel"].value()
                       ) > 0;
            };
            if (service.is_whole_group || has_port(task_of_service(job_, service, task)) ||
                std::ranges::none_of(group["Tasks"].list(), has_port)) {
                out.push_back(registration.value());
            }
        }
        return out;
    }

    /// A check without a result, or on a node that does not respond, has not passed.
    bool passes_checks(Doc alloc, const JobService& service, const std::string& task) {
        const bool has_group_checks =
            std::ranges::any_of(group_registrations(service, task), has_health_check);
        const Doc own = task_of_service(job_, service, task)["Services"];
        if (!has_group_checks && std::ranges::none_of(own.list(), has_health_check)) {
            return true;
        }
        const std::string id = alloc["ID"].text();
        if (!checks_.contains(id)) {
            checks_[id] = api_.get_for_display({"client", "allocation", id, "checks"});
        }
        bool has_result = false;
        for (const auto& [check, value] : Doc(checks_[id]).map()) {
            const Doc result(value);
            const std::string owner = result["Task"].text();
            const bool counts =
                owner.empty() ? has_group_checks : owner == task || service.is_whole_group;
            if (counts && result["Mode"].text() != "readiness" &&
                result["Status"].text() != "success") {
                return false;
            }
            has_result = true;
        }
        return has_result;
    }

    void count_task(
        Doc alloc, const JobService& service, const std::string& task, InstanceCounts& out
    ) {
        const Doc state = alloc["TaskStates"][task];
        const std::string status = alloc["ClientStatus"].text();
        const bool runs = status == "running" && state["State"].text() == "running";
        out.running += runs ? 1 : 0;
        if (alloc["DesiredStatus"].text() != "run" || !alloc["NextAllocation"].text().empty()) {
            return;
        }
        const bool is_current = alloc["JobVersion"].integer() == job_["Version"].integer();
        // A finished allocation of an earlier version is history, even if nothing has replaced it.
        const bool has_ended = status == "complete" || status == "failed" || status == "lost";
        if (has_ended && !is_current && !runs_to_completion(job_, service)) {
            return;
        }
        ++out.placed;
        out.restarts +=
            state["Restarts"].integer() + std::ssize(alloc["RescheduleTracker"]["Events"].list());
        if (runs) {
            out.healthy += passes_checks(alloc, service, task) ? 1 : 0;
            out.outdated += is_current ? 0 : 1;
            const std::int64_t version = alloc["JobVersion"].integer();
            out.running_version = std::min(out.running_version.value_or(version), version);
            out.started = std::max(out.started, read_time(state["StartedAt"]));
        } else if (state["Failed"].flag() || status == "failed" || status == "lost") {
            ++out.failed;
        } else if (state["State"].text() == "dead" && runs_to_completion(job_, service)) {
            ++out.completed;
        }
    }

    InstanceCounts count_instances(const JobService& service) {
        // A step or an item has one allocation for each run, of which only the latest counts.
        Map<Doc> latest;
        for (const Doc alloc : Doc(allocs_).list()) {
            if (alloc["TaskGroup"].text() != service.group) {
                continue;
            }
            const bool is_repeated =
                runs_to_completion(job_, service) && !job_["Type"].text().starts_with("sys");
            Doc& kept = latest[alloc[is_repeated ? "Name" : "ID"].text()];
            kept = kept["CreateIndex"].integer() > alloc["CreateIndex"].integer() ? kept : alloc;
        }
        InstanceCounts out;
        for (const auto& [key, alloc] : latest) {
            for (const std::string& task : service.tasks) {
                count_task(alloc, service, task, out);
            }
        }
        return out;
    }

    std::string url_of(const JobService& service) {
        Value::List registrations;
        for (const std::string& task : service.tasks) {
            std::ranges::move(
                group_registrations(service, task), std::back_inserter(registrations)
            );
            std::ranges::copy(
                task_of_service(job_, service, task)["Services"].list(),
                std::back_inserter(registrations)
            );
        }
        std::erase_if(registrations, [](Doc one) { return !serves_http(one); });
        if (registrations.empty()) {
            return "";
        }
        Value::List groups;
        groups.emplace_back(Value::Map{{"Services", std::move(registrations)}});
        const Value part = Value::Map{
            {"ID", job_["ID"].value()},
            {"Version", job_["Version"].value()},
            {"TaskGroups", std::move(groups)}
        };
        return for_display(current_address(context_, api_, part));
    }

    const Context& context_;
    Api& api_;
    const Doc job_;
    const Value allocs_;
    /// The job's latest deployment, or null.
    const Value deployment_;
    /// Read only if an instance of an earlier version runs.
    Value versions_;
    /// The results of each allocation's checks, by its ID.
    Map<Value> checks_;
};

/// `selected` is empty for all services.
Result<void> add_service_rows(
    const Context& context,
    Api& api,
    Doc job,
    const std::vector<JobService>& selected,
    Value::List& out
) {
    NL_TRY_OR(
        Value allocs,
        api.get({"job", job["ID"].text(), "allocations"}),
        "Error querying job allocations"
    );
    NL_TRY_OR(
        Value deployment,
        api.find_if_allowed({"job", job["ID"].text(), "deployment"}),
        "Error querying the job's deployment"
    );
    ServiceRows rows(context, api, job, std::move(allocs), std::move(deployment));
    for (const JobService& service : selected.empty() ? list_services(job) : selected) {
        out.push_back(rows.row_of(service));
    }
    return {};
}

Result<void> add_all_service_rows(const Context& context, Api& api, Value::List& out) {
    NL_TRY_OR(const Value jobs, api.get({"jobs"}), "Error querying jobs");
    std::int64_t batch_jobs = 0;
    for (const Doc entry : Doc(jobs).list()) {
        if (entry["Type"].text().ends_with("batch")) {
            batch_jobs += entry["ParentID"].text().empty() ? 1 : 0;
            continue;
        }
        api.use_namespace(entry["Namespace"].text());
        const std::string id = entry["ID"].text();
        NL_TRY_OR(
            const Value job, api.find_if_allowed({"job", id}), "Error reading job \"{}\"", id
        );
        if (!job.is_null()) {
            NL_TRY_VOID(add_service_rows(context, api, job, {}, out));
        }
    }
    if (batch_jobs > 0 && !context.wants_object()) {
        context.warn_last(fmt::format(
            "To list the {} too: {} status", plural(batch_jobs, "batch job"), context.program()
        ));
    }
    return {};
}

std::string shortened_image(std::string image) {
    constexpr std::string_view kDigest = "@sha256:";
    constexpr std::size_t kDigitsShown = 12;
    if (const std::size_t at = image.find(kDigest); at != std::string::npos) {
        image.resize(std::min(image.size(), at + kDigest.size() + kDigitsShown));
    }
    return image;
}

void print_service_table(const Context& context, const Value::List& services, bool shows_jobs) {
    const bool shows_namespaces = std::ranges::any_of(services, [&](Doc one) {
        return one["Namespace"].text() != Doc(services.front())["Namespace"].text();
    });
    std::vector<Row> rows;
    rows.push_back(
        {"Namespace", "Job", "Service", "Status", "Healthy", "Image", "Restarts", "Age", "URL"}
    );
    for (const Doc one : services) {
        const std::string age = context.ago(one["StartedAt"]);
        const std::string image = one["Image"].text_or("(" + one["Driver"].text() + ")");
        rows.push_back(
            {one["Namespace"].text(),
             one["Job"].text(),
             one["Service"].text(),
             one["Status"].text() + (one["Maintenance"].flag() ? " (maintenance)" : ""),
             fmt::format("{}/{}", one["Healthy"].integer(), one["Wanted"].integer()),
             context.on("verbose") ? image : shortened_image(image),
             one["Restarts"].integer_text(),
             age.substr(0, age.find(' ')),
             one["URL"].text()}
        );
    }
    for (Row& row : rows) {
        row.erase(row.begin(), row.begin() + (shows_namespaces ? 0 : shows_jobs ? 1 : 2));
    }
    context.ui().line(table(rows, "-"));
}

Result<int> run_ps(Context& context, Api& api) {
    NL_TRY_VOID(context.check_one_form());
    TargetResolver resolver(context, api);
    bool lists_all = context.on("all");
    if (lists_all && !context.arguments().empty()) {
        return context.usage_error("Flag -all lists the services of all jobs, so it takes no name");
    }
    if (lists_all && context.flags().given("environment")) {
        return context.usage_error(
            "Flag -all lists the services of all jobs, so it excludes -environment"
        );
    }
    if (!lists_all && context.arguments().empty() && !context.flags().given("environment")) {
        NL_TRY(const auto project, resolver.project());
        lists_all = !project;
    }
    Value::List services;
    if (lists_all) {
        NL_TRY_VOID(add_all_service_rows(context, api, services));
    } else {
        NL_TRY(const CommandTarget target, resolver.resolve({}));
        mention_preview(context, api, target);
        if (!context.wants_object()) {
            mention_environments(context, api, target);
        }
        NL_TRY_VOID(add_service_rows(context, api, target.job, target.services, services));
    }
    if (context.wants_object()) {
        return context.print_object(services);
    }
    if (services.empty()) {
        context.line("No services");
    } else {
        print_service_table(context, services, lists_all);
    }
    return 0;
}

}  // namespace

void add_ps_command(Registry& registry) {
    registry.add("ps", "List services with their health and URLs", run_ps)
        .usage("[options] [<job>] [<service>...]")
        .arguments(0, kManyArguments, "any arguments: [<job>] [<service>...]")
        .has_plain_arguments()
        .help(
            "Shows each service's healthy and wanted instances, image, restarts, age and URL. An "
            "instance is healthy if it runs and passes its checks now. The age is the time since "
            "the latest start. The job defaults to this directory's project. Outside a project, "
            "the command lists the services of all jobs other than batch jobs."
        )
        .example("ps")
        .example("ps -json shop web")
        .bool_flag("all", "List the services of all jobs, even in a project's directory.")
        .bool_flag("verbose", "Show whole image digests.")
        .flags(object_flags())
        .flag(environment_flag())
        .flag(project_file_flag());
}

}  // namespace nl::cli
