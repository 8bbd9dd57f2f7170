#include "cli/var/var_follow.h"

#include "cli/follow/failure.h"
#include "cli/output/tables.h"
#include "cli/requests/wait.h"

#include <algorithm>
#include <list>
#include <set>
#include <string_view>
#include <utility>

namespace nl::cli {
namespace {

constexpr Duration kVariablePoll = milliseconds(250);
/// If no node reports a changed template within this time, the change affects none.
constexpr Duration kChangeNoticedWithin = seconds(5);
/// A rollout in which no allocation has its turn for this long waits for missing instances.
constexpr Duration kRolloutHeldAfter = seconds(10);
constexpr Duration kChangeFollowedFor = minutes(30);
/// Long enough for an agent to restart, or for its allocations to be replaced.
constexpr Duration kNodeAwaitedFor = minutes(1);

bool keeps_running(Doc job) {
    return (job["Type"].text() == "service" || job["Type"].text() == "system") &&
           !job["Stop"].flag();
}

bool is_live(Doc alloc) {
    const std::string status = alloc["ClientStatus"].text();
    return alloc["DesiredStatus"].text() == "run" && (status == "running" || status == "pending");
}

/// Returns the groups that have a template with change_mode "rollout".
std::set<std::string> groups_with_rollouts(Doc job) {
    const auto rolls_out = [](const Value& task) {
        return std::ranges::any_of(Doc(task)["Templates"].list(), [](const Value& file) {
            return Doc(file)["ChangeMode"].text() == "rollout";
        });
    };
    std::set<std::string> out;
    for (const Value& item : job["TaskGroups"].list()) {
        const Doc group(item);
        if (group["Count"].integer() > 0 && std::ranges::any_of(group["Tasks"].list(), rolls_out)) {
            out.insert(group["Name"].text());
        }
    }
    return keeps_running(job) ? out : std::set<std::string>();
}

/// Returns how long the job's templates may hold a change back.
Duration longest_template_wait(Doc job) {
    std::int64_t longest = 0;
    for (const Doc group : job["TaskGroups"].list()) {
        for (const Doc task : group["Tasks"].list()) {
            for (const Doc file : task["Templates"].list()) {
                longest = std::max(longest, file["Wait"]["Min"].integer());
            }
        }
    }
    return Duration{longest};
}

struct ChangeProgress {
    bool has_live{false};
    /// An allocation has yet to get the change, or to become healthy with it.
    bool is_open{false};
    /// The allocations are still where an earlier, failed change has left them.
    bool is_stale{false};
    /// An allocation had to stop before its successor could start.
    bool has_stopped_first{false};
    std::string failure;
    std::string failed_alloc;
    /// The failure has cost an instance, which waits for its reschedule delay.
    bool is_down{false};
    /// An allocation that failed with the change, if no replacement's result says so.
    std::string crashed_alloc;
    bool awaits_result{false};
    /// An allocation is applying the change, or is being judged with it.
    bool is_moving{false};
    /// An instance failed before the change, and nothing will start it again.
    bool has_dead_instance{false};
};

/// Notes an allocation that has stopped or failed since the change.
void note_ended(ChangeProgress& progress, Doc alloc, std::int64_t index) {
    const Doc replacement = alloc["Replacement"];
    progress.has_dead_instance |=
        alloc["ClientStatus"].text() == "failed" && alloc["DesiredStatus"].text() == "run" &&
        alloc["NextAllocation"].text().empty() && alloc["FollowupEvalID"].text().empty();
    if (replacement["Owner"].text() == "template" && replacement["CreateIndex"].integer() > index) {
        const bool stopped_first = replacement["Order"].text() == "stop-first";
        progress.has_stopped_first = progress.has_stopped_first || stopped_first;
        progress.awaits_result = progress.awaits_result || replacement["Result"].text() == "open";
        if (replacement["Result"].text() == "failed" && stopped_first) {
            progress.failure = fmt::format(
                "a new allocation failed: {}. The old one had to stop first",
                replacement["Failure"].text()
            );
            progress.failed_alloc = replacement["Successor"].text();
            progress.is_down = true;
        }
        return;
    }
    const bool has_change =
        alloc["CreateIndex"].integer() > index || !alloc["Rollout"]["Taken"].is_null();
    if (alloc["ClientStatus"].text() == "failed" && alloc["DesiredStatus"].text() == "run" &&
        has_change && alloc["ModifyIndex"].integer() > index) {
        progress.crashed_alloc = alloc["ID"].text();
    }
}

void note_progress(ChangeProgress& progress, Doc alloc, const VariableChange& change) {
    const std::int64_t index = change.index;
    // After an old change, a new allocation may have any other reason.
    const bool is_new = !change.age && alloc["CreateIndex"].integer() > index;
    const Doc rollout = alloc["Rollout"];
    const Doc replacement = alloc["Replacement"];
    const bool waits = !rollout["Waiting"].is_null();
    const bool is_judged = !rollout["Healthy"].is_null();
    progress.has_live = true;
    // A drain may wait for room until its deadline, and holds the change back meanwhile.
    const bool is_drained = replacement["Owner"].text() == "drain";
    progress.awaits_result |= replacement["Pending"].flag() && !is_drained;
    if (waits && !replacement["Failure"].is_null() &&
        replacement["Content"].text() == rollout["Waiting"].text()) {
        if (replacement["FailedIndex"].integer() <= index) {
            progress.is_stale = true;
            return;
        }
        progress.failure = fmt::format(
            "a new allocation failed: {}. The old one keeps running with the previous value",
            replacement["Failure"].text()
        );
        progress.failed_alloc = replacement["Successor"].text();
    } else if (!waits && is_judged && !rollout["Healthy"].flag() && !rollout["Taken"].is_null() &&
               alloc["ModifyIndex"].integer() > index) {
        progress.failure = "an allocation is unhealthy: " + rollout["Why"].text();
        progress.failed_alloc = alloc["ID"].text();
    } else if (waits || replacement["Pending"].flag() ||
               (!is_judged && (!rollout["Taken"].is_null() || is_new))) {
        progress.is_open = true;
        progress.is_moving |=
            !is_drained && (!waits || rollout["Turn"].text() == rollout["Waiting"].text());
    }
}

std::int64_t count_running(const Value& allocs, const std::string& group) {
    return std::ranges::count_if(Doc(allocs).list(), [&](Doc alloc) {
        return alloc["TaskGroup"].text() == group && is_live(alloc) &&
               alloc["ClientStatus"].text() == "running";
    });
}

/// Returns true if an allocation has taken the place of this one, which has ended.
bool has_recovered(const Value& allocs, Doc ended) {
    return std::ranges::any_of(Doc(allocs).list(), [&](Doc alloc) {
        return alloc["Name"].text() == ended["Name"].text() && is_live(alloc) &&
               alloc["ClientStatus"].text() == "running";
    });
}

/// Returns what keeps a task of the allocation from rendering its templates, or "".
std::string missing_input(Doc alloc) {
    for (const auto& [name, task] : alloc["TaskStates"].map()) {
        const Value::List& events = Doc(task)["Events"].list();
        if (Doc(task)["State"].text() == "pending" && !events.empty() &&
            Doc(events.back())["Type"].text() == "Template") {
            return event_text(events.back());
        }
        for (const Doc event : events) {
            if (Doc(task)["Failed"].flag() && event_text(event).contains("Template failed")) {
                return event_text(event);
            }
        }
    }
    return "";
}

ChangeProgress progress_of_change(
    const Value& allocs, const std::set<std::string>& groups, const VariableChange& change
) {
    ChangeProgress progress;
    for (const Doc alloc : Doc(allocs).list()) {
        if (!groups.contains(alloc["TaskGroup"].text())) {
            continue;
        }
        const bool is_open = alloc["Replacement"]["Result"].text() == "open";
        // Of the allocations that have ended since an old change, most say nothing about it.
        const bool has_failed_with_it =
            alloc["Replacement"]["Result"].text() == "failed" ||
            (!alloc["Rollout"]["Taken"].is_null() && !alloc["Rollout"]["Healthy"].flag());
        if (is_live(alloc)) {
            note_progress(progress, alloc, change);
        } else if (!change.age || is_open ||
                   (has_failed_with_it && !has_recovered(allocs, alloc))) {
            note_ended(progress, alloc, change.index);
        }
    }
    progress.is_open = progress.is_open || progress.awaits_result;
    if (progress.failure.empty() && !progress.awaits_result && !progress.crashed_alloc.empty()) {
        progress.failure = "an allocation failed";
        progress.failed_alloc = progress.crashed_alloc;
        progress.is_down = true;
    }
    return progress;
}

Result<bool> failed_change(
    const Context& context, const std::string& job, const ChangeProgress& progress
) {
    const std::string logs = progress.failed_alloc.empty()
                                 ? ""
                                 : fmt::format(
                                       "\nTo see why: {} alloc logs -stderr {}",
                                       context.program(),
                                       short_id(progress.failed_alloc, IdLength::Short)
                                   );
    return failure(
        "The variable is stored, but in job \"{}\", {}. {}{}",
        job,
        progress.failure,
        progress.is_down
            ? fmt::format(
                  "Set the previous value again, and start the instance with: {} job eval "
                  "-force-reschedule {}",
                  context.program(),
                  job
              )
            : "Correct the variable.",
        logs
    );
}

/// Follows a change through the allocations of one job.
class JobFollower {
public:
    JobFollower(Context& context, Api& api, Doc job, const VariableChange& change)
        : context_(context),
          api_(api),
          id_(job["ID"].text()),
          change_(change),
          groups_(groups_with_rollouts(job)),
          noticed_within_(
              kChangeNoticedWithin + longest_template_wait(job) -
              std::max(change.age.value_or(Duration{}), Duration{})
          ) {}

