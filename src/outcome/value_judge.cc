#include "outcome/value_judge.h"

#include "outcome/task_failures.h"

#include <fmt/format.h>

#include <algorithm>

namespace nl::outcome {
namespace {

/// If no node reports a changed template within this time, the change affects none.
constexpr Duration kChangeNoticedWithin = seconds(5);
/// A rollout in which no allocation has its turn for this long waits for missing instances.
constexpr Duration kRolloutHeldAfter = seconds(10);
/// A first start may crash until a service that it needs is up.
constexpr std::int64_t kFirstStartRestartsMax = 3;
/// It may also fail its checks until a script has set up that service, which a wait prevents.
constexpr Duration kFirstStartAwaitedFor = seconds(30);
constexpr const char* kUnrelatedOutage = "that did not begin with this value";
constexpr const char* kUnreadItems = "it does not read these items";
constexpr const char* kOutageWarning = "outage";

bool has_running(const Allocations& allocs, const std::string& group) {
    return std::ranges::any_of(allocs, [&](const Allocation& one) {
        return one.group == group && one.runs();
    });
}

/// A task that runs for longer before it exits may have waited for another service.
bool has_crashed_at_once(const Task& task) {
    const std::vector<Crash> crashes = crashes_of(task);
    return task.state != Task::State::Running && !crashes.empty() &&
           (crashes.back().started_at.is_zero() ||
            crashes.back().time - crashes.back().started_at < kChangeNoticedWithin);
}

/// Returns null if the group has none.
const Allocation* newest_of(const Allocations& allocs, const std::string& group) {
    const Allocation* newest = nullptr;
    for (const Allocation& alloc : allocs) {
        if (alloc.group == group &&
            (newest == nullptr || alloc.create_index >= newest->create_index)) {
            newest = &alloc;
        }
    }
    return newest;
}

}  // namespace

Outcome ValueJudge::judge(const ValueView& view, Duration elapsed) {
    NL_ASSERT(!has_ended_);
    elapsed_ = elapsed;
    Outcome out = decide(view);
    if (out.has_failed() && change_.age) {
        out.reason += "\nTo go on without this check, pass -detach.";
    }
    out.notes = std::exchange(notes_, {});
    has_looked_ = true;
    has_ended_ = !out.is_waiting();
    return out;
}

Outcome ValueJudge::decide(const ValueView& view) {
    Allocations readers = view.allocs;
    std::erase_if(readers, [this](const Allocation& one) {
        return !change_.groups.contains(one.group);
    });
    has_been_healthy_ |= std::ranges::any_of(readers, [](const Allocation& one) {
        return one.is_healthy == true || one.rollout.is_healthy == true;
    });
    const ValueProgress progress = measure(readers);
    if (const std::string why = excuse(readers, progress); !why.empty()) {
        return warn_of_outage(why);
    }
    if (!progress.failure.empty()) {
        return describe_failure(progress);
    }
    if (Outcome hold = judge_hold(progress); !hold.is_waiting()) {
        return hold;
    }
    if (!has_begun_ && !progress.has_live && !change_.is_strict) {
        return succeeded();
    }
    if (Outcome nodes = judge_nodes(view.silent_node); nodes.has_failed()) {
        return nodes;
    }
    if (progress.is_open && !std::exchange(has_begun_, true)) {
        notes_.push_back(
            {.text = fmt::format("Starting job \"{}\" with the new value...", change_.job)}
        );
    }
    const Duration noticed_within = kChangeNoticedWithin + change_.template_wait -
                                    std::max(change_.age.value_or(Duration{}), Duration{});
    const bool may_be_unnoticed =
        (!has_begun_ || silent_since_) && elapsed_ - silent_until_ < noticed_within;
    if (progress.is_open || (has_begun_ && !progress.has_live) || may_be_unnoticed) {
        return waiting();
    }
    for (const auto& [group, rule] : change_.groups) {
        if (change_.is_strict && !has_running(readers, group)) {
            if (Outcome outage = judge_outage(view.allocs, group);
                outage.state != Outcome::State::Succeeded) {
                return outage;
            }
        }
    }
    if (warned_.contains(kOutageWarning) || (change_.age && !has_begun_)) {
        return succeeded();
    }
    return succeeded(
        has_begun_
            ? fmt::format("Job \"{}\" is healthy with the new value.", change_.job)
            : fmt::format(
                  "No allocation of job \"{}\" has reported a changed file, so none has restarted.",
                  change_.job
              )
    );
}

ValueProgress ValueJudge::measure(const Allocations& readers) {
    Allocations relevant = readers;
    // The next command of a script may set what another task still waits for.
    const bool lacks_input = std::ranges::any_of(readers, [](const Allocation& one) {
        return one.is_live() && !missing_input(one).empty();
    });
    for (Allocation& alloc : relevant) {
        if (change_.age && has_worked_with_value(change_, readers, alloc)) {
            alloc.rollout.has_taken = alloc.replacement.has_failed = false;
        } else if (change_.is_strict && !lacks_input && starts_with_value(change_, alloc) &&
                   (alloc.is_live() || !change_.age)) {
            first_starts_.insert(alloc.id);
        }
    }
    ValueProgress progress = progress_of_value(relevant, change_.index, change_.age.has_value());
    for (const Allocation& alloc : readers) {
        if (first_starts_.contains(alloc.id) && progress.failure.empty()) {
            add_first_start(alloc, progress);
        }
    }
    return progress;
}

void ValueJudge::add_first_start(const Allocation& alloc, ValueProgress& progress) {
    const bool has_failed = alloc.status == Allocation::Status::Failed;
    const bool has_newer_value = alloc.rollout.is_waiting || alloc.rollout.has_taken;
    if (alloc.rollout.is_healthy == true || has_newer_value || (!alloc.is_live() && !has_failed)) {
        return;
    }
    // The node's own result may be from the time in which the allocation waited for the value.
    const Duration deadline = change_.groups.at(alloc.group).deadline;
    const bool is_late = elapsed_ + change_.age.value_or(Duration{}) >= deadline;
    const bool is_wait_over = elapsed_ >= kFirstStartAwaitedFor;
    const bool has_crashed = std::ranges::any_of(alloc.tasks, [&](const Task& task) {
        return has_crashed_at_once(task) &&
               (is_wait_over || task.restarts >= kFirstStartRestartsMax);
    });
    if (has_failed || has_crashed || is_late) {
        progress.failure = has_failed || has_crashed
                               ? "an allocation failed"
                               : "an allocation is not healthy after " + to_string(deadline);
        progress.failed_alloc = alloc.id;
        progress.is_down = has_failed;
    } else if (!is_wait_over || !alloc.runs()) {
        progress.is_open = progress.is_moving = true;
    } else {
        warn_of_outage("it has only just started, and may need longer or wait for another service");
    }
}

/// Returns why the job's state cannot be held against this command, or "".
std::string ValueJudge::excuse(const Allocations& readers, const ValueProgress& progress) const {
    const bool is_starting = progress.is_open || !progress.failure.empty();
    if (is_starting && !change_.missing_item.empty() && !has_been_healthy_) {
        return fmt::format("it still lacks the item {}", change_.missing_item);
    }
    const bool has_group_down = std::ranges::any_of(change_.groups, [&](const auto& group) {
        const Allocation* newest = newest_of(readers, group.first);
        return !has_running(readers, group.first) &&
               (newest == nullptr || newest->status != Allocation::Status::Complete);
    });
    // Before this change can have had any effect, the job was already in trouble.
    const bool is_troubled = is_starting || has_group_down;
    return change_.is_unread && !has_looked_ && is_troubled ? kUnreadItems : "";
}

Outcome ValueJudge::warn_of_outage(const std::string& why_harmless) {
    warn_once(
        kOutageWarning,
        fmt::format(
            "Job \"{0}\" is not healthy, but {1}. To see why: {2} job status {0}",
            change_.job,
            why_harmless,
            change_.program
        )
    );
    return succeeded();
}

Outcome ValueJudge::describe_failure(const ValueProgress& progress) const {
    const std::string id = progress.failed_alloc.substr(0, progress.failed_alloc.find('-'));
    return failed(fmt::format(
        "The variable is stored, but in job \"{}\", {}. {}{}",
        change_.job,
        progress.failure,
        progress.is_down ? fmt::format(
                               "Set the previous value again, and start the instance with: {} job "
                               "eval -force-reschedule {}",
                               change_.program,
                               change_.job
                           )
                         : "Correct the variable.",
        id.empty() ? "" : fmt::format("\nTo see why: {} alloc logs -stderr {}", change_.program, id)
    ));
}

/// Fails if the rollout cannot go on by itself.
Outcome ValueJudge::judge_hold(const ValueProgress& progress) {
    if (progress.has_stopped_first) {
        warn_once(
            "order", "The old allocation stops first, because a successor cannot start beside it."
        );
    }
    if (!progress.is_open || progress.is_moving || progress.awaits_result) {
        held_since_.reset();
        return waiting();
    }
    held_since_ = held_since_.value_or(elapsed_);
    if (elapsed_ - *held_since_ < kRolloutHeldAfter) {
        return waiting();
    }
    if (progress.has_dead_instance && change_.age) {
        return warn_of_outage(kUnrelatedOutage);
    }
    if (progress.has_dead_instance) {
        return failed(fmt::format(
            "The variable is stored, but job \"{0}\" cannot roll it out while an instance is down. "
            "Start that with: {1} job eval -force-reschedule {0}",
            change_.job,
            change_.program
        ));
    }
    warn_once(
        "hold",
        fmt::format(
            "The rollout waits for a deployment, a drain or unavailable instances. To see which: "
            "{} job status {}",
            change_.program,
            change_.job
        )
    );
    return waiting();
}

Outcome ValueJudge::judge_nodes(const std::string& silent) {
    if (silent.empty()) {
        return waiting();
    }
    silent_since_ = silent_since_.value_or(elapsed_);
    silent_until_ = elapsed_;
    warn_once("node", fmt::format("Waiting for node {}, which does not answer.", silent));
    if (elapsed_ - *silent_since_ < kNodeAwaitedFor) {
        return waiting();
    }
    return failed(fmt::format(
        "The variable is stored, but node {} does not answer. Its instances of job \"{}\" get the "
        "value when it returns.",
        silent,
        change_.job
    ));
}

/// Judges a group without a running instance.
Outcome ValueJudge::judge_outage(const Allocations& allocs, const std::string& group) {
    const Allocation* newest = newest_of(allocs, group);
    // A step, such as a migration, is meant to end.
    if (newest != nullptr && newest->status == Allocation::Status::Complete && newest->is_wanted) {
        return succeeded();
    }
    // The next command of a script may set the item, and other groups may wait for this one.
    for (const Allocation& alloc : allocs) {
        const std::string missing = alloc.is_live() || &alloc == newest ? missing_input(alloc) : "";
        if (!missing.empty()) {
            warn_once(
                kOutageWarning,
                fmt::format(
                    "Job \"{}\" does not run yet ({}), so this command does not wait.",
                    change_.job,
                    missing
                )
            );
            return succeeded();
        }
    }
    if (newest == nullptr && change_.is_shared) {
        warn_once(
            kOutageWarning,
            fmt::format("Job \"{}\" also reads the variable, but has not been placed.", change_.job)
        );
        return succeeded();
    }
    if (change_.is_unread && !has_begun_) {
        return warn_of_outage(kUnreadItems);
    }
    if (change_.age && !has_begun_ && !may_have_begun_with_value(change_, allocs, group)) {
        return warn_of_outage(kUnrelatedOutage);
    }
    if (newest != nullptr && newest->is_live() && !first_failure(*newest)) {
        return waiting();
    }
    return failed(fmt::format(
        "The variable is stored, but group \"{0}\" of job \"{1}\" has no running instance. To see "
        "why: {2} job status {1}\nTo start a failed instance with this value: {2} job eval "
        "-force-reschedule {1}",
        group,
        change_.job,
        change_.program
    ));
}

void ValueJudge::warn_once(const std::string& subject, std::string text) {
    if (warned_.insert(subject).second) {
        notes_.push_back({Note::Kind::Warning, std::move(text)});
    }
}

}  // namespace nl::outcome
