// Fills a node's history of usage with two weeks that end now, and measures its size and its
// queries.
//
// usage: usage_store_bench DIRECTORY [SHORT_JOBS_PER_DAY [DAYS]]
// Every minute has 100 tasks of different jobs.
#include "base/rng.h"
#include "drivers/usage/usage_views.h"
#include "io/clock.h"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <span>
#include <thread>

namespace nl {
namespace {

constexpr std::int64_t kMinuteMs = minutes(1).ms();
constexpr std::int64_t kMinutesPerDay = std::int64_t{24} * 60;
constexpr std::int64_t kLongTasks = 100;

std::uint64_t directory_bytes(const std::string& directory) {
    std::uint64_t sum = 0;
    std::error_code error;
    for (std::filesystem::directory_iterator at(directory, error);
         !error && at != std::filesystem::directory_iterator();
         at.increment(error)) {
        std::error_code deleted;
        const std::uintmax_t size = at->file_size(deleted);
        sum += deleted ? 0 : size;
    }
    return sum;
}

/// Usage is random, which compresses worse than real data.
drivers::UsageRow random_row(std::string job, std::int64_t release_ms, Rng& rng) {
    const auto below = [&rng](std::uint64_t end) {
        return static_cast<std::int64_t>(rng.next() % end);
    };
    const std::int64_t kib = below(1U << 20);
    return {
        .owner =
            {.namespace_ = "user.someone",
             .job_id = std::move(job),
             .group = "run",
             .task = "run",
             .job_index = static_cast<std::uint64_t>(release_ms / kMinuteMs),
             .release_ms = release_ms,
             .cpu_mhz = 2000,
             .memory_mb = 1024,
             .core_mhz = 2000},
        .run_ms = kMinuteMs + below(10),
        .cpu_ms = below(60'000),
        .memory_kib_seconds = kib * 50 + below(1000),
        .memory_kib = kib,
        .reserved_millicores = 1000,
        .reserved_mb = 1024,
        .limit_mb = 1024,
        .instance_memory_kib = kib
    };
}

void fill(
    drivers::UsageStore& store, std::int64_t end_ms, std::int64_t days, std::int64_t jobs_per_day
) {
    Rng rng(1);
    const std::int64_t first_ms = end_ms - days * kMinutesPerDay * kMinuteMs;
    std::int64_t short_jobs = 0;
    for (std::int64_t minute = 0; minute < days * kMinutesPerDay; ++minute) {
        drivers::UsageRecord record;
        record.start_ms = first_ms + minute * kMinuteMs;
        record.end_ms = record.start_ms + kMinuteMs;
        record.covered_ms = kMinuteMs;
        record.cpu_ms = 60 * kMinuteMs;
        for (std::int64_t task = 0; task < kLongTasks; ++task) {
            record.rows.push_back(random_row(fmt::format("service-{}", task), first_ms, rng));
        }
        for (; short_jobs < (minute + 1) * jobs_per_day / kMinutesPerDay; ++short_jobs) {
            const std::string job = fmt::format("python-{:08x}", rng.next() >> 32);
            record.rows.push_back(random_row(job, record.start_ms + short_jobs % 1000, rng));
        }
        store.append(record, {});
    }
}

Duration query_time(drivers::UsageStore& store, protocol::UsageView view, std::int64_t end_ms) {
    const std::int64_t hour_ms = hours(1).ms();
    const std::int64_t steps = protocol::kUsageRetention.ms() / hour_ms;
    const protocol::UsageQuery query{
        .view = view,
        .start_ms = (end_ms / hour_ms - steps + 1) * hour_ms,
        .step_ms = hour_ms,
        .steps = steps,
        .sees_all = true,
        .job_id = view == protocol::UsageView::JobChart ? "service-1" : ""
    };
    const drivers::UsageRecord unfinished{
        .start_ms = end_ms, .end_ms = end_ms + 1, .covered_ms = 1
    };
    const Instant start = io::now();
    static_cast<void>(drivers::answer_usage_query(query, store, unfinished));
    return io::now() - start;
}

void measure(const std::string& directory, std::int64_t jobs_per_day, std::int64_t days) {
    drivers::UsageStore store(drivers::UsageStore::Options{.directory = directory});
    const std::int64_t end_ms = io::wall_now().unix_ns / minutes(1).ns * kMinuteMs;
    // The size peaks during a compaction, so another thread watches it.
    std::atomic<bool> is_filled{false};
    std::uint64_t peak_bytes = 0;
    std::thread watcher([&] {
        while (!is_filled) {
            peak_bytes = std::max(peak_bytes, directory_bytes(directory));
            std::this_thread::sleep_for(std::chrono::milliseconds(2));
        }
    });
    fill(store, end_ms, days, jobs_per_day);
    is_filled = true;
    watcher.join();
    const std::int64_t kept_hours = (end_ms - store.oldest_ms().value_or(end_ms)) / hours(1).ms();
    const Duration chart = query_time(store, protocol::UsageView::NodeChart, end_ms);
    fmt::print(
        "{} MiB at the end, {} MiB at most, {} hours kept. Node's chart {} ms, job's chart {} ms, "
        "all tasks {} ms\n",
        directory_bytes(directory) >> 20,
        peak_bytes >> 20,
        kept_hours,
        chart.ms(),
        query_time(store, protocol::UsageView::JobChart, end_ms).ms(),
        query_time(store, protocol::UsageView::Summary, end_ms).ms()
    );
}

}  // namespace
}  // namespace nl

int main(int count, char** words) {
    const std::span arguments(words, static_cast<std::size_t>(count));
    if (arguments.size() < 2) {
        fmt::print(stderr, "usage: usage_store_bench DIRECTORY [SHORT_JOBS_PER_DAY [DAYS]]\n");
        return 2;
    }
    const auto number = [&](std::size_t place, std::int64_t otherwise) -> std::int64_t {
        return place < arguments.size() ? std::strtoll(arguments[place], nullptr, 10) : otherwise;
    };
    nl::measure(arguments[1], number(2, 10'000), number(3, 15));
    return 0;
}