    /// Returns true when there is nothing more to wait for. Call it once per kVariablePoll.
    Result<bool> poll() {
        NL_TRY_OR(
            const Value allocs,
            api_.find_if_allowed({"job", id_, "allocations"}),
            "The variable is stored, but job \"{}\" cannot be followed",
            id_
        );
        const ChangeProgress progress = progress_of_change(allocs, groups_, change_);
        const bool is_open = progress.is_open && !progress.is_stale;
        if (!progress.failure.empty()) {
            return failed_change(context_, id_, progress);
        }
        NL_TRY_VOID(explain_wait(progress, is_open));
        if (!has_begun_ && !progress.has_live && (!change_.is_strict || allocs.is_null())) {
            return true;
        }
        NL_TRY_VOID(watch_nodes(allocs));
        if (is_open && !std::exchange(has_begun_, true)) {
            context_.ui().error(fmt::format("Starting job \"{}\" with the new value...", id_));
        }
        const bool may_be_unnoticed = (!has_begun_ || was_away_) && reached_for_ < noticed_within_;
        if (is_open || (has_begun_ && !progress.has_live) || may_be_unnoticed) {
            return false;
        }
        for (const std::string& group : groups_) {
            if (change_.is_strict && count_running(allocs, group) == 0) {
                NL_TRY(const bool is_final, judge_outage(allocs, group));
                if (!is_final) {
                    return false;
                }
            }
        }
        if (is_down_ || (change_.age && !has_begun_)) {
            return true;
        }
        context_.ui().error(
            has_begun_ ? fmt::format("Job \"{}\" is healthy with the new value.", id_)
                       : fmt::format(
                             "No allocation of job \"{}\" has reported a changed file, so none has "
                             "restarted.",
                             id_
                         )
        );
        return true;
    }

