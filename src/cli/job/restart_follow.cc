#include "cli/job/restart_follow.h"

#include "cli/follow/observe.h"
#include "cli/output/tables.h"
#include "cli/requests/lookup.h"
#include "cli/requests/wait.h"

#include <algorithm>

namespace nl::cli {
namespace {

constexpr Duration kRestartResultPoll = milliseconds(500);

/// A check's result does not say whether it is a warning that deployments accept.
bool is_ignored_warning(Doc group, Doc result) {
    const auto ignores_it = [&](Doc owner) {
        return std::ranges::any_of(owner["Services"].list(), [&](Doc service) {
            return std::ranges::any_of(service["Checks"].list(), [&](Doc check) {
                const std::int64_t warning = check["Type"].text() == "script" ? 1 : 429;
                return check["OnUpdate"].text_or(service["OnUpdate"].text()) == "ignore_warnings" &&
                       result["StatusCode"].integer() == warning;
            });
        });
    };
    return ignores_it(group) || std::ranges::any_of(group["Tasks"].list(), ignores_it);
}

/// Returns what is wrong with each check that counts for deployments, by ID; "" if it passes.
/// Results from before `since` do not pass.
Result<StringMap> read_check_problems(
    Api& api, Doc group, const std::string& alloc, WallTime since = {}
) {
    NL_TRY(const Value results, api.get({"client", "allocation", alloc, "checks"}));
    StringMap out;
    for (const auto& [id, item] : Doc(results).map()) {
        const Doc result(item);
        const bool is_current = result["Timestamp"].integer() >= since.unix_ns / seconds(1).ns;
        const bool passes =
            result["Status"].text() == "success" || is_ignored_warning(group, result);
        if (result["Mode"].text() != "readiness") {
            out[id] = passes && is_current ? ""
                                           : fmt::format(
                                                 "the check of service \"{}\" has not passed",
                                                 result["Service"].text()
                                             );
        }
    }
    return out;
}

std::string first_check_problem(const Result<StringMap>& problems) {
    if (!problems) {
        return "its node does not answer: " + problems.error().message;
    }
    for (const auto& [id, problem] : *problems) {
        if (!problem.empty()) {
            return problem;
        }
    }
    return problems->empty() ? "its checks have not run" : "";
}

/// A group serves during the restart of a helper, such as one that ships its logs.
bool does_restart_interrupt(Doc group, const std::set<std::string>& tasks) {
    bool has_all_main_tasks = true;
    bool has_service_task = false;
    for (const Doc task : group["Tasks"].list()) {
        const bool is_restarted = tasks.empty() || tasks.contains(task["Name"].text());
        has_all_main_tasks &= is_restarted || !task["Lifecycle"].is_null();
        has_service_task |= is_restarted && !task["Services"].list().empty();
    }
    return has_all_main_tasks || has_service_task;
}

}  // namespace

Result<std::set<std::string>> passing_checks(Api& api, Doc group, const std::string& alloc) {
    std::set<std::string> out;
    NL_TRY(
        const StringMap problems,
        observe_health_rule(group).has_checks ? read_check_problems(api, group, alloc) : StringMap()
    );
    for (const auto& [id, problem] : problems) {
        if (problem.empty()) {
            out.insert(id);
        }
    }
    return out;
}

bool is_lost_response(const Error& error) {
    // An agent reports a failed restart with status 500, and its own time limit with 504.
    const bool is_from_agent = error.http_status == 500 || error.http_status == 429 ||
                               error.reason == ErrorReason::RestartContinues;
    return is_temporary(error) && !is_from_agent;
}

Result<void> await_unanswered_restart(
    const Context& context, Api& api, Doc group, Doc before, const std::set<std::string>& checks
) {
    const outcome::Allocation earlier = observe_allocation(before);
    const auto failing_check = [&](const outcome::Allocation& alloc) -> std::string {
        if (checks.empty() || alloc.tasks.empty()) {
            return "";
        }
        const WallTime started =
            std::ranges::max_element(alloc.tasks, {}, &outcome::Task::started_at)->started_at;
        auto problems = read_check_problems(api, group, alloc.id, started);
        if (problems) {
            std::erase_if(*problems, [&](const auto& entry) {
                return !checks.contains(entry.first);
            });
        }
        return first_check_problem(problems);
    };
    outcome::Outcome result;
    for (Wait wait(
             context.env(), &api, {.subject = "this restart", .interval = kRestartResultPoll}
         );
         result.is_waiting() && wait.next_round();) {
        NL_TRY(const Value now, api.get({"allocation", earlier.id}));
        const outcome::Allocation seen = observe_allocation(now);
        result = outcome::judge_unanswered_restart(
            earlier, seen, failing_check(seen), wait.elapsed(), observe_health_rule(group).deadline
        );
    }
    return result.has_failed() ? failure("{}", result.reason) : Result<void>();
}

std::string describe_restart_wait(Api& api, Doc group, const std::string& alloc) {
    const outcome::Allocation now = observe_allocation(api.get_for_display({"allocation", alloc}));
    for (const outcome::Task& task : now.tasks) {
        const bool takes_part =
            task.state != outcome::Task::State::Dead && !task.started_at.is_zero();
        if (takes_part && !task.events.empty() &&
            task.events.back().kind != outcome::Event::Kind::Started) {
            return fmt::format(
                "the last event of task \"{}\" is: {}", task.name, task.events.back().text
            );
        }
    }
    return observe_health_rule(group).has_checks ? "its checks have yet to pass"
                                                 : "its tasks have yet to restart";
}

outcome::RestartedJob describe_restarted_job(
    const Context& context,
    Doc job,
    const std::set<std::string>& groups,
    const std::set<std::string>& tasks
) {
    const std::string type = job["Type"].text();
    outcome::RestartedJob out{
        std::string(context.program()),
        job["ID"].text(),
        job["Version"].integer(),
        type.starts_with("sys")
    };
    out.is_service = type == "service" || type == "system";
    out.shows_full_ids = context.id_length() == IdLength::Full;
    for (const Doc group : job["TaskGroups"].list()) {
        const std::string name = group["Name"].text();
        const bool has_task =
            tasks.empty() || std::ranges::any_of(group["Tasks"].list(), [&](Doc task) {
                return tasks.contains(task["Name"].text());
            });
        if (has_task && (groups.empty() || groups.contains(name)) && !job["Stop"].flag()) {
            out.groups[name] = {
                group["Count"].integer(),
                group["Type"].text_or(type).ends_with("batch"),
                observe_health_rule(group),
                does_restart_interrupt(group, tasks)
            };
            // The checks may concern a task that is not restarted, or may not count as health.
            out.groups[name].health.has_checks &=
                out.groups[name].is_interrupted &&
                group["Update"]["HealthCheck"].text_or("checks") == "checks";
            out.groups[name].may_have_standby = out.groups[name].health.has_checks &&
                                                type == "service" &&
                                                group["Update"]["MaxParallel"].integer() == 0;
        }
    }
    return out;
}

std::string read_check_problem(Api& api, Doc versions, const outcome::Allocation& alloc) {
    // After a failed update, an instance may run a version with other checks.
    const auto own = std::ranges::find(versions.list(), alloc.version, [](Doc one) {
        return one["Version"].integer();
    });
    const Doc group =
        job_group(own == versions.list().end() ? versions.at(0) : Doc(*own), alloc.group);
    return observe_health_rule(group).has_checks
               ? first_check_problem(read_check_problems(api, group, alloc.id))
               : "";
}

bool is_node_connected(Api& api, const std::string& alloc) {
    const auto response = api.probe({"client", "allocation", alloc, "checks"});
    return response || response.error().reason != ErrorReason::NodeNotConnected;
}

Result<outcome::Outcome> poll_restart_judge(
    const Context& context,
    Api& api,
    const std::function<Result<outcome::Outcome>(Duration)>& judge,
    const std::function<void(const std::string&)>& say
) {
    outcome::Outcome result;
    for (Wait wait(
             context.env(),
             &api,
             {.subject = "the restart of only this batch", .interval = kRestartResultPoll}
         );
         result.is_waiting() && wait.next_round();) {
        const std::string last = result.reason;
        NL_TRY(result, judge(wait.elapsed()));
        if (result.is_waiting() && result.reason != last) {
            say(result.reason);
        }
    }
    return result;
}

}  // namespace nl::cli
