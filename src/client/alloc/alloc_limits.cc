// Enforces an allocation's max_run_duration, and watches the size of its ephemeral disk.
#include "client/alloc/alloc_runner.h"
#include "client/lifecycle/task_events.h"
#include "model/allocation/event_cause.h"
#include "model/allocation/task_event_words.h"
#include "model/runs/steps.h"
#include "model/volume_backup.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <utility>

namespace nl::client {
namespace {

constexpr std::int64_t kBytesPerMegabyte = 1 << 20;
/// Walking a small tree costs some 50 µs.
constexpr Duration kMeasureEvery = seconds(10);
/// The more allocations there are, the rarer each is measured: together not more often than this.
constexpr Duration kBetweenMeasures = milliseconds(5);

std::int64_t disk_size_mb(const model::TaskGroup& group) {
    return group.ephemeral_disk ? group.ephemeral_disk->size_mb : 0;
}

}  // namespace

void AllocRunner::measure(RunnerContext& c) {
    measuring_ticket_ = c.tickets.issue(alloc_->id);
    c.out.files.push_back({*measuring_ticket_, env::MeasureAlloc{alloc_->id}});
}

void AllocRunner::on_measured(RunnerContext& c, const env::FileDone& done) {
    measuring_ticket_.reset();
    measure_due_ = c.now.instant +
                   std::max(kMeasureEvery, kBetweenMeasures * static_cast<std::int64_t>(c.allocs));
    std::int64_t bytes = 0;
    std::from_chars(done.data.data(), done.data.data() + done.data.size(), bytes);
    if (has_superseded_disk()) {
        handover_.superseded_bytes = static_cast<std::uint64_t>(bytes);
    }
    const std::int64_t size_mb = disk_size_mb(*group_);
    const std::int64_t excess = bytes - (size_mb * kBytesPerMegabyte);
    disk_excess_ =
        done.result && size_mb > 0 && excess > 0 ? static_cast<std::uint64_t>(excess) : 0;
    if (disk_excess() == 0) {
        return;
    }
    // Nomad never enforces the size, so jobs that work there often exceed it. Only the node knows
    // whether that does harm.
    c.out.look_at_disk = true;
    const auto running = std::ranges::find_if(tasks_, &TaskRunner::running);
    if (running != tasks_.end() && !std::exchange(has_warned_of_disk_, true)) {
        std::string warning = fmt::format(
            "The allocation's files take {} MB, but its ephemeral_disk size is {} MB. It will be "
            "stopped if the node runs out of space.",
            (bytes + kBytesPerMegabyte - 1) / kBytesPerMegabyte,
            size_mb
        );
        c.out.log.push_back(fmt::format("allocation {}: {}", alloc_->id, warning));
        (*running)->say(c, events::said("Disk Size Exceeded", std::move(warning)));
    }
}

void AllocRunner::fail_for_disk(RunnerContext& c) {
    const std::int64_t size_mb = disk_size_mb(*group_);
    fail_running(
        c,
        events::disk_exceeded(size_mb),
        fmt::format(
            "the allocation exceeded its ephemeral disk limit of {} MB, and the node ran out of "
            "space",
            size_mb
        )
    );
    coordinate(c);
}

bool AllocRunner::may_measure() const {
    // A backup job restores a volume of unknown size here, and checks the free space itself.
    const bool is_backup =
        !group_->tasks.empty() && group_->tasks.front().driver == model::kBackupDriver;
    // Incoming data is temporarily stored twice.
    return directory_ready_ && !measuring_ticket_ && !handover_.transfer && !is_backup;
}

void AllocRunner::watch_limits(RunnerContext& c) {
    if (terminal() || stopping_) {
        limits_.clear();
        return;
    }
    const auto why = [](Duration limit) {
        return fmt::format("max_run_duration of {} exceeded", to_string(limit));
    };
    const auto timeout_event = [&why](Duration limit) {
        return model::with_failure_cause(
            events::said("Task hook message", why(limit)), FailureCause::RunDuration
        );
    };
    WallTime first_start;
    for (const auto& runner : tasks_) {
        const std::string& name = runner->task().name;
        const WallTime began = runner->state().started_at;
        first_start = began.is_zero() || (!first_start.is_zero() && first_start < began)
                          ? first_start
                          : began;
        const bool runs = runner->phase() == TaskRunner::Phase::Running;
        const Duration limit = runner->task().max_run_duration.value_or(Duration{});
        if (limits_.task_is_up(name, runs ? limit : Duration{}, began, c.now)) {
            fail_because(fmt::format("task \"{}\": {}", name, why(limit)));
            runner->kill_as_failed(c, timeout_event(limit), why(limit));
        }
    }
    const WallTime known = limits_.began();
    const Duration limit = group_->max_run_duration.value_or(Duration{});
    if (limits_.group_is_up(limit, first_start, c.now)) {
        // Later workflow steps must not mistake partial work for success.
        if (model::runs_to_completion(*alloc_->job, *group_) && !model::is_workflow(*alloc_->job)) {
            end_out_of_time(c);
        } else {
            fail_because(why(limit));
            fail_running(c, timeout_event(limit), why(limit));
        }
    }
    record_changed_ = record_changed_ || !(limits_.began() == known);
    if (may_measure() && measure_due_ <= c.now.instant) {
        measure(c);
    }
}

void AllocRunner::end_out_of_time(RunnerContext& c) {
    why_ended_ = model::kOutOfTime;
    record_changed_ = true;
    for (const auto& runner : tasks_) {
        runner->kill_because(c, why_ended_);
    }
}

}  // namespace nl::client