    const std::string& id() const { return id_; }

private:
    /// Judges a group without a running instance. Returns false while one is starting. Errors: the
    /// group is down.
    Result<bool> judge_outage(const Value& allocs, const std::string& group) {
        Doc newest;
        for (const Doc alloc : Doc(allocs).list()) {
            if (alloc["TaskGroup"].text() == group &&
                alloc["CreateIndex"].integer() >= newest["CreateIndex"].integer()) {
                newest = alloc;
            }
        }
        // A step, such as a migration, is meant to end.
        if (newest["ClientStatus"].text() == "complete" &&
            newest["DesiredStatus"].text() == "run") {
            return true;
        }
        // The next command of a script may set the item, and other groups may wait for this one.
        for (const Doc alloc : Doc(allocs).list()) {
            const bool is_current = is_live(alloc) || alloc["ID"].text() == newest["ID"].text();
            if (const std::string missing = is_current ? missing_input(alloc) : "";
                !missing.empty()) {
                if (!std::exchange(is_down_, true)) {
                    context_.ui().warn(fmt::format(
                        "Job \"{}\" does not run yet ({}), so this command does not wait.",
                        id_,
                        missing
                    ));
                }
                return true;
            }
        }
        if (newest.is_null() && !(change_.path + "/").starts_with("nomad/jobs/" + id_ + "/")) {
            if (!std::exchange(is_down_, true)) {
                context_.ui().warn(
                    fmt::format("Job \"{}\" also reads the variable, but has not been placed.", id_)
                );
            }
            return true;
        }
        if (is_live(newest) && !first_failure(newest)) {
            return false;
        }
        return failure(
            "The variable is stored, but group \"{0}\" of job \"{1}\" has no running instance. To "
            "see why: {2} job status {1}\nTo start a failed instance with this value: {2} job eval "
            "-force-reschedule {1}",
            group,
            id_,
            context_.program()
        );
    }

