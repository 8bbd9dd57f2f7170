#include "cli/deploy/rollout.h"

#include "cli/follow/failure.h"
#include "cli/follow/task_log.h"
#include "cli/requests/wait.h"
#include "detect/startup_advice.h"
#include "release/job_outline.h"

#include <algorithm>
#include <set>

namespace nl::cli {
namespace {

constexpr Duration kRolloutPollInterval = milliseconds(150);
/// How long a version may stay unplaced, listen on the wrong port or reject its health check.
constexpr Duration kRolloutGracePeriod = seconds(10);
constexpr std::int64_t kRestartsMax = 3;
constexpr std::size_t kTaskLinesShown = 20;
constexpr int kTaskLogBytesRead = 32 << 10;
/// The output of a program that has not responded for this long is shown, and one that has returned
/// status 500 throughout has failed.
constexpr Duration kSlowStartPeriod = seconds(60);
/// How long a step may take to start, or to use up its restarts, once the services are healthy.
constexpr Duration kLastStepsAwaitedFor = minutes(5);

bool is_wanted_and_runs(Doc alloc) {
    return alloc["ClientStatus"].text() == "running" && alloc["DesiredStatus"].text() == "run";
}

/// Returns true for the latest attempt of a step that has not succeeded, and whose health no
/// deployment judges.
bool is_unfinished_step(Doc alloc) {
    return alloc["DeploymentStatus"].is_null() && alloc["NextAllocation"].text().empty() &&
           alloc["DesiredStatus"].text() == "run" && alloc["ClientStatus"].text() != "complete";
}

bool has_pending_task(Doc alloc) {
    return alloc["ClientStatus"].text() == "pending" ||
           std::ranges::any_of(alloc["TaskStates"].map(), [](const auto& task) {
               return Doc(task.second)["State"].text() == "pending";
           });
}

std::string why_unplaced(Doc groups) {
    std::set<std::string> reasons;
    for (const auto& [group, metric] : groups.map()) {
        for (const char* kind : {"ConstraintFiltered", "DimensionExhausted"}) {
            for (const auto& [reason, count] : Doc(metric)[kind].map()) {
                reasons.insert(reason);
            }
        }
        if (!Doc(metric)["QuotaExhausted"].list().empty()) {
            reasons.insert("quota");
        }
    }
    return reasons.empty() ? "no node is ready" : fmt::format("{}", fmt::join(reasons, ", "));
}

bool ran_out_of_memory(Doc task) {
    return std::ranges::any_of(task["Events"].list(), [](Doc event) {
        return event["Details"]["oom_killed"].text() == "true";
    });
}

/// Returns true if a task exited successfully although it was expected to keep running.
bool exited_early(Doc task) {
    const Value::List& events = task["Events"].list();
    for (std::size_t i = 2; i < events.size(); ++i) {
        const Doc exit(events[i - 1]);
        if (Doc(events[i - 2])["Type"].text() == "Started" && exit["Type"].text() == "Terminated" &&
            exit["ExitCode"].integer() == 0 && exit["Signal"].integer() == 0 &&
            Doc(events[i])["Type"].text().ends_with("Restarting")) {
            return true;
        }
    }
    return false;
}

class VersionFollower {
public:
    VersionFollower(
        const Context& context, Api& api, const JobFile& file, const DeployedVersion& deployed
    )
        : context_(context), api_(api), file_(file), deployed_(deployed), begun_(now()) {}

    Result<void> follow() {
        Wait wait(context_.env(), &api_, {.subject = "the deployment"});
        for (bool has_ended = false; !has_ended && wait.next_round();) {
            NL_TRY_VOID_OR(
                read_state(wait),
                "the new version was registered, but monitoring its deployment failed"
            );
            NL_TRY(has_ended, look());
        }
        return {};
    }

