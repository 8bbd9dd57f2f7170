#include "cli/runs/job_result.h"

#include "cli/follow/failure.h"
#include "cli/follow/monitor.h"
#include "cli/follow/task_log.h"
#include "cli/output/tables.h"
#include "cli/requests/wait.h"
#include "model/allocation/allocation.h"
#include "model/runs/gang.h"
#include "model/runs/run.h"

#include <algorithm>
#include <cstdio>
#include <map>
#include <set>
#include <utility>

namespace nl::cli {
namespace {

/// A blocking read returns at least this often; then the job is looked at again.
constexpr Duration kPatience = seconds(2);
/// What a shell can be told.
constexpr std::int64_t kExitCodeMax = 255;

/// The exit code of a task's last end; nullopt if it never ran.
std::optional<std::int64_t> exit_code(const Doc& task) {
    std::optional<std::int64_t> code;
    for (const Value& item : task["Events"].list()) {
        const Doc event(item);
        if (event["Type"].text() == "Terminated") {
            code = event["ExitCode"].integer();
            if (*code == 0 && event["Signal"].integer() != 0) {
                code = 128 + event["Signal"].integer();
            }
        }
    }
    return code;
}

bool has_started(Doc task) {
    return !read_time(task["StartedAt"]).is_zero();
}

/// A script may exit with 0 when it is told to stop.
bool was_interrupted(Doc alloc) {
    const Doc requested = alloc["DesiredTransition"];
    return alloc["DesiredStatus"].text() == "stop" && alloc["ClientStatus"].text() == "complete" &&
           (requested["Migrate"].flag() || requested["MigrateDisablePlacement"].flag());
}

class Run {
public:
    Run(Context& context, Api& api, std::string job)
        : context_(context), api_(api), job_(std::move(job)) {}

    /// Says once why nothing of the job is placed.
    void tell_waiting(const std::string& evaluation) {
        if (told_waiting_ || evaluation.empty()) {
            return;
        }
        const Value answer = api_.get_for_display({"evaluation", evaluation});
        if (Doc(answer)["Status"].text_or("pending") == "pending") {
            return;
        }
        told_waiting_ = true;
        if (const Doc failed = Doc(answer)["FailedTGAllocs"]; !failed.map().empty()) {
            context_.ui().error(
                "The job is waiting for placement.\n" + failed_groups(context_, failed, "")
            );
            point_to_explanation(context_, job_);
        }
    }

    /// Says each new try, and notes how much the tries before it wrote.
    void watch(const Value::List& allocations) {
        for (const Value& item : allocations) {
            const Doc alloc(item);
            const std::string id = alloc["ID"].text();
            for (const auto& [task, state] : alloc["TaskStates"].map()) {
                watch_task(id, task, state);
            }
            if (const std::string next = alloc["FollowupEvalID"].text();
                !next.empty() && rescheduled_.insert(id).second) {
                context_.ui().error(fmt::format(
                    "Allocation {} failed and will be replaced according to the job's reschedule "
                    "block",
                    short_id(id, IdLength::Short)
                ));
            }
        }
    }

    void print(Doc alloc, const std::string& task, Doc state) {
        const std::string id = alloc["ID"].text();
        if (!has_started(state)) {
            return;
        }
        for (const char* kind : {"stdout", "stderr"}) {
            const auto text = read_task_log(api_, {id, task, kind});
            if (!text) {
                context_.ui().warn(fmt::format(
                    "The {} of task {} could not be read: {}", kind, task, text.error().message
                ));
                continue;
            }
            std::string_view shown = *text;
            shown.remove_prefix(std::min(shown.size(), earlier_[{id, task, kind}]));
            if (std::string_view(kind) == "stdout") {
                context_.ui().raw(shown);
            } else if (!shown.empty()) {
                if (shown.ends_with('\n')) {
                    shown.remove_suffix(1);
                }
                context_.ui().error(shown);
            }
        }
    }

private:
    struct Output {
        std::string alloc;
        std::string task;
        std::string kind;
        auto operator<=>(const Output&) const = default;
    };