    /// Errors: the rollout cannot go on by itself.
    Result<void> explain_wait(const ChangeProgress& progress, bool is_open) {
        if (progress.has_stopped_first && !std::exchange(has_warned_, true)) {
            context_.ui().warn(
                "The old allocation stops first, because a successor cannot start beside it."
            );
        }
        const bool is_held = is_open && !progress.is_moving && !progress.awaits_result;
        held_for_ = is_held ? held_for_ + kVariablePoll : Duration{};
        if (held_for_ >= kRolloutHeldAfter && progress.has_dead_instance) {
            return failure(
                "The variable is stored, but job \"{0}\" cannot roll it out while an instance is "
                "down. Start that with: {1} job eval -force-reschedule {0}",
                id_,
                context_.program()
            );
        }
        if (held_for_ == kRolloutHeldAfter) {
            context_.ui().warn(fmt::format(
                "The rollout waits for a deployment, a drain or unavailable instances. To see "
                "which: {} job status {}",
                context_.program(),
                id_
            ));
        }
        return {};
    }

    /// A node that is not connected reports nothing, which looks like a change without effect. So
    /// each node must answer once. Errors: one has not done so for kNodeAwaitedFor.
    Result<void> watch_nodes(const Value& allocs) {
        std::string away;
        for (const Doc alloc : Doc(allocs).list()) {
            const std::string node = alloc["NodeID"].text();
            if (!away.empty() || !is_live(alloc) || alloc["ClientStatus"].text() != "running" ||
                !groups_.contains(alloc["TaskGroup"].text()) || reached_.contains(node)) {
                continue;
            }
            const auto answer = api_.probe({"client", "allocation", alloc["ID"].text(), "checks"});
            if (answer || answer.error().code == ErrorCode::PermissionDenied) {
                reached_.insert(node);
            } else {
                away = alloc["NodeName"].text_or(node);
            }
        }
        reached_for_ = away.empty() ? reached_for_ + kVariablePoll : Duration{};
        if (away.empty()) {
            return {};
        }
        if (!std::exchange(was_away_, true)) {
            away_since_ = context_.env().now();
            context_.ui().warn(fmt::format("Waiting for node {}, which does not answer.", away));
        }
        if (context_.env().now() - away_since_ < kNodeAwaitedFor) {
            return {};
        }
        return failure(
            "The variable is stored, but node {} does not answer. Its instances of job \"{}\" get "
            "the value when it returns.",
            away,
            id_
        );
    }

