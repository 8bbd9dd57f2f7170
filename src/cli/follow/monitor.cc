#include "cli/follow/monitor.h"

#include "cli/follow/failure.h"
#include "cli/follow/job_outage.h"
#include "cli/follow/poststart.h"
#include "cli/output/tables.h"
#include "cli/output/verdict_view.h"
#include "cli/requests/wait.h"
#include "release/rollback.h"

#include <algorithm>
#include <array>
#include <map>

namespace nl::cli {

namespace {

/// Until then the verdict may still be that of the version that is being replaced.
constexpr Duration kProblemsAfter = seconds(8);
constexpr int kPlacementFailed = 2;
// A chain of waiting evaluations is followed this far.
constexpr int kMaxChain = 16;
constexpr Duration kEvaluationInterval = seconds(1);
constexpr Duration kDeploymentPoll = milliseconds(250);
// On a terminal the picture moves also while nothing changes.
constexpr Duration kRedrawn = milliseconds(250);
// How long a deployment that goes back to an older version may take to begin.
constexpr Duration kRollbackStartsWithin = seconds(2);
constexpr std::array<std::string_view, 10> kSpinner{
    "⠋", "⠙", "⠹", "⠸", "⠼", "⠴", "⠦", "⠧", "⠇", "⠏"
};

bool is_terminal(const std::string& status) {
    return status == "complete" || status == "failed" || status == "canceled" ||
           status == "cancelled";
}

std::string indented(const std::string& text, std::string_view by) {
    std::string out;
    std::size_t start = 0;
    while (start <= text.size()) {
        const std::size_t end = std::min(text.find('\n', start), text.size());
        out += fmt::format("{}{}{}", start == 0 ? "" : "\n", by, text.substr(start, end - start));
        start = end + 1;
    }
    return out;
}

class EvaluationMonitor {
public:
    EvaluationMonitor(Context& context, Api& api) : context_(context), api_(api) {}

    Result<int> follow(const std::string& id, int link) {
        headline(fmt::format("Monitoring evaluation \"{}\"", shown(id)));
        Value evaluation;
        const WaitOptions options{.subject = "the evaluation", .interval = kEvaluationInterval};
        for (Wait wait(context_.env(), &api_, options); wait.next_round();) {
            auto answer = wait.watch({"evaluation", id});
            if (!answer && answer.error().code == ErrorCode::NotFound) {
                return failure("==> No evaluation with id \"{}\" found", id);
            }
            if (!answer) {
                return failure("==> Error reading evaluation: {}", answer.error().message);
            }
            evaluation = std::move(*answer);
            NL_TRY_OR(
                Value allocations,
                api_.get({"evaluation", id, "allocations"}),
                "==> {}: Error reading allocations",
                now()
            );
            show_evaluation(evaluation);
            show_allocations(evaluation, allocations);
            show_status(evaluation);
            if (is_terminal(status_)) {
                break;
            }
        }
        return finish(evaluation, link);
    }

private:
    std::string shown(const std::string& id) const { return short_id(id, context_.id_length()); }
    std::string now() const { return context_.time(context_.env().now()); }
    void headline(const std::string& text) const {
        context_.line("{}", context_.ui().bold(fmt::format("==> {}: {}", now(), text)));
    }
    void detail(const std::string& text) const { context_.line("    {}: {}", now(), text); }

    void show_evaluation(Doc evaluation) {
        if (!introduced_) {
            introduced_ = true;
            if (const std::string node = evaluation["NodeID"].text(); !node.empty()) {
                detail(fmt::format("Evaluation triggered by node \"{}\"", shown(node)));
            }
            detail(fmt::format("Evaluation triggered by job \"{}\"", evaluation["JobID"].text()));
        }
        const std::string deployment = evaluation["DeploymentID"].text();
        if (!deployment.empty() && deployment_.empty()) {
            detail(fmt::format("Evaluation within deployment: \"{}\"", shown(deployment)));
        }
        deployment_ = deployment;
        stops_job_ = evaluation["TriggeredBy"].text() == "job-deregister";
    }

