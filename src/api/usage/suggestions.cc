#include "api/usage/suggestions.h"

#include "model/job/resources.h"
#include "model/runs/submitter.h"

#include <algorithm>
#include <cmath>

namespace nl::api {
namespace {

constexpr std::int64_t kSuggestionMib = 1 << 20;
constexpr std::int64_t kSuggestedMemoryMbMin = 32;
constexpr std::int64_t kSuggestedMhzStep = 50;
constexpr std::int64_t kSuggestedMillicoresStep = 100;
/// A single thread can be measured as slightly more than one core.
constexpr std::int64_t kMillicoresTolerance = 50;
/// A service must have run this long before less is suggested for it.
constexpr Duration kServiceEvidenceMin = hours(1);
/// In a shorter run, starting the task takes more CPU time than the task's own time can explain.
constexpr double kCpuEvidenceSecondsMin = 1;

std::int64_t rounded_up_to(std::int64_t value, std::int64_t step) {
    return (value + step - 1) / step * step;
}

std::int64_t with_headroom(std::int64_t value) {
    return (value * 5 + 3) / 4;
}

/// Rounds up to a size that a user would write.
std::int64_t round_memory_mb(std::int64_t mb) {
    if (mb <= 256) {
        return rounded_up_to(mb, 16);
    }
    return rounded_up_to(mb, mb <= 2048 ? 64 : 256);
}

std::int64_t needed_memory_mb(const model::TaskUsageSummary& task) {
    const std::int64_t peak_mb =
        rounded_up_to(task.peak_memory_bytes, kSuggestionMib) / kSuggestionMib;
    // The peak of a killed task shows only its limit, and not what it needed.
    return round_memory_mb(std::max(
        {with_headroom(peak_mb),
         task.killed_at_mb * 3 / 2,
         task.is_item ? model::kItemMemoryMbMin : kSuggestedMemoryMbMin}
    ));
}

/// A task cannot use more than its own cores, so the usage never shows that it needs more.
std::int64_t needed_millicores(const model::TaskUsageSummary& task) {
    const std::int64_t padded = std::max<std::int64_t>(with_headroom(task.busiest_millicores), 1);
    const std::int64_t needed =
        task.is_item && padded < model::kMillicoresPerCore
            ? rounded_up_to(padded, kSuggestedMillicoresStep)
            : rounded_up_to(
                  std::max<std::int64_t>(task.busiest_millicores - kMillicoresTolerance, 1),
                  model::kMillicoresPerCore
              );
    return std::min(needed, task.reserved_millicores);
}

/// Returns why nothing may be lowered, or "".
std::string_view reason_to_keep(const model::TaskUsageSummary& task, bool is_complete) {
    if (!is_complete) {
        return "a node's data is missing";
    }
    if (task.is_batch) {
        return task.completions == 0 ? "no run has succeeded yet" : "";
    }
    const bool is_long_enough = task.run_seconds >= kServiceEvidenceMin.seconds() &&
                                task.last_time - task.first_time >= kServiceEvidenceMin.ns;
    return is_long_enough ? "" : "less than an hour of data";
}

}  // namespace

void merge_task_usage(model::TaskUsageSummary& sum, const model::TaskUsageSummary& more) {
    // During an update, nodes differ in their reservations, and the larger one is the safer base.
    const bool is_concurrent = std::abs(more.last_time - sum.last_time) < minutes(1).ns;
    const bool is_later = is_concurrent ? more.reserved_memory_mb > sum.reserved_memory_mb
                                        : more.last_time > sum.last_time;
    if (is_later) {
        sum.is_batch = more.is_batch;
        sum.is_item = more.is_item;
        sum.reserved_cpu = more.reserved_cpu;
        sum.reserved_millicores = more.reserved_millicores;
        sum.reserved_memory_mb = more.reserved_memory_mb;
    }
    const double run_seconds = sum.run_seconds + more.run_seconds;
    for (const auto mean :
         {&model::TaskUsageSummary::mean_cpu, &model::TaskUsageSummary::mean_millicores}) {
        const double weighted = static_cast<double>(sum.*mean) * sum.run_seconds +
                                static_cast<double>(more.*mean) * more.run_seconds;
        sum.*mean = run_seconds > 0 ? std::llround(weighted / run_seconds) : 0;
    }
    sum.first_time = std::min(sum.first_time, more.first_time);
    sum.last_time = std::max(sum.last_time, more.last_time);
    sum.run_seconds = run_seconds;
    sum.cpu_seconds += more.cpu_seconds;
    sum.completions += more.completions;
    sum.busiest_cpu = std::max(sum.busiest_cpu, more.busiest_cpu);
    sum.busiest_millicores = std::max(sum.busiest_millicores, more.busiest_millicores);
    sum.peak_memory_bytes = std::max(sum.peak_memory_bytes, more.peak_memory_bytes);
    sum.has_whole_peak = sum.has_whole_peak && more.has_whole_peak;
    sum.memory_kills += more.memory_kills;
    sum.killed_at_mb = std::max(sum.killed_at_mb, more.killed_at_mb);
    sum.card_seconds += more.card_seconds;
    sum.busy_card_seconds += more.busy_card_seconds;
}

void suggest_reservation(model::TaskUsageSummary& task, bool is_complete) {
    task.busiest_cpu = std::max(task.busiest_cpu, task.mean_cpu);
    task.busiest_millicores = std::max(task.busiest_millicores, task.mean_millicores);
    task.suggested_cpu = task.reserved_cpu;
    task.suggested_millicores = task.reserved_millicores;
    task.suggested_memory_mb = task.reserved_memory_mb;
    if (task.peak_memory_bytes == 0 && task.memory_kills == 0) {
        task.note = "nothing was measured";
        return;
    }
    task.note = reason_to_keep(task, is_complete);
    const bool may_lower = task.note.empty();

    const std::int64_t memory_mb = needed_memory_mb(task);
    const bool may_lower_memory = may_lower && task.memory_kills == 0 && task.has_whole_peak;
    task.suggested_memory_mb =
        may_lower_memory ? memory_mb : std::max(memory_mb, task.reserved_memory_mb);
    if (may_lower && !task.has_whole_peak) {
        task.note = "the peak memory is only a lower bound";
    }
    if (task.memory_kills > 0) {
        task.note = task.memory_kills == 1
                        ? std::string("killed once for lack of memory")
                        : fmt::format("killed {} times for lack of memory", task.memory_kills);
    }
    // The CPU time of a start or of a failed run would mislead in either direction.
    const double runs = static_cast<double>(std::max<std::int64_t>(task.completions, 1));
    const bool knows_cpu = may_lower && task.run_seconds / runs >= kCpuEvidenceSecondsMin;
    if (knows_cpu && task.reserved_millicores > 0) {
        task.suggested_millicores = needed_millicores(task);
        task.suggested_cpu =
            task.reserved_cpu * task.suggested_millicores / task.reserved_millicores;
    } else if (knows_cpu) {
        task.suggested_cpu = rounded_up_to(
            std::max<std::int64_t>(with_headroom(task.busiest_cpu), 1), kSuggestedMhzStep
        );
    }
}

void limit_suggestion(model::TaskUsageSummary& task, const LargestNode& largest) {
    if (largest.cpu > 0 && task.reserved_millicores == 0) {
        task.suggested_cpu = std::min(task.suggested_cpu, largest.cpu);
    }
    if (largest.memory_mb > 0 && task.suggested_memory_mb > largest.memory_mb) {
        task.suggested_memory_mb = largest.memory_mb;
        task.note +=
            task.note.empty() ? "no node has more memory" : ", and no node has more memory";
    }
}

}  // namespace nl::api