    Result<void> follow_last_steps() {
        Wait wait(context_.env(), &api_, {.subject = "the deployment"});
        while (true) {
            wait.next_round();
            NL_TRY(const auto steps, open_steps());
            if (!steps) {
                return {};
            }
            const std::string& open = *steps;
            NL_TRY_VOID(read_state(wait));
            const std::string status = Doc(deployment_)["Status"].text_or("successful");
            if (Doc(job_)["Type"].text() != "service" || status != "successful") {
                return {};
            }
            bool is_starting = false;
            for (const Doc alloc : allocs_) {
                if (!is_unfinished_step(alloc)) {
                    continue;
                }
                if (const std::string problem = problem_of(alloc); !problem.empty()) {
                    return failure("the services are healthy, but {}", problem);
                }
                is_starting = is_starting || has_pending_task(alloc);
            }
            if (open.empty()) {
                return {};
            }
            if (now() - begun_ > kLastStepsAwaitedFor) {
                return failure(
                    "the services are healthy, but {} has not started. More: nomad-lite explain {}",
                    open,
                    deployed_.job
                );
            }
            // A long step, such as an import, is not awaited to its end.
            if (has_lasted("steps " + open, !is_starting, kRolloutGracePeriod)) {
                print_progress(
                    context_,
                    fmt::format(
                        "Not finished yet: {}. More: nomad-lite job status {}", open, deployed_.job
                    )
                );
                return {};
            }
        }
    }

private:
    /// Returns the names of the version's workflow steps that have not ended, or nothing if the job
    /// is not a workflow.
    Result<std::optional<std::string>> open_steps() {
        const Query query{{"version", std::to_string(deployed_.version)}};
        NL_TRY(const Value run, api_.find_if_allowed({"job", deployed_.job, "run"}, query));
        if (run.is_null()) {
            return std::nullopt;
        }
        std::vector<std::string> names;
        for (const Doc step : Doc(run)["Steps"].list()) {
            const std::string state = step["State"].text();
            if (state == "waiting" || state == "running" || state == "retrying") {
                names.push_back(step["Name"].text());
            }
        }
        return fmt::format("{}", fmt::join(names, ", "));
    }

    WallTime now() const { return context_.env().now(); }

    /// Returns true if the condition `what` has been continuously true for `time`. `holds` is its
    /// current value.
    bool has_lasted(const std::string& what, bool holds, Duration time) {
        if (!holds) {
            since_.erase(what);
            return false;
        }
        return now() - since_.try_emplace(what, now()).first->second >= time;
    }

    Result<void> read_state(Wait& wait) {
        wait.pace(wait.elapsed() < kRolloutGracePeriod ? kRolloutPollInterval : seconds(1));
        // Read evaluations first, so that the later reads include the results of any that
        // completed.
        NL_TRY(evaluations_, wait.watch({"job", deployed_.job, "evaluations"}));
        sort_newest_first(evaluations_);
        NL_TRY(job_, api_.get({"job", deployed_.job}));
        NL_TRY(
            const Value deployments, api_.get_newest_first({"job", deployed_.job, "deployments"})
        );
        const auto& all = Doc(deployments).list();
        const auto own = std::ranges::find(all, deployed_.version, [](Doc one) {
            return one["JobVersion"].integer();
        });
        deployment_ = own == all.end() ? Value() : *own;
        NL_TRY(const Value allocs, api_.get({"job", deployed_.job, "allocations"}));
        allocs_.clear();
        for (const Value& alloc : Doc(allocs).list()) {
            if (Doc(alloc)["JobVersion"].integer() == deployed_.version) {
                allocs_.push_back(alloc);
            }
        }
        return {};
    }

    Result<bool> look() {
        const Doc deployment(deployment_);
        const std::string status = deployment["Status"].text();
        if (status == "successful" || status == "paused" || awaits_promotion()) {
            return tell_healthy(status);
        }
        for (const Value& alloc : allocs_) {
            if (const std::string problem = problem_of(alloc); !problem.empty()) {
                return give_up(problem);
            }
        }
        if (status == "failed" || status == "cancelled") {
            return failure(
                "the deployment of version {} failed: {}",
                deployed_.version,
                deployment["StatusDescription"].text()
            );
        }
        if (Doc(job_)["Version"].integer() != deployed_.version) {
            return failure(
                "version {} was superseded by another update of the job", deployed_.version
            );
        }
        const auto& evaluations = Doc(evaluations_).list();
        const auto any_is = [&](std::string_view wanted) {
            return std::ranges::any_of(evaluations, [&](Doc one) {
                return one["Status"].text() == wanted && read_time(one["WaitUntil"]).is_zero();
            });
        };
        const bool is_idle = deployment.is_null() && !any_is("pending");
        const auto unplaced = std::ranges::find_if(evaluations, [&](Doc one) {
            return !one["FailedTGAllocs"].map().empty() &&
                   (any_is("blocked") ||
                    (is_idle && allocs_.empty() && one["ID"].text() == deployed_.evaluation));
        });
        // The rest of a batch job waits in the queue for the items that have started.
        if (is_idle && unplaced != evaluations.end() && Doc(job_)["Type"].text() == "batch" &&
            !allocs_.empty()) {
            print_progress(
                context_,
                fmt::format(
                    "{}: {} started, the others wait in the queue.", title(), allocs_.size()
                )
            );
            return true;
        }
        if (has_lasted("unplaced", unplaced != evaluations.end(), kRolloutGracePeriod)) {
            return no_place(why_unplaced(Doc(*unplaced)["FailedTGAllocs"]));
        }
        // Without an update block there is no deployment, so health is not tracked.
        if (is_idle && unplaced == evaluations.end() &&
            std::ranges::none_of(allocs_, [](Doc alloc) {
                return alloc["ClientStatus"].text() == "pending";
            })) {
            print_progress(
                context_,
                fmt::format(
                    "{}: {} started after {}.",
                    title(),
                    allocs_.size(),
                    format_elapsed_seconds(now() - begun_)
                )
            );
            return true;
        }
        return false;
    }

