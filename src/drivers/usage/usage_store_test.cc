#include "drivers/usage/usage_store.h"

#include "drivers/usage/usage_views.h"
#include "io/files.h"
#include "io/testing/temp_dir.h"

#include <gtest/gtest.h>

#include <filesystem>

namespace nl::drivers {
namespace {

class UsageStoreTest : public ::testing::Test {
protected:
    static constexpr std::int64_t kMinute = 60'000;
    static constexpr std::int64_t kFirst = hours(500'000).ms();

    /// Returns a row that uses one core and 100 MiB for a minute.
    static UsageRow row(std::string ns, std::string job) {
        return {
            .owner = {.namespace_ = std::move(ns), .job_id = std::move(job), .job_index = 7},
            .run_ms = kMinute,
            .cpu_ms = kMinute,
            .memory_kib_seconds = 6'144'000,
            .memory_kib = 102'400,
            .instance_memory_kib = 102'400
        };
    }
    static UsageRecord minute(std::int64_t number, std::vector<UsageRow> rows) {
        return {
            .start_ms = kFirst + number * kMinute,
            .end_ms = kFirst + (number + 1) * kMinute,
            .covered_ms = kMinute,
            .cpu_ms = 3 * kMinute,
            .rows = std::move(rows)
        };
    }
    void reopen() {
        store.reset();
        store = std::make_unique<UsageStore>(UsageStore::Options{
            .directory = directory, .bytes_max = bytes_max, .disk_space = [this] { return space; }
        });
    }
    void SetUp() override { reopen(); }
    void append(std::int64_t number) { store->append(minute(number, {row("a", "web")}), {}); }
    std::int64_t recorded_minutes(bool by_minute) {
        std::int64_t sum = 0;
        store->scan(0, by_minute, [&sum](const UsageRecord& record) { sum += record.covered_ms; });
        return sum / kMinute;
    }
    std::uint64_t bytes_on_disk() const {
        std::uint64_t sum = 0;
        for (const auto& file : std::filesystem::directory_iterator(directory)) {
            std::error_code deleted;
            const std::uintmax_t size = file.file_size(deleted);
            sum += deleted ? 0 : size;
        }
        return sum;
    }
    static protocol::UsageQuery five_minutes(protocol::UsageView view) {
        return {.view = view, .start_ms = kFirst, .step_ms = kMinute, .steps = 5, .sees_all = true};
    }

    io::TempDir temporary;
    std::string directory = temporary.path() + "/usage";
    std::uint64_t bytes_max = kUsageStoreBytesMax;
    DiskSpace space{.total_bytes = 1ULL << 40, .free_bytes = 1ULL << 39};
    std::unique_ptr<UsageStore> store;
};

TEST_F(UsageStoreTest, KeepsTwoWeeksAcrossRestartsAndNoMore) {
    constexpr std::int64_t kDays = 16;
    // One minute of every eighth hour.
    for (std::int64_t hour = 0; hour < kDays * 24; hour += 8) {
        append(hour * 60);
    }
    store->append(minute(kDays * 24 * 60, {}), {.time_ms = 42});
    reopen();
    EXPECT_EQ(recorded_minutes(false), 14 * 3 + 1);
    EXPECT_EQ(recorded_minutes(true), 14 * 3 + 1);
    EXPECT_EQ(store->checkpoint().value_or(UsageCheckpoint{}).time_ms, 42);
}

TEST_F(UsageStoreTest, StaysWithinItsLimitByDroppingTheOldest) {
    bytes_max = 6U << 20;
    reopen();
    constexpr std::int64_t kHours = 120;
    for (std::int64_t hour = 0; hour < kHours; ++hour) {
        std::vector<UsageRow> rows;
        for (std::uint64_t job = 0; job < 420; ++job) {
            const Uuid id = Uuid::derived(Uuid{}, static_cast<std::uint64_t>(hour) * 1000 + job);
            rows.push_back(row("a", id.str() + Uuid::derived(id, 1).str()));
        }
        store->append(minute(hour * 60, std::move(rows)), {});
        ASSERT_LE(bytes_on_disk(), bytes_max);
    }
    EXPECT_EQ(store->problem(), "");
    EXPECT_GT(recorded_minutes(false), 10);
    EXPECT_GT(store->oldest_ms().value_or(0), kFirst);
}

TEST_F(UsageStoreTest, ADamagedStoreIsReplaced) {
    for (const char* file : {"/CURRENT", "/opening"}) {
        append(0);
        store.reset();
        ASSERT_TRUE(io::write_file_atomic(directory + file, "garbage"));
        reopen();
        append(1);
        EXPECT_EQ(recorded_minutes(true), 1) << file;
        EXPECT_EQ(store->problem(), "") << file;
    }
}

TEST_F(UsageStoreTest, AnyOtherErrorCostsOnlyThatRecord) {
    append(0);
    reopen();
    {
        // RocksDB reports the lock of another user as an I/O error.
        const auto other = io::RecordStore::open(directory);
        ASSERT_TRUE(other.has_value());
        append(1);
    }
    append(2);
    EXPECT_EQ(recorded_minutes(true), 2);
}

TEST_F(UsageStoreTest, AFullDiskPausesItAndALastingOneGetsItsSpace) {
    append(0);
    space.free_bytes = 1U << 20;
    append(1);
    EXPECT_EQ(recorded_minutes(true), 1);
    EXPECT_EQ(store->problem(), "records nothing while its disk is full");
    append(2);
    EXPECT_FALSE(io::exists(directory));
    space.free_bytes = 1ULL << 39;
    append(3);
    EXPECT_EQ(recorded_minutes(true), 1);
    EXPECT_EQ(store->problem(), "");
}

TEST_F(UsageStoreTest, ANodesChartNamesOnlyVisibleJobsAndShowsItsGaps) {
    const std::vector<UsageRow> rows{row("a", "web"), row("b", "secret"), row("c", "earlier")};
    store->append(minute(0, rows), {});
    store->append(minute(3, {rows.at(1)}), {});
    protocol::UsageQuery query = five_minutes(protocol::UsageView::NodeChart);
    query.sees_all = false;
    query.namespaces = {{"a", 0}, {"c", 7}};
    const protocol::UsageReply reply = answer_usage_query(query, *store, minute(4, rows));
    const model::UsageChart& chart = reply.chart;
    EXPECT_EQ(chart.total.millicores, (model::UsageValues{3000, -1, -1, 3000, 3000}));
    ASSERT_EQ(chart.jobs.size(), 1U);
    EXPECT_EQ(chart.jobs.at(0).millicores, (model::UsageValues{1000, -1, -1, 0, 1000}));
    EXPECT_EQ(chart.jobs.at(0).memory_bytes.at(0), 100 << 20);
    EXPECT_EQ(chart.other_jobs.millicores, (model::UsageValues{2000, -1, -1, 1000, 2000}));
    ASSERT_EQ(chart.gaps.size(), 1U);
    EXPECT_EQ(chart.gaps.at(0).end_time - chart.gaps.at(0).start_time, minutes(2).ns);
    EXPECT_FALSE(encode(reply).contains("secret"));

    query.view = protocol::UsageView::Summary;
    const auto tasks = answer_usage_query(query, *store, minute(4, rows)).report.tasks;
    ASSERT_EQ(tasks.size(), 1U);
    EXPECT_EQ(tasks.at(0).cpu_seconds, 120.0);
    EXPECT_EQ(tasks.at(0).peak_memory_bytes, 100 << 20);
}

TEST_F(UsageStoreTest, AJobsChartMarksItsReleasesAndKills) {
    UsageRow killed = row("a", "web");
    killed.owner.version = 3;
    killed.owner.release_ms = kFirst + kMinute;
    killed.memory_kills = 2;
    killed.last_kill_ms = kFirst + kMinute + 5;
    killed.limit_mb = 100;
    store->append(minute(1, {killed, row("a", "other")}), {});
    protocol::UsageQuery query = five_minutes(protocol::UsageView::JobChart);
    query.job_id = "web";
    const model::UsageChart chart = answer_usage_query(query, *store, minute(2, {})).chart;
    EXPECT_EQ(chart.total.millicores, (model::UsageValues{-1, 1000, -1, -1, -1}));
    EXPECT_EQ(chart.limit_bytes.at(1), 100 << 20);
    ASSERT_EQ(chart.releases.size(), 1U);
    EXPECT_EQ(chart.releases.at(0).version, 3U);
    ASSERT_EQ(chart.memory_kills.size(), 1U);
    EXPECT_EQ(chart.memory_kills.at(0).count, 2);
}

}  // namespace
}  // namespace nl::drivers