    Context& context_;
    Api& api_;
    std::string id_;
    const VariableChange& change_;
    std::set<std::string> groups_;
    Duration noticed_within_;
    bool has_begun_{false};
    bool has_warned_{false};
    bool is_down_{false};
    Duration held_for_;
    /// The nodes that have answered since the write, and how long ago the last one did.
    std::set<std::string> reached_;
    Duration reached_for_;
    bool was_away_{false};
    WallTime away_since_;
};

/// Returns true if a template of the job has the path as a string.
bool names_variable(Doc job, const std::string& path) {
    const std::string quoted = fmt::format("\"{}\"", path);
    for (const Doc group : job["TaskGroups"].list()) {
        for (const Doc task : group["Tasks"].list()) {
            if (std::ranges::any_of(task["Templates"].list(), [&](Doc file) {
                    const std::string text = file["EmbeddedTmpl"].text();
                    return text.contains(quoted) || text.contains("`" + path + "`");
                })) {
                return true;
            }
        }
    }
    return false;
}

/// Returns the job that owns the variable, or else the jobs that read it. Those that the caller may
/// not read are left out.
Result<Value::List> jobs_of_variable(Api& api, const std::string& path) {
    constexpr std::string_view kJobs = "nomad/jobs/";
    Value::List out;
    if (path.starts_with(kJobs)) {
        const std::size_t length = path.find('/', kJobs.size()) - kJobs.size();
        NL_TRY(Value job, api.find_if_allowed({"job", path.substr(kJobs.size(), length)}));
        if (!job.is_null()) {
            out.push_back(std::move(job));
        }
        return out;
    }
    NL_TRY(const Value stubs, api.find_if_allowed({"jobs"}));
    for (const Doc stub : Doc(stubs).list()) {
        if (!keeps_running(stub)) {
            continue;
        }
        NL_TRY(Value job, api.find_if_allowed({"job", stub["ID"].text()}));
        if (names_variable(job, path)) {
            out.push_back(std::move(job));
        }
    }
    return out;
}

}  // namespace

Result<int> follow_variable_change(Context& context, Api& api, const VariableChange& change) {
    const auto skip = [&](std::string_view why) {
        if (change.is_strict) {
            context.error("Not waiting for any job, because {}.", why);
        }
        return 0;
    };
    if (context.on("detach")) {
        return skip("-detach is set");
    }
    std::list<JobFollower> followers;
    NL_TRY_OR(
        const Value::List jobs,
        jobs_of_variable(api, change.path),
        "The variable is stored, but its jobs cannot be followed"
    );
    for (const Value& job : jobs) {
        if (!groups_with_rollouts(job).empty()) {
            followers.emplace_back(context, api, job, change);
        }
    }
    if (followers.empty()) {
        return skip(
            "no running service that this token can see spells out its path in a template with "
            "change_mode = \"rollout\""
        );
    }
    const WaitOptions options{
        .subject = "the rollout",
        .timeout = kChangeFollowedFor,
        .interval = kVariablePoll,
        .outage = kNodeAwaitedFor
    };
    for (Wait wait(context.env(), &api, options); wait.next_round();) {
        for (auto at = followers.begin(); at != followers.end();) {
            NL_TRY(const bool is_done, at->poll());
            at = is_done ? followers.erase(at) : std::next(at);
        }
        if (followers.empty()) {
            return 0;
        }
    }
    return failure(
        "The variable is stored, but not every allocation of job \"{0}\" has it after {1}. To see "
        "what they wait for: {2} job status {0}",
        followers.front().id(),
        to_string(kChangeFollowedFor),
        context.program()
    );
}

}  // namespace nl::cli