    std::string title() const {
        return fmt::format("{}, version {}", deployed_.job, deployed_.version);
    }

    bool awaits_promotion() const {
        bool is_manual = false;
        for (const auto& [name, item] : Doc(deployment_)["TaskGroups"].map()) {
            const Doc group(item);
            if (group["DesiredCanaries"].integer() > 0 && !group["Promoted"].flag()) {
                if (group["HealthyAllocs"].integer() < group["DesiredCanaries"].integer()) {
                    return false;
                }
                is_manual = is_manual || !group["AutoPromote"].flag();
            }
        }
        return is_manual && Doc(deployment_)["Status"].text() == "running";
    }

    bool tell_healthy(const std::string& status) const {
        std::int64_t healthy = 0;
        std::int64_t desired = 0;
        for (const auto& [name, group] : Doc(deployment_)["TaskGroups"].map()) {
            healthy += Doc(group)["HealthyAllocs"].integer();
            desired += Doc(group)["DesiredTotal"].integer();
        }
        const std::string next = status == "successful"
                                     ? ""
                                     : fmt::format(
                                           " To continue, run: nomad-lite deployment {} {}",
                                           status == "paused" ? "resume" : "promote",
                                           short_id(Doc(deployment_)["ID"].text(), IdLength::Short)
                                       );
        print_progress(
            context_,
            fmt::format(
                "{}: {} of {} healthy after {}.{}",
                title(),
                healthy,
                desired,
                format_elapsed_seconds(now() - begun_),
                next
            )
        );
        return true;
    }

    std::unexpected<Error> no_place(const std::string& why) const {
        const auto running = for_display(running_version(api_, deployed_.job, deployed_.version));
        const bool has_canaries =
            std::ranges::any_of(Doc(deployment_)["TaskGroups"].map(), [](const auto& group) {
                return Doc(group.second)["DesiredCanaries"].integer() > 0;
            });
        if (running && has_canaries) {
            return fail(
                ErrorCode::ResourceExhausted,
                "no node can run a new instance in addition to the {} that already run{} ({}): add "
                "a node, or remove canary and auto_promote in {}",
                running->count,
                running->count == 1 ? "s" : "",
                why,
                file_.location_of("canary")
            );
        }
        return fail(
            ErrorCode::ResourceExhausted,
            "no node can run {0} ({1}); it will start when one can. More: nomad-lite explain {0}",
            deployed_.job,
            why
        );
    }

    /// Fails the deployment, so that the servers revert immediately instead of at the deadline.
    std::unexpected<Error> give_up(const std::string& problem) {
        if (Doc(deployment_)["Status"].text() == "running") {
            const auto failed = api_.put({"deployment", "fail", Doc(deployment_)["ID"].text()});
            if (!failed && is_temporary(failed.error())) {
                context_.ui().warn(
                    "The deployment may continue until its deadline: " + failed.error().message
                );
            }
        }
        return fail(lacks_page_ ? ErrorCode::Unimplemented : ErrorCode::Internal, "{}", problem);
    }

    // ---- Allocation diagnosis. An empty string means that no problem has been found yet.