    void show_allocations(Doc evaluation, Doc allocations) {
        for (const Value& item : allocations.list()) {
            const Doc alloc(item);
            const std::string id = alloc["ID"].text();
            const std::string status = alloc["ClientStatus"].text();
            const auto [known, is_new] = allocations_.emplace(id, status);
            if (is_new) {
                const bool modified =
                    alloc["CreateIndex"].integer() < evaluation["CreateIndex"].integer();
                if (modified || alloc["DesiredStatus"].text() == "run") {
                    detail(fmt::format(
                        "Allocation \"{}\" {}: node \"{}\", group \"{}\"",
                        shown(id),
                        modified ? "modified" : "created",
                        shown(alloc["NodeID"].text()),
                        alloc["TaskGroup"].text()
                    ));
                }
                continue;
            }
            if (known->second != status) {
                const std::string why = alloc["ClientDescription"].text();
                detail(fmt::format(
                    "Allocation \"{}\" status changed: \"{}\" -> \"{}\"{}",
                    shown(id),
                    known->second,
                    status,
                    why.empty() ? "" : fmt::format(" ({})", why)
                ));
                known->second = status;
            }
        }
    }

    void show_status(Doc evaluation) {
        const std::string status = evaluation["Status"].text();
        // The first look has nothing to compare with but the state every evaluation starts in.
        const std::string before = status_.empty() ? "pending" : status_;
        status_ = status;
        if (before != status && status != "pending") {
            detail(fmt::format("Evaluation status changed: \"{}\" -> \"{}\"", before, status));
        }
    }

    void show_failed_groups(Doc evaluation) {
        for (const auto& [name, value] : evaluation["FailedTGAllocs"].map()) {
            const Doc metric(value);
            detail(fmt::format(
                "Task Group \"{}\" (failed to place {}):",
                name,
                plural(metric["CoalescedFailures"].integer() + 1, "allocation")
            ));
            context_.line("{}", indented(metric_lines(context_, metric, "  ", false), "    "));
        }
        if (const std::string blocked = evaluation["BlockedEval"].text(); !blocked.empty()) {
            detail(fmt::format(
                "Evaluation \"{}\" waiting for additional capacity to place remainder",
                shown(blocked)
            ));
        }
        point_to_explanation(context_, evaluation["JobID"].text());
    }

    /// Compares the evaluation's version of the job with the one registered at the index `later`.
    Result<bool> was_only_scaled(Doc evaluation, std::int64_t later) {
        const Query query{{"namespace", evaluation["Namespace"].text()}};
        NL_TRY_OR(
            const Value history,
            api_.find({"job", evaluation["JobID"].text(), "versions"}, query),
            "Error fetching job versions"
        );
        const auto without_counts = [&](std::int64_t index) {
            for (const Doc version : Doc(history)["Versions"].list()) {
                if (version["JobModifyIndex"].integer() == index) {
                    return release::release_content(version.map());
                }
            }
            return Value::Map();
        };
        const Value::Map own = without_counts(evaluation["JobModifyIndex"].integer());
        return !own.empty() && own == without_counts(later);
    }

    /// An evaluation names the job's latest deployment even if its own version has none. Errors: a
    /// later version has replaced the registered one.
    Result<bool> is_own_deployment(Doc evaluation) {
        const std::int64_t registered = evaluation["JobModifyIndex"].integer();
        if (deployment_.empty() || registered == 0 ||
            evaluation["TriggeredBy"].text() != "job-register") {
            return !deployment_.empty();
        }
        const Wait failover(context_.env(), &api_, {.subject = "the deployment"});
        NL_TRY_OR(
            const Value deployment,
            api_.find({"deployment", deployment_}),
            "Error fetching deployment"
        );
        const std::int64_t deployed = Doc(deployment)["JobSpecModifyIndex"].integer();
        if (deployed > registered) {
            NL_TRY(const bool is_scaled, was_only_scaled(evaluation, deployed));
            if (is_scaled) {
                return true;
            }
            return failure(
                "Version {} has replaced this one before it was deployed",
                Doc(deployment)["JobVersion"].integer()
            );
        }
        if (deployed == registered || deployment.is_null()) {
            return !deployment.is_null();
        }
        // Some changes of a job keep its version.
        const Query query{{"namespace", evaluation["Namespace"].text()}};
        NL_TRY_OR(
            const Value job,
            api_.find({"job", evaluation["JobID"].text()}, query),
            "Error fetching job"
        );
        return Doc(job)["Version"].integer() == Doc(deployment)["JobVersion"].integer() &&
               Doc(job)["CreateIndex"].integer() == Doc(deployment)["JobCreateIndex"].integer();
    }