    void watch_task(const std::string& alloc, const std::string& task, Doc state) {
        const Value::List& events = state["Events"].list();
        std::int64_t tries = 0;
        std::string why;
        for (const Value& item : events) {
            const Doc event(item);
            if (event["Type"].text() == "Restarting") {
                ++tries;
            } else if (event["Type"].text() != "Started") {
                why = event_text(event);
            }
        }
        std::int64_t& told = tries_[{alloc, task}];
        if (tries <= told) {
            return;
        }
        told = tries;
        const Doc last(events.back());
        const bool waits = last["Type"].text() == "Restarting";
        context_.ui().error(fmt::format(
            "Task \"{}\" failed ({}){}; it will be retried according to the job's restart block",
            task,
            why,
            waits ? ". " + event_text(last) : ""
        ));
        // The log goes on where it was. Once the next try runs nobody can tell where it began.
        if (waits) {
            for (const char* kind : {"stdout", "stderr"}) {
                if (const auto text = read_task_log(api_, {alloc, task, kind})) {
                    earlier_[{alloc, task, kind}] = text->size();
                }
            }
        }
    }

    Context& context_;
    Api& api_;
    std::string job_;
    bool told_waiting_{false};
    std::map<std::pair<std::string, std::string>, std::int64_t> tries_;
    std::set<std::string> rescheduled_;
    std::map<Output, std::size_t> earlier_;
};

/// Of the allocations of one name the last: it took the place of the others.
std::map<std::string, Doc> last_of_each_name(const Value::List& allocations) {
    std::map<std::string, Doc> last;
    for (const Value& item : allocations) {
        const Doc alloc(item);
        const std::string name = alloc["TaskGroup"].text() + '\0' + alloc["Name"].text();
        const auto known = last.find(name);
        if (known == last.end() ||
            known->second["CreateIndex"].integer() < alloc["CreateIndex"].integer()) {
            last.insert_or_assign(name, alloc);
        }
    }
    return last;
}

}  // namespace

Result<int> wait_for_result(
    Context& context,
    Api& api,
    const std::string& job_id,
    const std::string& evaluation_id,
    const std::function<void(Doc allocations)>& on_round
) {
    Run run(context, api, job_id);
    Value allocations;
    const WaitOptions options{.subject = "job " + job_id, .interval = kPatience};
    for (Wait wait(context.env(), &api, options); wait.next_round();) {
        // The job first: what is read after its end is all there is.
        NL_TRY_OR(const Value job, api.get({"job", job_id}), "Error waiting for job");
        const bool ended = Doc(job)["Status"].text() == "dead";
        const ApiPath path{"job", job_id, "allocations"};
        NL_TRY_OR(allocations, ended ? api.get(path) : wait.watch(path), "Error reading allocations");
        if (ended) {
            break;
        }
        run.watch(Doc(allocations).list());
        if (on_round) {
            on_round(allocations);
        }
        if (Doc(allocations).list().empty()) {
            run.tell_waiting(evaluation_id);
        }
    }
    const auto last = last_of_each_name(Doc(allocations).list());
    std::int64_t worst = last.empty() ? 1 : 0;
    for (const auto& [name, alloc] : last) {
        // Sidecars, and the tasks beside a leader, are stopped when the work is done.
        const bool has_succeeded =
            alloc["ClientStatus"].text() == "complete" && alloc["ClientDescription"].text() != model::kOutOfTime &&
            (alloc["DesiredStatus"].text() == "run" || alloc["DesiredDescription"].text() == model::kStoppedByGangLeader);
        for (const auto& [task, state] : alloc["TaskStates"].map()) {
            run.print(alloc, task, state);
            if (has_succeeded) {
                continue;
            }
            const std::int64_t otherwise = Doc(state)["Failed"].flag() ? 1 : 0;
            worst = std::max(worst, std::max(exit_code(Doc(state)).value_or(otherwise), otherwise));
        }
        if (alloc["ClientStatus"].text() != "complete" ||
            alloc["ClientDescription"].text() == model::kOutOfTime) {
            worst = std::max<std::int64_t>(worst, 1);
        }
        if (was_interrupted(alloc) && !has_succeeded) {
            context.ui().error(fmt::format(
                "Allocation {} was stopped before it finished: {}",
                short_id(alloc["ID"].text(), IdLength::Short),
                alloc["DesiredDescription"].text()
            ));
            worst = worst == 0 ? model::kExitStopped : worst;
        }
    }
    if (worst != 0) {
        if (const auto failure = first_failure(Doc(allocations).list())) {
            print_task_failure(context, *failure);
        }
    }
    return static_cast<int>(std::min(worst, kExitCodeMax));
}

}  // namespace nl::cli
