#include "cli/job/restart_follow.h"

#include "cli/output/tables.h"
#include "cli/requests/decode.h"
#include "cli/requests/lookup.h"
#include "cli/requests/wait.h"

#include <algorithm>
#include <csignal>
#include <utility>

namespace nl::cli {
namespace {

using model::RestartMethod;
using model::RestartStage;

constexpr Duration kRestartPoll = milliseconds(250);
/// Columns that "2026-01-02T15:04:05Z: " and what stands before it take.
constexpr std::size_t kRestartTimeColumns = 31;
constexpr int kRestartQuestionsMax = 100;

std::string ordinal(std::int64_t n) {
    const std::int64_t last = n % 10;
    const bool teen = n % 100 >= 11 && n % 100 <= 13;
    return fmt::format(
        "{}{}",
        n,
        teen        ? "th"
        : last == 1 ? "st"
        : last == 2 ? "nd"
        : last == 3 ? "rd"
                    : "th"
    );
}

}  // namespace

Result<void> await_other_restart(const Context& context, Api& api, const std::string& job) {
    std::string status = "pending";
    for (Wait wait(context.env(), &api, {.subject = "the other restart", .interval = seconds(1)});
         status == "pending" && wait.next_round();) {
        NL_TRY_OR(
            const Value other, wait.watch({"job", job, "restart"}), "Error following the restart"
        );
        status = Doc(other)["Status"].text();
        if (status != "pending" && status != "complete") {
            return failure(
                "The restart did not finish: {}", Doc(other)["StatusDescription"].text()
            );
        }
    }
    return {};
}

std::string RestartFollower::time() const {
    return context_.time(context_.env().now());
}

std::string RestartFollower::shown(const Uuid& id) const {
    return short_id(id.str(), context_.id_length());
}

void RestartFollower::head(const std::string& text) const {
    context_.ui().line(context_.ui().bold(fmt::format("==> {}: {}", time(), text)));
}

void RestartFollower::say(const std::string& text) const {
    context_.line("    {}: {}", time(), text);
}

void RestartFollower::announce(const model::RestartOptions& options, const model::RestartStep& step)
    const {
    const std::string subject =
        fmt::format("allocation \"{}\" for group \"{}\"", shown(step.alloc_id), step.group);
    if (options.method == RestartMethod::Reschedule) {
        say("Rescheduling " + subject);
    } else if (options.tasks.empty()) {
        say(fmt::format("Restarting {} tasks in {}", options.all_tasks ? "all" : "running", subject)
        );
    }
    for (const std::string& task : options.tasks) {
        if (std::ranges::any_of(allocs_.list(), [&](Doc alloc) {
                return alloc["ID"].text() == step.alloc_id.str() &&
                       alloc["TaskStates"].map().contains(task);
            })) {
            say(fmt::format("Restarting task \"{}\" in {}", task, subject));
        }
    }
}

void RestartFollower::show(const model::JobRestart& restart) {
    const auto& [options, steps] = std::tie(restart.record.options, restart.record.steps);
    const auto note_wait = [&](std::int64_t batch) {
        if (options.batch_wait > Duration{} && std::exchange(waited_after_batch_, batch) < batch) {
            head(fmt::format(
                "Waiting {} before restarting the next batch", to_string(options.batch_wait)
            ));
        }
    };
    for (std::size_t i = 0; options.method != RestartMethod::Rolling && i < steps.size(); ++i) {
        const model::RestartStep& step = steps[i];
        if (i == steps_.size()) {
            const bool is_first = i == 0 || steps[i - 1].batch != step.batch;
            const auto size = std::ranges::count(steps, step.batch, &model::RestartStep::batch);
            note_wait(step.batch - 1);
            if (is_first && options.batch_size > 1 && (size > 1 || !options.is_percentage)) {
                head(fmt::format("Restarting {} batch of {} allocations", ordinal(step.batch), size)
                );
            }
            announce(options, step);
            steps_.emplace_back();
        }
        const model::RestartStep before = std::exchange(steps_[i], step);
        if (!step.successor.is_nil() && step.successor != before.successor) {
            say(fmt::format(
                "Allocation \"{0}\" replaced by \"{1}\", waiting for \"{1}\" to start running",
                shown(step.alloc_id),
                shown(step.successor)
            ));
        }
        if (!step.successor.is_nil() && before.stage == RestartStage::Stopping &&
            (step.stage == RestartStage::Started || step.stage == RestartStage::Done)) {
            say(fmt::format("Allocation \"{}\" is \"running\"", shown(step.successor)));
        }
    }
    if (restart.status != "pending" || restart.record.paused) {
        return;
    }
    if (restart.left > 0 && !steps.empty() && steps.back().stage == RestartStage::Done) {
        note_wait(steps.back().batch);
    }
    // Only formats text: the usual description says nothing new.
    const std::string& text = restart.status_description;
    if (std::exchange(description_, text) != text && !text.ends_with("are being restarted") &&
        !text.ends_with("are being replaced")) {
        context_.error("    {}: {}", time(), text);
    }
}

std::string RestartFollower::list_problems(const model::JobRestart& restart, std::size_t indent)
    const {
    std::vector<std::string> problems;
    for (const model::RestartStep& step : restart.record.steps) {
        if (!step.problem.empty()) {
            problems.push_back(fmt::format(
                "Error restarting allocation \"{}\": {}", shown(step.alloc_id), step.problem
            ));
        }
    }
    problems.insert(problems.end(), restart.record.problems.begin(), restart.record.problems.end());
    const bool is_stopped = restart.status == "canceled" && !is_declined_;
    if (is_stopped || (problems.empty() && restart.status == "failed")) {
        problems.push_back(restart.status_description);
    }
    std::string out;
    for (const std::string& problem : problems) {
        out += "\n" + std::string(indent, ' ') + "* " + problem;
    }
    return out.empty()
               ? ""
               : plural(std::ssize(problems), "error") + " occurred while restarting job:" + out;
}

Result<Value> RestartFollower::answer(const model::JobRestart& restart, const Query& query) {
    const bool has_failed = std::ranges::any_of(restart.record.steps, [](const auto& step) {
        return step.stage == RestartStage::Failed && step.was_serving;
    });
    const bool takes_wait = restart.record.options.pause_after_batch;
    if (has_failed) {
        context_.ui().warn(
            fmt::format("==> {}: {}", time(), list_problems(restart, kRestartTimeColumns))
        );
    }
    const ApiPath resume{"job", job_, "restart", "resume"};
    for (int i = 0; i < kRestartQuestionsMax; ++i) {
        context_.ui().raw(fmt::format(
            "==> {}: {}{}] ",
            time(),
            has_failed ? "Ignore the errors above and proceed with the next batch? [y/N"
                       : "Proceed with the next batch? [Y/n",
            takes_wait ? "/<wait duration>" : ""
        ));
        const std::string line = context_.env().read_line().value_or("n");
        if (line == "n" || line == "N" || line == "no" || (line.empty() && has_failed)) {
            break;
        }
        if (line.empty() || line == "y" || line == "Y" || line == "yes") {
            return api_.put(resume, query);
        }
        if (const auto wait = parse_duration(line); wait && takes_wait) {
            head(fmt::format("Proceeding restarts with new wait time of {}", to_string(*wait)));
            return api_.put(resume, query, Value::Map{{"BatchWait", wait->ns}});
        }
        context_.line("Invalid answer \"{}\"", line);
    }
    is_declined_ = true;
    return api_.remove({"job", job_, "restart"}, query);
}

Result<int> RestartFollower::report(const model::JobRestart& restart) const {
    const std::string problems = list_problems(restart, 0);
    const bool is_rolling = restart.record.options.method == RestartMethod::Rolling;
    // The leader's own problems come with their advice.
    if (is_rolling && restart.status == "failed" && restart.record.problems.empty()) {
        return failure(
            "The restart did not finish. {1}\nUndo what has changed since the job started, such as "
            "a secret or an image's tag. Then start what is down with: {0} job eval "
            "-force-reschedule {2}",
            context_.program(),
            problems,
            job_
        );
    }
    if (!is_rolling) {
        head(
            is_declined_       ? "Job restart canceled"
            : problems.empty() ? "Job restart finished"
                               : "Job restart finished with errors"
        );
    }
    if (!problems.empty()) {
        context_.ui().error("\n" + problems);
        return 1;
    }
    if (!is_declined_) {
        context_.line("{}Job restarted successfully!", is_rolling ? "" : "\n");
    }
    return 0;
}

Result<int> RestartFollower::follow(model::JobRestart restart) {
    if (restart.total == 0 && restart.status == "failed") {
        return failure("No allocations to restart. {}", restart.status_description);
    }
    if (restart.total == 0) {
        context_.line("No allocations to restart");
        return 0;
    }
    const Query query{{"eval_id", restart.eval_id.str()}};
    interrupt_.on_signal([this, query, ns = api_.settings().namespace_](int signal) {
        const auto cancel = [&]() -> Result<Value> {
            NL_TRY(const auto api, context_.open_api());
            api->use_namespace(ns);
            return api->remove({"job", job_, "restart"}, query);
        };
        const auto canceled = cancel();
        context_.env().err(
            canceled ? "\nCanceled the restart. What it has stopped starts again.\n"
                     : fmt::format("\nCannot cancel the restart: {}\n", canceled.error().message)
        );
        std::raise(signal);
    });
    if (restart.record.options.method == RestartMethod::Rolling) {
        context_.line("Replacing {}.", plural(restart.total, "allocation"));
    } else {
        head(fmt::format("Restarting {}", plural(restart.total, "allocation")));
    }
    Wait wait(context_.env(), &api_, {.subject = "the restart", .interval = kRestartPoll});
    while (restart.status == "pending" && wait.next_round()) {
        const auto next = decode_response<model::JobRestart>(
            restart.record.paused ? answer(restart, query)
                                  : wait.watch({"job", job_, "restart"}, query)
        );
        if (!next && restart.record.paused && !is_temporary(next.error())) {
            // It has ended or gone on while the user was thinking.
            restart.record.paused = false;
            continue;
        }
        if (!next && next.error().code == ErrorCode::NotFound) {
            return failure(
                "The restart ended with a change of leader, which it survives only once the "
                "cluster's upgrade is final. Run the command again."
            );
        }
        NL_TRY_OR(restart, next, "Error following the restart");
        show(restart);
    }
    return report(restart);
}

}  // namespace nl::cli
