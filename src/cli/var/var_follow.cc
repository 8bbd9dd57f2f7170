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
constexpr Duration kChangeFollowedFor = minutes(30);

/// Returns the groups that have canaries and a template with change_mode "rollout".
std::set<std::string> groups_with_successors(Doc job) {
    const auto rolls_out = [](const Value& task) {
        return std::ranges::any_of(Doc(task)["Templates"].list(), [](const Value& file) {
            return Doc(file)["ChangeMode"].text() == "rollout";
        });
    };
    std::set<std::string> out;
    for (const Value& item : job["TaskGroups"].list()) {
        const Doc group(item);
        if (group["Update"]["Canary"].integer() > 0 && group["Count"].integer() > 0 &&
            std::ranges::any_of(group["Tasks"].list(), rolls_out)) {
            out.insert(group["Name"].text());
        }
    }
    return job["Type"].text() == "service" && !job["Stop"].flag() ? out : std::set<std::string>();
}

struct ChangeProgress {
    bool has_live{false};
    /// An allocation has yet to get the change, or to become healthy with it.
    bool is_open{false};
    /// The allocations are still where an earlier, failed change has left them.
    bool is_stale{false};
    std::string failure;
    std::string failed_alloc;
};

void note_progress(ChangeProgress& progress, Doc alloc, std::int64_t index) {
    const Doc rollout = alloc["Rollout"];
    const Doc replacement = alloc["Replacement"];
    const bool waits = !rollout["Waiting"].is_null();
    const bool is_judged = !rollout["Healthy"].is_null();
    progress.has_live = true;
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
    }
}

ChangeProgress progress_of_change(
    const Value& allocs, const std::set<std::string>& groups, std::int64_t index
) {
    ChangeProgress progress;
    for (const Value& item : Doc(allocs).list()) {
        const Doc alloc(item);
        const std::string status = alloc["ClientStatus"].text();
        if (groups.contains(alloc["TaskGroup"].text()) && alloc["DesiredStatus"].text() == "run" &&
            (status == "running" || status == "pending")) {
            note_progress(progress, alloc, index);
        }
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
        "The variable is stored, but in job \"{}\", {}. Correct the variable.{}",
        job,
        progress.failure,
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
    const std::set<std::string> groups =
        job ? groups_with_successors(*job) : std::set<std::string>();
    bool has_begun = false;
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
        if (is_open && !std::exchange(has_begun, true)) {
            context.ui().error(fmt::format("Starting job \"{}\" with the new value...", id));
        } else if (!is_open && has_begun && progress.has_live) {
            context.ui().error(fmt::format("Job \"{}\" is healthy with the new value.", id));
            return 0;
        } else if (!has_begun && (!progress.has_live || waited >= kChangeNoticedWithin)) {
            return 0;
        }
        context.env().sleep(kVariablePoll);
    }
    if (has_begun) {
        context.ui().warn(fmt::format(
            "The change is still being rolled out. To follow it: {} job status {}",
            context.program(),
            id
        ));
    }
    return 0;
}

}  // namespace nl::cli
