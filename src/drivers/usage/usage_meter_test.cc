#include "drivers/usage/usage_meter.h"

#include "drivers/usage/counters.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

namespace nl::drivers {
namespace {

class UsageMeterTest : public ::testing::Test {
protected:
    static constexpr std::int64_t kMb = 1 << 20;

    static client::TaskId item(std::uint64_t number) {
        return {Uuid::derived(Uuid{}, number), "t", 0};
    }
    static MeteredTask task(std::vector<std::string> cards = {}, std::string job = "fit") {
        return {
            .owner =
                {.namespace_ = "default",
                 .job_id = std::move(job),
                 .group = "g",
                 .task = "t",
                 .job_index = 5,
                 .cpu_mhz = 1000,
                 .memory_mb = 256,
                 .core_mhz = 2000},
            .limit_mb = 512,
            .cards = std::move(cards)
        };
    }
    static Instant at(std::int64_t second) { return Instant{} + hours(100) + seconds(second); }
    static WallTime wall(std::int64_t second) {
        return WallTime{} + hours(500'000) + seconds(second);
    }
    static UsageMeter started(std::int64_t second, std::optional<UsageCheckpoint> checkpoint = {}) {
        return UsageMeter(UsageMeter::Start{
            .now = at(second), .wall = wall(second), .cores = 2, .checkpoint = std::move(checkpoint)
        });
    }
    UsageRow only_row(std::int64_t second) {
        const UsageRecord record = meter.close(at(second), wall(second));
        EXPECT_EQ(record.rows.size(), 1U);
        return record.rows.empty() ? UsageRow{} : record.rows.front();
    }
    /// Reads the card every ten seconds, and returns for how long it has been idle.
    Duration load_card(std::int64_t percent, std::int64_t from, std::int64_t until) {
        for (std::int64_t second = from; second <= until; second += 10) {
            meter.sample_cards(
                {{.id = "a", .load_percent = percent, .memory_bytes = kMb}}, at(second)
            );
        }
        return meter.cards(at(until)).at(0).idle;
    }

    UsageMeter meter = started(0);
};

TEST_F(UsageMeterTest, ACardsRowHasEachHolderWithItsPeriod) {
    meter.add(item(1), task({"a"}), false, at(2));
    meter.finish(item(1), {}, at(10));
    meter.add(item(2), task({"a"}), false, at(11));
    meter.finish(item(2), {}, at(20));
    meter.add(item(3), task({"a"}, "next"), false, at(30));
    UsageRecord sum = meter.close(at(60), wall(60));
    meter.finish(item(3), {}, at(70));
    merge_usage_record(sum, meter.close(at(120), wall(120)));
    std::vector<std::string> periods;
    const std::int64_t start_ms = Duration{wall(0).unix_ns}.ms();
    for (const CardHold& hold : sum.cards.at(0).holds) {
        periods.push_back(
            fmt::format("{} {} {}", hold.job_id, hold.start_ms - start_ms, hold.end_ms - start_ms)
        );
    }
    EXPECT_EQ(periods, (std::vector<std::string>{"fit 2000 20000", "next 30000 70000"}));
}

TEST_F(UsageMeterTest, AnArrayIsOneRowThatIncludesItemsWithoutAReading) {
    meter.add(item(1), task(), false, at(0));
    meter.add(item(2), task(), false, at(0));
    meter.sample(item(1), {.cpu_time = seconds(10), .memory_bytes = 100 * kMb}, at(10));
    meter.finish(item(2), {.cpu_time = seconds(3), .peak_memory_bytes = 150 * kMb}, at(20));
    const UsageRow row = only_row(60);
    EXPECT_EQ(row.cpu_ms, 13'000);
    EXPECT_EQ(row.run_ms, 80'000);
    EXPECT_EQ(row.memory_kib, 250 * 1024);
    EXPECT_EQ(row.instance_memory_kib, 150 * 1024);
    EXPECT_EQ(row.reserved_millicores, 1000);
    EXPECT_EQ(row.limit_mb, 1024);
    EXPECT_EQ(row.completions, 1);

    meter.finish(item(1), {.cpu_time = seconds(25)}, at(70));
    const UsageRow next = only_row(120);
    EXPECT_EQ(next.cpu_ms, 15'000);
    EXPECT_EQ(next.reserved_mb, 256);
    EXPECT_TRUE(meter.close(at(180), wall(180)).rows.empty());
}

TEST_F(UsageMeterTest, APeakBetweenReadingsCountsOnceAndWithoutTheFileCache) {
    const client::TaskCounters after_spike{
        .memory_bytes = 10 * kMb, .high_water_bytes = 400 * kMb, .reclaimable_bytes = 300 * kMb
    };
    meter.add(item(1), task(), false, at(0));
    meter.sample(item(1), after_spike, at(10));
    EXPECT_EQ(only_row(60).memory_kib, 100 * 1024);
    meter.sample(item(1), after_spike, at(70));
    EXPECT_EQ(only_row(120).memory_kib, 10 * 1024);
}

TEST_F(UsageMeterTest, ADeletedFileIsNoPeak) {
    meter.add(item(1), task(), false, at(0));
    const client::TaskCounters writing{
        .memory_bytes = kMb, .high_water_bytes = 101 * kMb, .reclaimable_bytes = 100 * kMb
    };
    meter.sample(item(1), writing, at(10));
    meter.sample(item(1), {.memory_bytes = kMb, .high_water_bytes = 301 * kMb}, at(20));
    EXPECT_EQ(only_row(60).memory_kib, 1024);
}

TEST_F(UsageMeterTest, AKillIsCountedOnce) {
    meter.add(item(1), task(), false, at(0));
    meter.sample(item(1), {.memory_bytes = kMb, .memory_kills = 1}, at(10));
    meter.finish(item(1), {.exit_code = 137, .oom_killed = true}, at(11));
    const UsageRow row = only_row(60);
    EXPECT_EQ(row.memory_kills, 1);
    EXPECT_EQ(row.killed_at_mb, 512);
    EXPECT_EQ(milliseconds(row.last_kill_ms).ns, wall(10).unix_ns);
    EXPECT_EQ(row.completions, 0);
}

TEST_F(UsageMeterTest, AShortRestartLosesNoCpuTimeAndALongOneInventsNone) {
    for (const std::uint64_t number : {1U, 2U}) {
        meter.add(item(number), task(), false, at(0));
        meter.sample(item(number), {.cpu_time = seconds(50)}, at(60));
    }
    meter.close(at(60), wall(60));
    const UsageCheckpoint checkpoint = meter.checkpoint(at(60), wall(60));

    meter = started(90, checkpoint);
    meter.add(item(1), task(), true, at(90));
    meter.sample(item(1), {.cpu_time = seconds(80)}, at(91));
    meter.finish_unwatched(item(2), task(), {.cpu_time = seconds(55)}, at(91));
    // One has started after the checkpoint, and one has been recorded before it.
    meter.add(item(3), task(), true, at(91));
    meter.sample(item(3), {.cpu_time = seconds(7)}, at(92));
    meter.finish_unwatched(item(4), task(), {.cpu_time = seconds(9)}, at(92));
    EXPECT_EQ(only_row(120).cpu_ms, 42'000);

    meter = started(4000, checkpoint);
    meter.add(item(1), task(), true, at(4000));
    meter.sample(item(1), {.cpu_time = seconds(3000)}, at(4001));
    meter.sample(item(1), {.cpu_time = seconds(3010)}, at(4011));
    EXPECT_EQ(only_row(4020).cpu_ms, 10'000);
}

TEST_F(UsageMeterTest, ACardIsIdleOnlyWhileOneJobHoldsItWithoutLoad) {
    EXPECT_EQ(load_card(0, 0, 100), Duration{});
    meter.add(item(1), task({"a"}), false, at(100));
    EXPECT_EQ(load_card(0, 110, 3710), hours(1));

    meter.close(at(3710), wall(3710));
    meter = started(3730, meter.checkpoint(at(3710), wall(3710)));
    meter.add(item(1), task({"a"}), true, at(3730));
    EXPECT_EQ(load_card(0, 3740, 3740), hours(1) + seconds(30));

    EXPECT_EQ(load_card(50, 3750, 3750), Duration{});
    EXPECT_EQ(load_card(0, 3760, 3800), seconds(40));
    meter.finish(item(1), {}, at(3801));
    meter.add(item(2), task({"a"}, "other"), false, at(3802));
    EXPECT_EQ(load_card(0, 3810, 3820), seconds(10));
    EXPECT_EQ(load_card(model::kUnmeasured, 3830, 3900), Duration{});
}

TEST(UsageCounters, MemoryIncludesMappedFilesButNotTheRestOfTheCache) {
    const std::string directory =
        ::testing::TempDir() + "usage-counters-" + std::to_string(::getpid());
    std::filesystem::create_directories(directory);
    std::ofstream(directory + "/memory.stat") << "anon 100\nfile 900\nshmem 10\nfile_mapped 50\n";
    std::ofstream(directory + "/memory.current") << "1000\n";
    const auto counters = read_cgroup_memory({.is_v2 = true, .memory = directory});
    std::filesystem::remove_all(directory);
    EXPECT_EQ(counters.value_or(client::TaskCounters{}).memory_bytes, 150);
    EXPECT_EQ(counters.value_or(client::TaskCounters{}).reclaimable_bytes, 850);
}

TEST(UsageCounters, AContainersCgroupMustNameTheContainer) {
    const auto unified =
        container_directories("0::/system.slice/docker-abc.scope/init\n", "abc", true);
    EXPECT_EQ(
        unified.value_or(CounterDirectories{}).cpu, "/sys/fs/cgroup/system.slice/docker-abc.scope"
    );
    const auto split =
        container_directories("3:cpu:/x\n2:memory:/docker/abc\n0::/\n", "abc", false);
    EXPECT_EQ(split.value_or(CounterDirectories{}).cpu, "/sys/fs/cgroup/cpuacct/docker/abc");
    EXPECT_FALSE(container_directories("0::/user.slice\n", "abc", true).has_value());
}

}  // namespace
}  // namespace nl::drivers