    std::string problem_of(Doc alloc) {
        const Doc healthy = alloc["DeploymentStatus"]["Healthy"];
        if (healthy.flag()) {
            return "";
        }
        const bool is_lost = !healthy.is_null() || alloc["ClientStatus"].text() == "failed";
        // An allocation that was updated in place still has the failures of its earlier versions.
        const bool is_new = read_time(alloc["CreateTime"]) >= read_time(Doc(job_)["SubmitTime"]);
        if (std::string problem = is_new ? problem_of_exits(alloc, is_lost) : "";
            !problem.empty()) {
            return problem;
        }
        for (const auto& [task, state] : alloc["TaskStates"].map()) {
            if (!is_new &&
                read_time(Doc(state)["LastRestart"]) > read_time(Doc(job_)["SubmitTime"])) {
                print_once(fmt::format(
                    "Waiting for {}, which has not changed, but has restarted. More: nomad-lite "
                    "explain {}",
                    task,
                    deployed_.job
                ));
            }
        }
        if (const auto failed = is_new || is_lost ? first_failure(alloc) : std::nullopt) {
            const Doc task = alloc["TaskStates"][failed->task];
            if (is_lost || task["Restarts"].integer() >= kRestartsMax) {
                print_log_tail(failed->allocation, failed->task);
                return fmt::format(
                    "task {} failed ({}){}", failed->task, last_lines(failed->text, 3), advice_
                );
            }
            if (print_once(fmt::format(
                    "{} failed ({}) and is restarting.", failed->task, last_lines(failed->text, 3)
                ))) {
                print_log_tail(failed->allocation, failed->task);
            }
            if (task["State"].text() != "running") {
                return "";
            }
        }
        const std::string id = alloc["ID"].text();
        const bool is_slow = has_lasted("runs " + id, is_wanted_and_runs(alloc), seconds(2));
        return is_slow || is_lost ? problem_of_checks(alloc, is_lost) : "";
    }

    /// Describes exits that a restart will not fix, and reports tasks that wait for a template.
    std::string problem_of_exits(Doc alloc, bool is_lost) {
        const std::string id = alloc["ID"].text();
        for (const auto& [task, state] : alloc["TaskStates"].map()) {
            if (ran_out_of_memory(state)) {
                print_log_tail(id, task);
                return fmt::format(
                    "task {} ran out of memory. Raise \"memory\" in its resources block in {}",
                    task,
                    file_.name
                );
            }
            // A compose project may have helpers that exit and are restarted on purpose.
            if (exited_early(state) && (is_lost || alloc["TaskStates"].map().size() == 1)) {
                print_log_tail(id, task);
                return fmt::format(
                    "task {} exited with code 0 instead of running until it is stopped. Its "
                    "command must start a server in the foreground",
                    task
                );
            }
            const Value::List& events = Doc(state)["Events"].list();
            if (has_lasted(
                    "template " + id + task,
                    !events.empty() && Doc(events.back())["Type"].text() == "Template",
                    kRolloutGracePeriod
                )) {
                print_once(fmt::format("{} is waiting ({}).", task, event_text(events.back())));
            }
        }
        return "";
    }

    std::string advice_for_status(std::int64_t code, Doc check) const {
        if (code < 400) {
            return fmt::format(
                "{}. If the application enforces HTTPS, make it trust the header X-Forwarded-Proto",
                last_lines(check["Output"].text(), 1)
            );
        }
        if (code == 400 || code == 403 || code == 421) {
            return fmt::format(
                "If the application accepts only certain host names (ALLOWED_HOSTS, config.hosts), "
                "allow the one in the check's Host header, or add that header. Otherwise, change "
                "\"path\" in {}",
                file_.location_of("path")
            );
        }
        return fmt::format("Change \"path\" in {}", file_.location_of("path"));
    }

