#include "outcome/deployment_judge.h"

#include "base/strings.h"
#include "outcome/task_failures.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

namespace nl::outcome {
namespace {

/// How long a version may stay unplaced, listen on the wrong port or reject its health check.
constexpr Duration kRolloutGracePeriod = seconds(10);
constexpr std::int64_t kRestartsMax = 3;
/// Separate failures of a check add up only after this many recoveries, when it is flapping.
constexpr int kCheckRecoveriesMax = 2;
constexpr Duration kChecksMatterAfter = seconds(2);
/// The output of a program that has not responded for this long is shown, and one that has returned
/// status 500 throughout has failed.
constexpr Duration kSlowStartPeriod = seconds(60);
/// How long a step may take to start, or to use up its restarts, once the services are healthy.
constexpr Duration kLastStepsAwaitedFor = minutes(5);
constexpr Duration kOutageNamedAfter = seconds(5);
constexpr Duration kWaitExplainedAfter = seconds(25);
constexpr Duration kRecoversWithin = minutes(1);
constexpr Duration kStaysUpFor = seconds(7);

/// Returns true for the latest attempt of a step that has not succeeded, and whose health no
/// deployment judges.
bool is_unfinished_step(const Allocation& alloc) {
    return !alloc.has_deployment_status && !alloc.has_successor && alloc.is_wanted &&
           alloc.status != Allocation::Status::Complete;
}

bool is_unhealthy_or_failed(const Allocation& alloc) {
    return alloc.is_healthy == false || alloc.status == Allocation::Status::Failed;
}

/// Returns the prefix of the timers that measure for how long the allocation's checks have failed.
std::string check_timers_of(const Allocation& alloc) {
    return "check " + alloc.id + " ";
}

bool has_pending_task(const Allocation& alloc) {
    return alloc.status == Allocation::Status::Pending ||
           std::ranges::count(alloc.tasks, Task::State::Pending, &Task::state) > 0;
}

std::string end_of_message(const std::string& text) {
    constexpr std::ptrdiff_t kLinesShown = 3;
    const auto lines = strings::split(strings::trim_right(text), "\n");
    return fmt::format(
        "{}", fmt::join(lines.end() - std::min(kLinesShown, std::ssize(lines)), lines.end(), "\n")
    );
}

/// Returns the group's newest healthy allocation of an earlier version, or null.
const Allocation* last_healthy(const DeploymentView& view, const std::string& group) {
    const Allocation* out = nullptr;
    for (const Allocation& one : view.earlier) {
        if (one.group == group && one.is_healthy == true && !one.is_canary &&
            (out == nullptr || one.create_index > out->create_index)) {
            out = &one;
        }
    }
    return out;
}

/// Returns a service that has exited with an error and waits for its restart, or "".
std::string find_crashed_service(const Allocations& allocs) {
    for (const Allocation& alloc : allocs) {
        const auto task = std::ranges::find_if(alloc.tasks, is_between_crashes);
        if (alloc.is_wanted && alloc.is_healthy == true && task != alloc.tasks.end()) {
            return task->name;
        }
    }
    return "";
}

}  // namespace

bool DeploymentJudge::needs_checks(const Allocation& alloc, Duration elapsed) const {
    const auto began = since_.find("runs " + alloc.id);
    const bool is_slow =
        alloc.runs() && began != since_.end() && elapsed - began->second >= kChecksMatterAfter;
    return alloc.is_healthy != true && (is_slow || is_unhealthy_or_failed(alloc));
}

DeploymentOutcome DeploymentJudge::judge(const DeploymentView& view, Duration elapsed) {
    elapsed_ = elapsed;
    DeploymentOutcome out = decide(view);
    out.notes = std::exchange(notes_, {});
    return out;
}

DeploymentOutcome DeploymentJudge::judge_last_steps(
    const DeploymentView& view, const std::string& open, Duration elapsed
) {
    elapsed_ = elapsed;
    DeploymentOutcome out = decide_last_steps(view, open);
    out.notes = std::exchange(notes_, {});
    return out;
}

DeploymentOutcome DeploymentJudge::decide(const DeploymentView& view) {
    using Status = DeploymentView::Status;
    if (view.status == Status::Successful || view.status == Status::AwaitsUser) {
        return {succeeded()};
    }
    for (const Allocation& alloc : view.allocs) {
        if (Problem problem = problem_of(view, alloc)) {
            NL_ASSERT(problem->has_failed());
            return *problem;
        }
    }
    if (view.status == Status::Failed) {
        return {failed(fmt::format(
            "the deployment of version {} failed: {}", version_.version, view.description
        ))};
    }
    if (view.is_superseded) {
        return {failed(
            fmt::format("version {} was superseded by another update of the job", version_.version)
        )};
    }
    note_outages(view);
    const bool is_idle = view.status == Status::None && !view.has_pending_evaluation;
    const bool is_unplaced = !view.unplaced.empty();
    // The rest of a batch job waits in the queue for the items that have started.
    if (is_idle && is_unplaced && view.is_batch && !view.allocs.empty()) {
        return {succeeded(), Cause::Queued};
    }
    if (has_lasted("unplaced", is_unplaced, kRolloutGracePeriod)) {
        return {failed(view.unplaced), Cause::Unplaced};
    }
    // Without an update block there is no deployment, so health is not tracked.
    if (is_idle && !is_unplaced &&
        std::ranges::count(view.allocs, Allocation::Status::Pending, &Allocation::status) == 0) {
        return {succeeded(), Cause::Started};
    }
    note_long_wait(view);
    return {waiting()};
}

void DeploymentJudge::note_long_wait(const DeploymentView& view) {
    if (elapsed_ - last_note_at_ < kWaitExplainedAfter) {
        return;
    }
    const auto awaited = std::ranges::find_if(view.allocs, [](const Allocation& alloc) {
        return alloc.is_live() && alloc.is_healthy != true;
    });
    if (awaited != view.allocs.end()) {
        note_once(
            fmt::format("Still waiting for {}: {}.", awaited->group, awaited_by(view, *awaited))
        );
    } else {
        note_once("Still waiting for the next instance. More: nomad-lite explain " + version_.job);
    }
}

std::string DeploymentJudge::awaited_by(const DeploymentView& view, const Allocation& alloc) const {
    const auto rule = view.health.find(alloc.group);
    const std::string time =
        to_string((rule == view.health.end() ? HealthRule{} : rule->second).min_healthy_time);
    if (const auto failure = check_failures_.find(alloc.id); failure != check_failures_.end()) {
        return fmt::format("its checks must pass for {} in a row, but {}", time, failure->second);
    }
    for (const Task& task : alloc.tasks) {
        if (task.state == Task::State::Pending && !task.events.empty()) {
            return fmt::format(
                "task {} does not run yet ({})", task.name, end_of_message(task.events.back().text)
            );
        }
    }
    if (!alloc.runs()) {
        return "its node has not started it yet";
    }
    return rule == view.health.end() ? "it has not finished yet"
                                     : fmt::format("it must stay healthy for {}", time);
}

DeploymentOutcome DeploymentJudge::decide_last_steps(
    const DeploymentView& view, const std::string& open
) {
    if (view.status != DeploymentView::Status::None &&
        view.status != DeploymentView::Status::Successful) {
        return {succeeded()};
    }
    bool is_starting = false;
    for (const Allocation& alloc : view.allocs) {
        if (!is_unfinished_step(alloc)) {
            continue;
        }
        if (Problem problem = problem_of(view, alloc)) {
            return {failed("the services are healthy, but " + problem->reason), problem->cause};
        }
        is_starting = is_starting || has_pending_task(alloc);
    }
    if (open.empty()) {
        return {succeeded()};
    }
    if (elapsed_ > kLastStepsAwaitedFor) {
        return {failed(fmt::format(
            "the services are healthy, but {} has not started. More: nomad-lite explain {}",
            open,
            version_.job
        ))};
    }
    // A long step, such as an import, is not awaited to its end.
    if (has_lasted("steps " + open, !is_starting, kRolloutGracePeriod)) {
        note_once(
            fmt::format("Not finished yet: {}. More: nomad-lite job status {}", open, version_.job)
        );
        return {succeeded()};
    }
    return {waiting()};
}

DeploymentJudge::Problem DeploymentJudge::problem_of(
    const DeploymentView& view, const Allocation& alloc
) {
    if (alloc.is_healthy == true) {
        return std::nullopt;
    }
    const bool is_lost = is_unhealthy_or_failed(alloc);
    // An allocation that was updated in place still has the failures of its earlier versions.
    const bool is_new = alloc.created_at >= view.submitted_at;
    if (Problem problem = is_new ? problem_of_exits(alloc, is_lost) : std::nullopt) {
        return problem;
    }
    for (const Task& task : alloc.tasks) {
        if (!is_new && task.last_restart > view.submitted_at) {
            note_once(fmt::format(
                "Waiting for {}, which has not changed, but has restarted. More: nomad-lite "
                "explain {}",
                task.name,
                version_.job
            ));
        }
    }
    if (const auto first = first_failure(alloc); first && (is_new || is_lost)) {
        const Task& task = *first->task;
        const std::string text = end_of_message(first->text());
        if (is_lost || task.restarts >= kRestartsMax) {
            show_log(alloc, task);
            return DeploymentOutcome{
                failed(fmt::format("task {} failed ({})", task.name, text)), Cause::Application
            };
        }
        if (note_once(fmt::format("{} failed ({}) and is restarting.", task.name, text))) {
            show_log(alloc, task);
        }
        if (task.state != Task::State::Running) {
            return std::nullopt;
        }
    }
    if (!has_lasted("runs " + alloc.id, alloc.runs(), kChecksMatterAfter) && !is_lost) {
        return std::nullopt;
    }
    if (const auto read = view.checks.find(alloc.id); read != view.checks.end()) {
        if (const std::optional<FailingCheck>& check = read->second) {
            failing_.insert(alloc.id);
            return problem_of_check(alloc, *check, is_lost);
        }
        if (failing_.erase(alloc.id) > 0 && ++recoveries_[alloc.id] <= kCheckRecoveriesMax) {
            const std::string own = check_timers_of(alloc);
            std::erase_if(since_, [&](const auto& timer) { return timer.first.starts_with(own); });
        }
    }
    if (is_lost) {
        return DeploymentOutcome{
            failed(
                "the new version did not become healthy. More: nomad-lite explain " + version_.job
            ),
            Cause::Instance
        };
    }
    return std::nullopt;
}

/// Only the user can tell a hung start from a slow one, such as a migration in an entrypoint, which
/// a revert would interrupt. So an outage is named, and does not shorten the deadline.
void DeploymentJudge::note_outages(const DeploymentView& view) {
    for (const auto& entry : view.health) {
        const std::string& group = entry.first;
        const auto may_serve = [&](const Allocation& one) {
            const bool is_failing = one.is_healthy == false ||
                                    (!one.is_healthy.has_value() && failing_.contains(one.id));
            const bool has_completed = one.is_wanted && one.status == Allocation::Status::Complete;
            return one.group == group && ((one.runs() && !is_failing) || has_completed);
        };
        const Allocation* previous = last_healthy(view, group);
        const bool is_down = previous != nullptr &&
                             std::ranges::count(view.allocs, group, &Allocation::group) > 0 &&
                             std::ranges::none_of(view.allocs, may_serve) &&
                             std::ranges::none_of(view.earlier, may_serve);
        if (has_lasted("down " + group, is_down, kOutageNamedAfter) && previous != nullptr) {
            note_once(fmt::format(
                "{} is down: its old version has stopped, and the new one does not serve yet. To "
                "go back: nomad-lite job rollback {} {}",
                group,
                version_.job,
                previous->version
            ));
        }
    }
}

/// Describes exits that a restart will not fix, and reports tasks that wait for a template.
DeploymentJudge::Problem DeploymentJudge::problem_of_exits(const Allocation& alloc, bool is_lost) {
    for (const Task& task : alloc.tasks) {
        if (ran_out_of_memory(task)) {
            show_log(alloc, task);
            return DeploymentOutcome{
                failed(fmt::format(
                    "task {} ran out of memory. Raise \"memory\" in its resources block in {}",
                    task.name,
                    version_.file
                )),
                Cause::Instance
            };
        }
        // A compose project may have helpers that exit and are restarted on purpose.
        if (exited_early(task) && (is_lost || alloc.tasks.size() == 1)) {
            show_log(alloc, task);
            return DeploymentOutcome{
                failed(fmt::format(
                    "task {} exited with code 0 instead of running until it is stopped. Its "
                    "command must start a server in the foreground",
                    task.name
                )),
                Cause::Instance
            };
        }
        const bool awaits_template =
            !task.events.empty() && task.events.back().kind == Event::Kind::Template;
        if (has_lasted("template " + alloc.id + task.name, awaits_template, kRolloutGracePeriod)) {
            note_once(fmt::format("{} is waiting ({}).", task.name, task.events.back().text));
        }
    }
    return std::nullopt;
}

DeploymentJudge::Problem DeploymentJudge::problem_of_check(
    const Allocation& alloc, const FailingCheck& check, bool is_lost
) {
    const std::string timer = check_timers_of(alloc);
    const std::int64_t code = check.status_code;
    if (has_lasted(
            timer + "port", !check.port_mismatch.empty(), is_lost ? Duration{} : kRolloutGracePeriod
        )) {
        return DeploymentOutcome{failed(check.port_mismatch), Cause::Instance};
    }
    const std::string message =
        code == 0
            ? fmt::format("the health check of {} is failing: {}", check.service, check.output)
            : fmt::format("the health check of {} returned status {}", check.service, code);
    check_failures_[alloc.id] = message;
    // A 5xx status or no response may only mean that the program is still starting.
    const bool is_wrong_path = code >= 300 && code < 500;
    const bool is_broken = has_lasted(timer + "broken", code == 500, kSlowStartPeriod);
    if (is_lost || is_broken || has_lasted(timer + "path", is_wrong_path, kRolloutGracePeriod)) {
        show_logs(alloc);
        if (!is_wrong_path) {
            return DeploymentOutcome{failed(message), Cause::Application};
        }
        // 400 and 403 are also what applications return for a host name that they reject.
        const bool lacks_page = code == 401 || code == 404 || code == 405;
        return DeploymentOutcome{
            failed(message + (code < 400 ? ": " : ". ") + check.advice),
            lacks_page ? Cause::MissingPage : Cause::Instance
        };
    }
    if (has_lasted(timer + "error", code >= 500, seconds(3)) &&
        note_once(fmt::format("The application responds with an error: {}.", message))) {
        show_logs(alloc);
    }
    if (has_lasted(timer + "fails", code == 0, kRolloutGracePeriod) &&
        check.port_mismatch.empty()) {
        note_once(fmt::format(
            "Still waiting: {}. The application must listen on 0.0.0.0, on the port in $PORT.",
            message
        ));
    }
    // Servers such as Puma keep running while their workers crash.
    if (has_lasted(timer + "silent", code == 0, kSlowStartPeriod) &&
        note_once("The application has not responded yet. Its latest output:")) {
        show_logs(alloc);
    }
    return std::nullopt;
}

/// Returns true if the condition `what` has been continuously true for `time`. `holds` is its
/// current value.
bool DeploymentJudge::has_lasted(const std::string& what, bool holds, Duration time) {
    if (!holds) {
        since_.erase(what);
        return false;
    }
    return elapsed_ - since_.try_emplace(what, elapsed_).first->second >= time;
}

/// Returns false if a similar line has already been noted.
bool DeploymentJudge::note_once(const std::string& line) {
    const bool is_new = noted_.insert(line.substr(0, line.find_first_of("(:"))).second;
    if (is_new) {
        notes_.push_back({.text = line});
        last_note_at_ = elapsed_;
    }
    return is_new;
}

void DeploymentJudge::show_log(const Allocation& alloc, const Task& task) {
    notes_.push_back({Note::Kind::TaskLog, task.name, alloc.id});
}

void DeploymentJudge::show_logs(const Allocation& alloc) {
    for (const Task& task : alloc.tasks) {
        show_log(alloc, task);
    }
}

Outcome RecoveryJudge::judge(const Allocations& allocs, Duration elapsed) {
    Outcome out = waiting();
    if (const std::string down = find_crashed_service(allocs); !down.empty()) {
        if (crashed_.empty()) {
            out.notes.push_back(
                {.text = down + " has crashed since then. Waiting for it to recover."}
            );
        }
        crashed_ = down;
        last_down_ = elapsed;
    }
    if (crashed_.empty() || elapsed - last_down_ >= kStaysUpFor) {
        return succeeded();
    }
    if (elapsed >= kRecoversWithin) {
        return failed(fmt::format(
            "the new version stays, but {} keeps crashing. More: nomad-lite explain {}",
            crashed_,
            job_
        ));
    }
    return out;
}

}  // namespace nl::outcome
