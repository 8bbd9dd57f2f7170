#include "cli/deploy/rollout.h"

#include "base/shell_quote.h"
#include "cli/follow/observe.h"
#include "cli/follow/task_log.h"
#include "cli/requests/wait.h"
#include "detect/startup_advice.h"
#include "outcome/deployment_judge.h"
#include "outcome/task_failures.h"
#include "release/job_outline.h"

#include <algorithm>
#include <set>

namespace nl::cli {
namespace {

constexpr Duration kRolloutPollInterval = milliseconds(150);
constexpr Duration kRolloutPolledQuicklyFor = seconds(10);
constexpr std::size_t kTaskLinesShown = 20;
constexpr int kTaskLogBytesRead = 32 << 10;

bool is_wanted_and_runs(Doc alloc) {
    return alloc["ClientStatus"].text() == "running" && alloc["DesiredStatus"].text() == "run";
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

class VersionFollower {
public:
    VersionFollower(
        const Context& context, Api& api, const JobFile& file, const DeployedVersion& deployed
    )
        : context_(context),
          api_(api),
          file_(file),
          deployed_(deployed),
          begun_(now()),
          judge_({deployed.job, deployed.version, file.name}) {}

    Result<RolloutOutcome> follow() {
        Wait wait(context_.env(), &api_, {.subject = "the deployment"});
        std::optional<RolloutOutcome> outcome;
        while (!outcome && wait.next_round()) {
            NL_TRY_VOID_OR(
                read_state(wait),
                "the new version was registered, but monitoring its deployment failed"
            );
            outcome = look();
        }
        return outcome.value_or(RolloutOutcome());
    }

    Result<void> follow_last_steps() {
        Wait wait(context_.env(), &api_, {.subject = "the deployment"});
        while (true) {
            wait.next_round();
            NL_TRY(const auto steps, open_steps());
            if (!steps) {
                return {};
            }
            NL_TRY_VOID(read_state(wait));
            if (Doc(job_)["Type"].text() != "service") {
                return {};
            }
            const Duration elapsed = now() - begun_;
            const auto result = report(judge_.judge_last_steps(observe(elapsed), *steps, elapsed));
            if (!result.is_waiting()) {
                return result.has_failed() ? failure("{}", result.reason) : Result<void>();
            }
        }
    }

private:
    using Cause = outcome::DeploymentOutcome::Cause;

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

    Result<void> read_state(Wait& wait) {
        wait.pace(wait.elapsed() < kRolloutPolledQuicklyFor ? kRolloutPollInterval : seconds(1));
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
        earlier_.clear();
        for (const Doc alloc : Doc(allocs).list()) {
            if (alloc["JobVersion"].integer() == deployed_.version) {
                allocs_.push_back(observe_allocation(alloc));
            } else if (alloc["JobVersion"].integer() < deployed_.version) {
                earlier_.push_back(observe_allocation(alloc));
            }
        }
        return {};
    }

    outcome::DeploymentView::Status observe_status() const {
        using Status = outcome::DeploymentView::Status;
        const std::string status = Doc(deployment_)["Status"].text();
        if (status == "paused" || awaits_promotion()) {
            return Status::AwaitsUser;
        }
        if (status == "failed" || status == "cancelled") {
            return Status::Failed;
        }
        if (status == "successful") {
            return Status::Successful;
        }
        return deployment_.is_null() ? Status::None : Status::Running;
    }

    outcome::DeploymentView observe(Duration elapsed) {
        const auto& evaluations = Doc(evaluations_).list();
        const auto any_is = [&](std::string_view wanted) {
            return std::ranges::any_of(evaluations, [&](Doc one) {
                return one["Status"].text() == wanted && read_time(one["WaitUntil"]).is_zero();
            });
        };
        const bool has_placed_nothing =
            deployment_.is_null() && !any_is("pending") && allocs_.empty();
        const auto unplaced = std::ranges::find_if(evaluations, [&](Doc one) {
            return !one["FailedTGAllocs"].map().empty() &&
                   (any_is("blocked") ||
                    (has_placed_nothing && one["ID"].text() == deployed_.evaluation));
        });
        Map<outcome::HealthRule> health;
        for (const Doc group : Doc(job_)["TaskGroups"].list()) {
            health[group["Name"].text()] = observe_health_rule(group);
        }
        return {
            .status = observe_status(),
            .description = Doc(deployment_)["StatusDescription"].text(),
            .is_superseded = Doc(job_)["Version"].integer() != deployed_.version,
            .is_batch = Doc(job_)["Type"].text() == "batch",
            .has_pending_evaluation = any_is("pending"),
            .unplaced =
                unplaced == evaluations.end() ? "" : why_unplaced(Doc(*unplaced)["FailedTGAllocs"]),
            .submitted_at = read_time(Doc(job_)["SubmitTime"]),
            .allocs = allocs_,
            .earlier = earlier_,
            .health = std::move(health),
            .checks = read_checks(elapsed)
        };
    }

    Map<std::optional<outcome::FailingCheck>> read_checks(Duration elapsed) {
        Map<std::optional<outcome::FailingCheck>> out;
        for (const outcome::Allocation& alloc : allocs_) {
            if (!judge_.needs_checks(alloc, elapsed)) {
                continue;
            }
            if (const auto checks = api_.probe({"client", "allocation", alloc.id, "checks"})) {
                out.emplace(alloc.id, failing_check(alloc, *checks));
            }
        }
        return out;
    }

    /// Prints the notes, and adds to the reason what the tasks' output has shown.
    outcome::DeploymentOutcome report(outcome::DeploymentOutcome result) {
        for (const outcome::Note& note : result.notes) {
            if (note.kind == outcome::Note::Kind::TaskLog) {
                print_log_tail(note.allocation, note.text);
            } else {
                print_progress(context_, note.text);
            }
        }
        result.reason += result.cause == Cause::Application ? advice_ : "";
        return result;
    }

    std::optional<RolloutOutcome> look() {
        const Duration elapsed = now() - begun_;
        const auto result = report(judge_.judge(observe(elapsed), elapsed));
        if (result.is_waiting()) {
            return std::nullopt;
        }
        switch (result.cause) {
            case Cause::Deployment:
                if (result.has_failed()) {
                    return RolloutOutcome{RolloutOutcome::Kind::Failed, result.reason};
                }
                tell_healthy(Doc(deployment_)["Status"].text());
                return RolloutOutcome();
            case Cause::Started:
                print_progress(
                    context_,
                    fmt::format(
                        "{}: {} started after {}.",
                        title(),
                        allocs_.size(),
                        format_elapsed_seconds(now() - begun_)
                    )
                );
                return RolloutOutcome();
            case Cause::Queued:
                print_progress(
                    context_,
                    fmt::format(
                        "{}: {} started, the others wait in the queue.", title(), allocs_.size()
                    )
                );
                return RolloutOutcome();
            case Cause::Unplaced:
                return RolloutOutcome{RolloutOutcome::Kind::Unplaced, no_place(result.reason)};
            case Cause::Instance:
            case Cause::Application:
            case Cause::MissingPage:
                break;
        }
        give_up();
        return RolloutOutcome{
            result.cause == Cause::MissingPage ? RolloutOutcome::Kind::MissingPage
                                               : RolloutOutcome::Kind::Failed,
            result.reason
        };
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

    void tell_healthy(const std::string& status) const {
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
    }

    /// Describes a group that has room for only a part of its count, or returns "".
    std::string excess_count(const std::string& why) const {
        const auto& evaluations = Doc(evaluations_).list();
        for (const Doc group : Doc(job_)["TaskGroups"].list()) {
            const std::string name = group["Name"].text();
            const auto is_instance = [&](const outcome::Allocation& alloc) {
                return alloc.group == name && alloc.is_live() && !alloc.is_canary;
            };
            const auto placed = std::ranges::count_if(allocs_, is_instance) +
                                std::ranges::count_if(earlier_, is_instance);
            const bool is_blocked = std::ranges::any_of(evaluations, [&](Doc one) {
                return one["Status"].text() == "blocked" && !one["FailedTGAllocs"][name].is_null();
            });
            if (is_blocked && placed > 0 && placed < group["Count"].integer() &&
                group["Type"].text_or(Doc(job_)["Type"].text()) == "service") {
                // An update also needs room for the canaries that have none so far.
                const auto canaries = std::ranges::count_if(allocs_, [&](const auto& alloc) {
                    return alloc.group == name && alloc.is_live() && alloc.is_canary;
                });
                const std::int64_t unplaced_canaries =
                    std::max<std::int64_t>(group["Update"]["Canary"].integer() - canaries, 0);
                return fmt::format(
                    "group {2} has a count of {1}, but no node can run more than the {0} that it "
                    "has "
                    "({3}). Add a node, or lower the count with `nomad-lite job scale {4} {5} {6}` "
                    "and deploy again",
                    placed,
                    group["Count"].integer(),
                    name,
                    why,
                    shell_word(deployed_.job),
                    shell_word(name),
                    std::max<std::int64_t>(placed - unplaced_canaries, 1)
                );
            }
        }
        return "";
    }

    std::string no_place(const std::string& why) const {
        if (const std::string excess = excess_count(why); !excess.empty()) {
            return excess;
        }
        const auto running = for_display(running_version(api_, deployed_.job, deployed_.version));
        const bool has_canaries =
            std::ranges::any_of(Doc(deployment_)["TaskGroups"].map(), [](const auto& group) {
                return Doc(group.second)["DesiredCanaries"].integer() > 0;
            });
        if (running && has_canaries) {
            return fmt::format(
                "no node can run a new instance in addition to the {} that already run{} ({}): add "
                "a node, or remove canary and auto_promote in {}",
                running->count,
                running->count == 1 ? "s" : "",
                why,
                file_.location_of("canary")
            );
        }
        return fmt::format(
            "no node can run {0} ({1}); it will start when one can. More: nomad-lite explain {0}",
            deployed_.job,
            why
        );
    }

    /// Fails the deployment, so that the servers revert immediately instead of at the deadline.
    void give_up() {
        if (Doc(deployment_)["Status"].text() == "running") {
            const auto failed = api_.put(
                {"deployment", "fail", Doc(deployment_)["ID"].text()},
                {},
                Value::Map{{"MayRecover", true}}
            );
            if (!failed && is_temporary(failed.error())) {
                context_.ui().warn(
                    "The deployment may continue until its deadline: " + failed.error().message
                );
            }
        }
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

    std::optional<outcome::FailingCheck> failing_check(
        const outcome::Allocation& alloc, Doc checks
    ) {
        const auto& all = checks.map();
        const auto failing = std::ranges::find_if(all, [](const auto& entry) {
            return Doc(entry.second)["Status"].text() == "failure";
        });
        if (failing == all.end()) {
            return std::nullopt;
        }
        const Doc check(failing->second);
        const std::int64_t code = check["StatusCode"].integer();
        return outcome::FailingCheck{
            .service = check["Service"].text(),
            .status_code = code,
            .output = last_lines(check["Output"].text(), 1),
            .port_mismatch = code == 0 ? wrong_port(alloc, check["Service"].text()) : "",
            .advice = advice_for_status(code, check)
        };
    }

    /// Describes a mismatch between the service's port and the container's listening ports; empty
    /// if there is none.
    std::string wrong_port(const outcome::Allocation& alloc, const std::string& service) {
        for (const Value& item : Doc(job_)["TaskGroups"].list()) {
            const Doc group(item);
            for (const Value& task : group["Tasks"].list()) {
                for (const Doc owner : {group, Doc(task)}) {
                    for (const Value& one : owner["Services"].list()) {
                        const Value label = Doc(one)["PortLabel"].value();
                        if (group["Name"].text() == alloc.group &&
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

    std::string compare_ports(
        const outcome::Allocation& alloc, const std::string& task, std::int64_t wanted
    ) {
        const Value found =
            api_.get_for_display({"client", "allocation", alloc.id, "ports"}, {{"task", task}});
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
            std::ranges::none_of(job["TaskGroups"].list(), has_bridge) &&
            !std::exchange(has_explained_names_, true)) {
            print_progress(
                context_,
                fmt::format(
                    "Service names resolve only with mode = \"bridge\" in the network block of {}.",
                    file_.location_of("network")
                )
            );
        }
    }

    const Context& context_;
    Api& api_;
    const JobFile& file_;
    const DeployedVersion& deployed_;
    WallTime begun_;
    outcome::DeploymentJudge judge_;
    Value job_;
    Value evaluations_;
    /// Null until the version has a deployment.
    Value deployment_;
    outcome::Allocations allocs_;
    outcome::Allocations earlier_;
    /// Ends the message of a failure, if a task's output showed its cause.
    std::string advice_;
    bool has_explained_names_{};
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
    if (job["Type"].text() != "service" || Doc(verdict)["Word"].text() != "failing") {
        return {};
    }
    // The status also counts the crashes before a repair, which the deployment's success outweighs.
    NL_TRY(const Value deployment, api.find_if_allowed({"job", id, "deployment"}));
    const auto has_run_since_success = [&](const outcome::Allocation& alloc) {
        const WallTime success{Doc(deployment)["ModifyTime"].integer()};
        const auto has_run = [&](const outcome::Task& task) {
            return task.started_at < success && !outcome::is_between_crashes(task);
        };
        return !alloc.is_wanted || alloc.has_successor ||
               (alloc.status != outcome::Allocation::Status::Failed &&
                std::ranges::all_of(alloc.tasks, has_run));
    };
    if (Doc(deployment)["Status"].text() == "successful" &&
        std::ranges::all_of(observe_allocations(allocs), has_run_since_success)) {
        return {};
    }
    return failure(
        "job {0} is failing: {1}. More: nomad-lite explain {0}", id, Doc(verdict)["Reason"].text()
    );
}

Result<RolloutOutcome> follow_version(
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