    std::string problem_of_checks(Doc alloc, bool is_lost) {
        const std::string id = alloc["ID"].text();
        const Value checks = api_.get_for_display({"client", "allocation", id, "checks"});
        const auto& all = Doc(checks).map();
        const auto failing = std::ranges::find_if(all, [](const auto& entry) {
            return Doc(entry.second)["Status"].text() == "failure";
        });
        if (failing == all.end()) {
            return is_lost
                       ? fmt::format(
                             "the new version did not become healthy. More: nomad-lite explain {}",
                             deployed_.job
                         )
                       : "";
        }
        const Doc check(failing->second);
        const std::int64_t code = check["StatusCode"].integer();
        const std::string other_port = code == 0 ? wrong_port(alloc, check["Service"].text()) : "";
        if (has_lasted(
                "port " + id, !other_port.empty(), is_lost ? Duration{} : kRolloutGracePeriod
            )) {
            return other_port;
        }
        const std::string message =
            code == 0
                ? fmt::format(
                      "the health check of {} is failing: {}",
                      check["Service"].text(),
                      last_lines(check["Output"].text(), 1)
                  )
                : fmt::format(
                      "the health check of {} returned status {}", check["Service"].text(), code
                  );
        // A 5xx status or no response may only mean that the program is still starting.
        const bool is_wrong_path = code >= 300 && code < 500;
        const bool is_broken = has_lasted("broken " + id, code == 500, kSlowStartPeriod);
        if (is_lost || is_broken || has_lasted("path " + id, is_wrong_path, kRolloutGracePeriod)) {
            for (const auto& [task, state] : alloc["TaskStates"].map()) {
                print_log_tail(id, task);
            }
            // 400 and 403 are also what applications return for a host name that they reject.
            lacks_page_ = code == 401 || code == 404 || code == 405;
            return is_wrong_path
                       ? message + (code < 400 ? ": " : ". ") + advice_for_status(code, check)
                       : message + advice_;
        }
        if (has_lasted("error " + id, code >= 500, seconds(3)) &&
            print_once(fmt::format("The application responds with an error: {}.", message))) {
            for (const auto& [task, state] : alloc["TaskStates"].map()) {
                print_log_tail(id, task);
            }
        }
        if (has_lasted("fails " + id, code == 0, kRolloutGracePeriod) && other_port.empty()) {
            print_once(fmt::format(
                "Still waiting: {}. The application must listen on 0.0.0.0, on the port in $PORT.",
                message
            ));
        }
        // Servers such as Puma keep running while their workers crash.
        if (has_lasted("silent " + id, code == 0, kSlowStartPeriod) &&
            print_once("The application has not responded yet. Its latest output:")) {
            for (const auto& [task, state] : alloc["TaskStates"].map()) {
                print_log_tail(id, task);
            }
        }
        return "";
    }

    /// Describes a mismatch between the service's port and the container's listening ports; empty
    /// if there is none.
    std::string wrong_port(Doc alloc, const std::string& service) {
        for (const Value& item : Doc(job_)["TaskGroups"].list()) {
            const Doc group(item);
            for (const Value& task : group["Tasks"].list()) {
                for (const Doc owner : {group, Doc(task)}) {
                    for (const Value& one : owner["Services"].list()) {
                        const Value label = Doc(one)["PortLabel"].value();
                        if (group["Name"].text() == alloc["TaskGroup"].text() &&
                            Doc(one)["Name"].text() == service &&
                            std::ranges::count(Doc(task)["Config"]["ports"].list(), label) > 0) {
                            return compare_ports(
                                alloc,
                                Doc(task)["Name"].text(),
                                inner_port(group, Doc(label).text())
                            );
                        }
                    }
                }
            }
        }
        return "";
    }

    static std::int64_t inner_port(Doc group, const std::string& label) {
        for (const char* kind : {"DynamicPorts", "ReservedPorts"}) {
            for (const Value& port : group["Networks"].at(0)[kind].list()) {
                if (Doc(port)["Label"].text() == label) {
                    const std::int64_t to = Doc(port)["To"].integer();
                    return to > 0 ? to : Doc(port)["Value"].integer();
                }
            }
        }
        return 0;
    }

    std::string compare_ports(Doc alloc, const std::string& task, std::int64_t wanted) {
        const Value found = api_.get_for_display(
            {"client", "allocation", alloc["ID"].text(), "ports"}, {{"task", task}}
        );
        std::set<std::int64_t> open;
        bool is_inside_only = false;
        for (const Value& item : Doc(found).list()) {
            const std::int64_t port = Doc(item)["Port"].integer();
            if (!Doc(item)["Loopback"].flag()) {
                open.insert(port);
            }
            is_inside_only = is_inside_only || port == wanted;
        }
        if (wanted == 0 || open.contains(wanted) || (open.empty() && !is_inside_only)) {
            return "";
        }
        if (is_inside_only) {
            return fmt::format(
                "port {} is open in the container, but only on 127.0.0.1. Configure the program to "
                "listen on 0.0.0.0",
                wanted
            );
        }
        return fmt::format(
            "nothing listens on port {} in the container; port{} {} {} open. Change \"to\" in {}",
            wanted,
            open.size() == 1 ? "" : "s",
            fmt::join(open, ", "),
            open.size() == 1 ? "is" : "are",
            file_.location_of("to", std::to_string(wanted))
        );
    }

    void print_log_tail(const std::string& alloc, const std::string& task) {
        for (const char* type : {"stdout", "stderr"}) {
            const std::string text =
                log_tail_for_display(api_, {alloc, task, type}, kTaskLogBytesRead);
            if (const std::string lines = last_lines(text, kTaskLinesShown); !lines.empty()) {
                print_progress(context_, lines);
                add_startup_advice(alloc, text, lines);
            }
        }
    }

