#include "cli/var/var_follow.h"

#include "cli/output/tables.h"

#include <algorithm>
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
    const bool keeps_running = job["Type"].text() == "service" || job["Type"].text() == "system";
    return keeps_running && !job["Stop"].flag() ? out : std::set<std::string>();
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

void note_progress(ChangeProgress& progress, Doc alloc, std::int64_t index) {
    const Doc rollout = alloc["Rollout"];
    const Doc replacement = alloc["Replacement"];
    const bool waits = !rollout["Waiting"].is_null();
    const bool is_judged = !rollout["Healthy"].is_null();
    progress.has_live = true;
    progress.awaits_result = progress.awaits_result || replacement["Pending"].flag();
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
               (!is_judged &&
                (!rollout["Taken"].is_null() || alloc["CreateIndex"].integer() > index))) {
        progress.is_open = true;
        progress.is_moving |= !waits || rollout["Turn"].text() == rollout["Waiting"].text();
    }
}

ChangeProgress progress_of_change(
    const Value& allocs, const std::set<std::string>& groups, std::int64_t index
) {
    ChangeProgress progress;
    for (const Value& item : Doc(allocs).list()) {
        const Doc alloc(item);
        const std::string status = alloc["ClientStatus"].text();
        if (!groups.contains(alloc["TaskGroup"].text())) {
            continue;
        }
        const bool is_live =
            alloc["DesiredStatus"].text() == "run" && (status == "running" || status == "pending");
        (is_live ? note_progress : note_ended)(progress, alloc, index);
    }
    progress.is_open = progress.is_open || progress.awaits_result;
    if (progress.failure.empty() && !progress.awaits_result && !progress.crashed_alloc.empty()) {
        progress.failure = "an allocation failed";
        progress.failed_alloc = progress.crashed_alloc;
        progress.is_down = true;
    }
    return progress;
}

Result<int> failed_change(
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

}  // namespace

Result<int> follow_variable_change(
    Context& context, Api& api, const std::string& path, std::int64_t index
) {
    constexpr std::string_view kJobs = "nomad/jobs/";
    if (context.on("detach") || !path.starts_with(kJobs)) {
        return 0;
    }
    const std::string id = path.substr(kJobs.size(), path.find('/', kJobs.size()) - kJobs.size());
    const auto job = api.get({"job", id});
    const std::set<std::string> groups = job ? groups_with_rollouts(*job) : std::set<std::string>();
    bool has_begun = false;
    bool has_warned = false;
    const Duration noticed_within =
        kChangeNoticedWithin + (job ? longest_template_wait(*job) : Duration{});
    Duration held;
    for (Duration waited; !groups.empty() && waited < kChangeFollowedFor;
         waited = waited + kVariablePoll) {
        const auto allocs = api.get({"job", id, "allocations"});
        if (!allocs && !has_begun) {
            return 0;
        }
        // A failed request, as during an election, is repeated.
        const ChangeProgress progress =
            allocs ? progress_of_change(*allocs, groups, index) : ChangeProgress{.is_open = true};
        const bool is_open = progress.is_open && !progress.is_stale;
        if (!progress.failure.empty()) {
            return failed_change(context, id, progress);
        }
        if (progress.has_stopped_first && !std::exchange(has_warned, true)) {
            context.ui().warn("No node has room for a successor, so the old allocation stops first."
            );
        }
        const bool is_held = allocs && is_open && !progress.is_moving && !progress.awaits_result;
        held = is_held ? held + kVariablePoll : Duration{};
        if (held >= kRolloutHeldAfter && progress.has_dead_instance) {
            return failure(
                "The variable is stored, but job \"{0}\" cannot roll it out while an instance is "
                "down. "
                "Start that with: {1} job eval -force-reschedule {0}",
                id,
                context.program()
            );
        }
        if (held == kRolloutHeldAfter) {
            context.ui().warn(fmt::format(
                "The rollout waits for a deployment, or for unavailable instances. To see which: "
                "{} job status {}",
                context.program(),
                id
            ));
        }
        if (is_open && !std::exchange(has_begun, true)) {
            context.ui().error(fmt::format("Starting job \"{}\" with the new value...", id));
        } else if (!is_open && has_begun && progress.has_live) {
            context.ui().error(fmt::format("Job \"{}\" is healthy with the new value.", id));
            return 0;
        } else if (!has_begun && !progress.has_live) {
            return 0;
        } else if (!has_begun && waited >= noticed_within) {
            context.ui().error(fmt::format(
                "No allocation of job \"{}\" has reported a changed file, so none has restarted.",
                id
            ));
            return 0;
        }
        context.env().sleep(kVariablePoll);
    }
    if (!has_begun) {
        return 0;
    }
    return failure(
        "The variable is stored, but not every allocation of job \"{}\" has it after {}. To see "
        "what they wait for: {} job status {}",
        id,
        to_string(kChangeFollowedFor),
        context.program(),
        id
    );
}

}  // namespace nl::cli
