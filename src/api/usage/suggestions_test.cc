#include "api/usage/suggestions.h"

#include "base/rng.h"

#include <gtest/gtest.h>

namespace nl::api {
namespace {

/// Returns a service that reserves far more than it has used for a day.
model::TaskUsageSummary oversized_service() {
    return {
        .last_time = hours(24).ns,
        .run_seconds = 86'400,
        .reserved_cpu = 2000,
        .reserved_memory_mb = 4096,
        .mean_cpu = 100,
        .busiest_cpu = 300,
        .peak_memory_bytes = 400 << 20,
        .has_whole_peak = true
    };
}

model::TaskUsageSummary with_suggestion(model::TaskUsageSummary task, bool is_complete = true) {
    suggest_reservation(task, is_complete);
    return task;
}

TEST(UsageSuggestions, AddAQuarterToThePeakAndToTheBusiestHour) {
    const auto task = with_suggestion(oversized_service());
    EXPECT_EQ(task.suggested_memory_mb, 512);
    EXPECT_EQ(task.suggested_cpu, 400);
    EXPECT_EQ(task.note, "");
}

TEST(UsageSuggestions, LowerNothingWithoutEnoughData) {
    auto young = oversized_service();
    young.last_time = minutes(10).ns;
    auto unfinished = oversized_service();
    unfinished.is_batch = true;
    auto unmeasured = oversized_service();
    unmeasured.peak_memory_bytes = 0;
    for (const auto& task :
         {with_suggestion(young),
          with_suggestion(unfinished),
          with_suggestion(unmeasured),
          with_suggestion(oversized_service(), false)}) {
        EXPECT_EQ(task.suggested_memory_mb, 4096) << task.note;
        EXPECT_EQ(task.suggested_cpu, 2000) << task.note;
        EXPECT_NE(task.note, "");
    }
}

TEST(UsageSuggestions, KeepTheMemoryIfThePeakIsALowerBoundOnAnyNode) {
    auto task = oversized_service();
    auto other = oversized_service();
    other.has_whole_peak = false;
    merge_task_usage(task, other);
    EXPECT_EQ(with_suggestion(task).suggested_memory_mb, 4096);
    EXPECT_EQ(with_suggestion(task).suggested_cpu, 400);
}

TEST(UsageSuggestions, FitIntoANode) {
    auto task = oversized_service();
    task.memory_kills = 1;
    task.killed_at_mb = 4096;
    task.busiest_cpu = 5000;
    task = with_suggestion(task);
    limit_suggestion(task, {.cpu = 5200, .memory_mb = 5000});
    EXPECT_EQ(task.suggested_cpu, 5200);
    EXPECT_EQ(task.suggested_memory_mb, 5000);
    EXPECT_EQ(task.note, "killed once for lack of memory, and no node has more memory");
}

TEST(UsageSuggestions, GiveOneThreadOneCoreAndAWaitingItemAFraction) {
    auto item = oversized_service();
    item.is_batch = true;
    item.is_item = true;
    item.completions = 1;
    item.reserved_millicores = 8000;
    item.mean_millicores = 1010;
    EXPECT_EQ(with_suggestion(item).suggested_millicores, 1000);
    item.mean_millicores = 120;
    EXPECT_EQ(with_suggestion(item).suggested_millicores, 200);
    item.mean_millicores = 8200;
    EXPECT_EQ(with_suggestion(item).suggested_millicores, 8000);
}

TEST(UsageSuggestions, NeverGoBelowAPeakOfAnyNodeOrLowerMemoryAfterAKill) {
    Rng rng(1);
    const auto below = [&rng](std::uint64_t end) {
        return static_cast<std::int64_t>(rng.next() % end);
    };
    for (int round = 0; round < 2000; ++round) {
        auto task = oversized_service();
        auto other = oversized_service();
        other.reserved_memory_mb = task.reserved_memory_mb = 1 + below(20'000);
        other.peak_memory_bytes = 1 + below(1ULL << (20 + round % 16));
        other.memory_kills = below(2);
        other.killed_at_mb = other.memory_kills * (1 + below(20'000));
        merge_task_usage(task, other);
        suggest_reservation(task, below(2) == 0);
        ASSERT_GE(task.suggested_memory_mb << 20, other.peak_memory_bytes);
        if (other.memory_kills > 0) {
            ASSERT_GE(task.suggested_memory_mb, task.reserved_memory_mb);
            ASSERT_GT(task.suggested_memory_mb, other.killed_at_mb);
        }
    }
}

}  // namespace
}  // namespace nl::api