    /// `shown` is the printed end of the task's `output`.
    void add_startup_advice(
        const std::string& alloc, const std::string& output, const std::string& shown
    ) {
        const std::string advice = detect::startup_advice(output, deployed_.job);
        const bool names_service = shown.contains(".service.nomad");
        if (advice.empty() && !names_service) {
            return;
        }
        const Value details = api_.get_for_display({"allocation", alloc});
        const Doc job = Doc(details)["Job"];
        // Only such a job passes its variable to the application.
        if (!advice.empty() && release::variable_use_of_job(job.value()).reads_optional_variable) {
            advice_ = ". " + advice;
        }
        const auto has_bridge = [](Doc group) {
            return group["Networks"].at(0)["Mode"].text() == "bridge";
        };
        if (names_service && !job.is_null() &&
            std::ranges::none_of(job["TaskGroups"].list(), has_bridge)) {
            print_once(fmt::format(
                "Service names resolve only with mode = \"bridge\" in the network block of {}.",
                file_.location_of("network")
            ));
        }
    }

    /// Returns false if a similar line has already been printed.
    bool print_once(const std::string& line) {
        const bool is_new = printed_.insert(line.substr(0, line.find_first_of("(:"))).second;
        if (is_new) {
            print_progress(context_, line);
        }
        return is_new;
    }

    const Context& context_;
    Api& api_;
    const JobFile& file_;
    const DeployedVersion& deployed_;
    WallTime begun_;
    Value job_;
    Value evaluations_;
    /// Null until the version has a deployment.
    Value deployment_;
    Value::List allocs_;
    Map<WallTime> since_;
    std::set<std::string> printed_;
    /// Ends the message of a failure, if a task's output showed its cause.
    std::string advice_;
    bool lacks_page_{};
};

}  // namespace

Result<std::optional<RunningVersion>> running_version(
    Api& api, const std::string& job, std::optional<std::int64_t> except
) {
    NL_TRY(const Value allocs, api.get({"job", job, "allocations"}));
    std::optional<RunningVersion> out;
    for (const Value& item : Doc(allocs).list()) {
        const Doc alloc(item);
        const std::int64_t version = alloc["JobVersion"].integer();
        const Doc deployed = alloc["DeploymentStatus"];
        if (is_wanted_and_runs(alloc) && version != except &&
            (deployed.is_null() || deployed["Healthy"].flag())) {
            out = {out ? std::min(out->version, version) : version, out ? out->count + 1 : 1};
        }
    }
    return out;
}

Result<void> check_still_running(Api& api, Doc job) {
    const std::string id = job["ID"].text();
    NL_TRY(const Value allocs, api.get({"job", id, "allocations"}));
    NL_TRY(const Value services, api.find_if_allowed({"job", id, "services"}));
    const auto works = [&](Doc alloc) {
        return alloc["DesiredStatus"].text() == "run" &&
               (alloc["ClientStatus"].text() == "running" ||
                alloc["ClientStatus"].text() == "complete") &&
               std::ranges::none_of(Doc(services).list(), [&](Doc one) {
                   return one["AllocID"].text() == alloc["ID"].text() && one["Unhealthy"].flag();
               });
    };
    for (const Doc group : job["TaskGroups"].list()) {
        if (job["Type"].text() == "service" && group["Count"].integer() > 0 &&
            std::ranges::none_of(Doc(allocs).list(), [&](Doc alloc) {
                return alloc["TaskGroup"].text() == group["Name"].text() && works(alloc);
            })) {
            return failure(
                "group {} has no healthy instance. More: nomad-lite explain {}",
                group["Name"].text(),
                id
            );
        }
    }
    // An allocation counts as running between the crashes of its task.
    NL_TRY(const Value verdict, api.find_if_allowed({"job", id, "verdict"}));
    if (job["Type"].text() == "service" && Doc(verdict)["Word"].text() == "failing") {
        return failure(
            "job {0} is failing: {1}. More: nomad-lite explain {0}",
            id,
            Doc(verdict)["Reason"].text()
        );
    }
    return {};
}

Result<void> follow_version(
    const Context& context, Api& api, const JobFile& file, const DeployedVersion& deployed
) {
    return VersionFollower(context, api, file, deployed).follow();
}

Result<void> follow_last_steps(
    const Context& context, Api& api, const JobFile& file, const DeployedVersion& deployed
) {
    return VersionFollower(context, api, file, deployed).follow_last_steps();
}

}  // namespace nl::cli