    /// The success of an earlier deployment says nothing about a job that is down now.
    bool warn_of_outage_since_deployment(Doc evaluation) {
        // The replacement of a stopped allocation has had no time to start.
        if (stops_job_ || evaluation["TriggeredBy"].text() == "alloc-stop") {
            return false;
        }
        const Value deployment = api_.get_for_display({"deployment", deployment_});
        return Doc(deployment)["Status"].text() == "successful" &&
               Doc(deployment)["CreateIndex"].integer() < evaluation["CreateIndex"].integer() &&
               warn_if_job_is_down(
                   context_, api_, evaluation["JobID"].text(), evaluation["Namespace"].text()
               );
    }

    Result<int> finish(Doc evaluation, int link) {
        const std::string id = evaluation["ID"].text();
        const bool placed = evaluation["FailedTGAllocs"].map().empty();
        headline(fmt::format(
            "Evaluation \"{}\" finished with status \"{}\"{}",
            shown(id),
            status_,
            placed ? "" : " but failed to place all allocations:"
        ));
        if (!placed) {
            show_failed_groups(evaluation);
        } else if (const std::string why = evaluation["StatusDescription"].text();
                   status_ != "complete" && !why.empty()) {
            context_.error("    {}: {}", now(), why);
        }
        if (const std::string next = evaluation["NextEval"].text();
            !next.empty() && link < kMaxChain) {
            if (const Duration wait{evaluation["Wait"].integer()}; wait > Duration{}) {
                headline(fmt::format(
                    "Monitoring next evaluation \"{}\" in {}", shown(next), to_string(wait)
                ));
                context_.env().sleep(wait);
            }
            return EvaluationMonitor(context_, api_).follow(next, link + 1);
        }
        NL_TRY(const bool has_deployment, is_own_deployment(evaluation));
        if (has_deployment && warn_of_outage_since_deployment(evaluation)) {
            // That deployment still decides the exit code, which scripts depend on.
            return 0;
        }
        if (has_deployment) {
            headline(fmt::format("Monitoring deployment \"{}\"", shown(deployment_)));
            const auto result = monitor_deployment(context_, api_, deployment_, "    ");
            // Stopping a job cancels its deployment, so a cancelled one is not an error here.
            return result && stops_job_ && status_ == "complete" ? Result<int>(0) : result;
        }
        if (status_ == "failed") {
            return 1;
        }
        return placed ? 0 : kPlacementFailed;
    }

    Context& context_;
    Api& api_;
    bool introduced_{false};
    std::string status_;
    std::string deployment_;
    bool stops_job_{false};
    std::map<std::string, std::string> allocations_;
};

class DeploymentMonitor {
public:
    DeploymentMonitor(Context& context, Api& api, std::string_view prefix, Duration wait)
        : context_(context),
          api_(api),
          prefix_(prefix),
          redraw_(context.env().out_is_terminal),
          wait_(redraw_ ? std::min(wait, kRedrawn) : wait) {}

    Result<int> follow(const std::string& id) {
        Wait wait(context_.env(), &api_, {.subject = "the deployment", .interval = wait_});
        while (true) {
            wait.next_round();
            NL_TRY_OR(
                const Value answer,
                wait.watch({"deployment", id}),
                "{}: Error fetching deployment",
                context_.time(context_.env().now())
            );
            const Doc deployment(answer);
            const std::string status = deployment["Status"].text();
            const bool ended = status == "successful" || status == "failed" ||
                               status == "cancelled" || status == "blocked";
            show(deployment, status, ended);
            if (ended) {
                return finish(deployment, status);
            }
            tell_first_failure(deployment);
            if (wait.elapsed() >= kProblemsAfter) {
                tell_first_problem(deployment);
            }
            wait.pace(kDeploymentPoll);
        }
    }

private:
    std::string body(Doc deployment) const {
        std::string out = deployment_pairs(context_, deployment);
        if (!deployment["TaskGroups"].map().empty()) {
            out += fmt::format(
                "\n\n{}\n{}",
                context_.ui().bold("Deployed"),
                deployment_groups(context_, deployment)
            );
        }
        if (context_.id_length() == IdLength::Full) {
            const auto allocations =
                api_.get({"deployment", "allocations", deployment["ID"].text()});
            out += fmt::format(
                "\n\n{}\n{}",
                context_.ui().bold("Allocations"),
                allocations ? allocation_table(context_, Doc(*allocations).list())
                            : "Error fetching allocations: " + allocations.error().message
            );
        }
        return out;
    }

    void show(Doc deployment, const std::string& status, bool ended) {
        const std::string text = body(deployment);
        const std::string now = context_.time(context_.env().now());
        if (!redraw_) {
            if (text != last_) {
                last_ = text;
                context_.line("{}\n{}\n{}", prefix_, now, text);
            }
            return;
        }
        const std::string id = short_id(deployment["ID"].text(), context_.id_length());
        std::string mark(kSpinner[frame_++ % kSpinner.size()]);
        if (ended) {
            mark = status == "successful" ? context_.ui().green("✓") : context_.ui().red("!");
        }
        const std::string block = fmt::format(
            "  {} Deployment \"{}\" {}\n    \n    {}\n{}",
            mark,
            id,
            ended ? status : "in progress...",
            now,
            indented(text, "    ")
        );
        if (lines_ > 0) {
            context_.ui().raw(fmt::format("\x1b[{}A\x1b[J", lines_));
        }
        context_.ui().line(block);
        lines_ = static_cast<std::size_t>(std::ranges::count(block, '\n')) + 1;
    }

    /// Once, as soon as an allocation is unhealthy: the deployment may go on for minutes.
    void tell_first_failure(Doc deployment) {
        const bool unhealthy =
            std::ranges::any_of(deployment["TaskGroups"].map(), [](const auto& group) {
                return Doc(group.second)["UnhealthyAllocs"].integer() > 0;
            });
        if (told_failure_ || (!unhealthy && deployment["Status"].text() == "running")) {
            return;
        }
        const Value allocations =
            api_.get_for_display({"deployment", "allocations", deployment["ID"].text()});
        if (const auto failure = first_failure(Doc(allocations).list())) {
            print_task_failure(context_, *failure);
            told_failure_ = true;
            // What stands on the terminal above is not drawn over.
            lines_ = 0;
        }
    }

    /// Once: a task that waits or restarts is not unhealthy until its deadline, minutes later.
    void tell_first_problem(Doc deployment) {
        if (told_failure_ || told_problem_ ||
            !print_job_problem(context_, api_, deployment["JobID"].text())) {
            return;
        }
        context_.error("The deployment is still in progress. Ctrl-C stops only this command.");
        told_problem_ = true;
        lines_ = 0;
    }

    Result<int> finish(Doc deployment, const std::string& status) {
        if (status == "successful") {
            const Value allocs =
                api_.get_for_display({"deployment", "allocations", deployment["ID"].text()});
            warn_of_failing_poststart_tasks(context_, api_, deployment["JobID"].text(), allocs);
            return 0;
        }
        if (status == "blocked") {
            // What this region has to do is done.
            context_.line(
                "\nDone in this region. To check the other regions: {} job status {}",
                context_.program(),
                deployment["JobID"].text()
            );
            return 0;
        }
        tell_first_failure(deployment);
        // A failed deployment may have set a new one in motion: the job's last stable version.
        const bool reverts =
            status == "failed" &&
            std::ranges::any_of(deployment["TaskGroups"].map(), [](const auto& group) {
                return Doc(group.second)["AutoRevert"].flag();
            });
        if (reverts) {
            if (const std::string next = rollback_of(deployment); !next.empty()) {
                context_.line("");
                context_.exit_code(DeploymentMonitor(context_, api_, prefix_, wait_).follow(next));
            }
        }
        return 1;
    }

    /// The deployment that goes back to the last stable version; "" if none begins soon.
    std::string rollback_of(Doc deployment) {
        for (Wait wait(context_.env(), nullptr, {.timeout = kRollbackStartsWithin}); wait.next_round();) {
            const Value latest = api_.get_for_display({"job", deployment["JobID"].text(), "deployment"});
            if (Doc(latest)["ID"].text() != deployment["ID"].text() &&
                Doc(latest)["CreateIndex"].integer() > deployment["CreateIndex"].integer()) {
                return Doc(latest)["ID"].text();
            }
        }
        return "";
    }

    Context& context_;
    Api& api_;
    std::string_view prefix_;
    bool redraw_;
    Duration wait_;
    std::string last_;
    std::size_t frame_{0};
    std::size_t lines_{0};
    bool told_failure_{false};
    bool told_problem_{false};
};

}  // namespace

Result<int> monitor_evaluation(Context& context, Api& api, const std::string& evaluation_id) {
    return EvaluationMonitor(context, api).follow(evaluation_id, 0);
}

Result<int> monitor_deployment(
    Context& context,
    Api& api,
    const std::string& deployment_id,
    std::string_view prefix,
    Duration wait
) {
    return DeploymentMonitor(context, api, prefix, wait).follow(deployment_id);
}

void point_to_explanation(const Context& context, std::string_view job) {
    context.error(
        "To see why placement failed and how to fix it: {} job status -explain {}",
        context.program(),
        job
    );
}

}  // namespace nl::cli
