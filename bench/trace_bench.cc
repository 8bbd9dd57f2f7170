// Replays a trace in the Standard Workload Format through the leader's queue and the scheduler, in
// virtual time, and prints how long the jobs waited.
//
//     trace_bench FILE.swf PROCESSORS [limits|history|none]
//
// The machine is one node, and a processor is 100 MiB of its memory. With `limits`, the default,
// each job declares its requested time as max_run_duration. With `history`, the jobs of a user are
// children of one parent instead. With `none`, the queue has no estimates.
#include "server/testing/cluster.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <fstream>
#include <iterator>
#include <sstream>
#include <string>
#include <string_view>
#include <vector>

namespace nl::bench {
namespace {

constexpr std::int64_t kProcessorMb = 100;

struct TraceJob {
    Duration submit;
    Duration run;
    Duration limit;
    std::int64_t processors{};
    std::int64_t user{};
    WallTime submitted{};
    Duration waited{};
    int starts{};
};

std::vector<TraceJob> read_trace(const std::string& path, std::int64_t processors) {
    constexpr std::size_t kFieldsUsed = 12;
    std::vector<TraceJob> jobs;
    std::ifstream file(path);
    for (std::string line; std::getline(file, line);) {
        std::istringstream in(line);
        const std::vector<double> fields{std::istream_iterator<double>(in), {}};
        const auto field = [&](std::size_t i) { return static_cast<std::int64_t>(fields.at(i)); };
        if (fields.size() >= kFieldsUsed && field(3) > 0 && field(4) > 0 &&
            field(4) <= processors) {
            jobs.push_back(
                {.submit = seconds(field(1)),
                 .run = seconds(field(3)),
                 .limit = seconds(std::max(field(8), field(3))),
                 .processors = field(4),
                 .user = field(11)}
            );
        }
    }
    return jobs;
}

model::Job job_of(const TraceJob& traced, std::size_t number, std::string_view estimates) {
    model::Job job = sched::testing::make_job(std::to_string(number), "batch", 1);
    model::TaskGroup& group = job.task_groups.at(0);
    group.tasks.at(0).resources =
        model::Resources{.cpu = 1, .memory_mb = traced.processors * kProcessorMb};
    if (estimates == "limits") {
        group.max_run_duration = traced.limit;
    } else if (estimates == "history") {
        job.parent_id = fmt::format("user-{}", traced.user);
    }
    return job;
}

int replay(std::vector<TraceJob> jobs, std::int64_t processors, std::string_view estimates) {
    // A year of frequent heartbeats and collections would take longer than the scheduling.
    server::LeaderOptions options;
    options.heartbeats.min_ttl = hours(24);
    options.gc.interval = hours(12);
    server::testing::Cluster cluster(options);
    std::size_t started = 0;
    cluster.fate = [&](const model::Allocation& /*alloc*/, const model::Job& job) {
        TraceJob& traced = jobs.at(std::stoul(job.id));
        traced.waited = cluster.wall - traced.submitted;
        started += ++traced.starts == 1 ? 1U : 0U;
        return server::testing::FakeFate{
            .ends_after = traced.run, .ends_with = model::AllocClientStatus::Complete
        };
    };
    cluster.lead();
    cluster.add_node(sched::testing::make_node(
        Uuid::derived(Uuid{}, 1), "machine", 1'000'000, processors * kProcessorMb
    ));
    const Instant begin = cluster.now - jobs.front().submit;
    for (std::size_t i = 0; i < jobs.size(); ++i) {
        cluster.advance(std::max(begin + jobs[i].submit - cluster.now, Duration{}));
        jobs[i].submitted = cluster.wall;
        cluster.run_job(job_of(jobs[i], i, estimates));
    }
    constexpr int kDrainDaysMax = 365;
    for (int day = 0; day < kDrainDaysMax && started < jobs.size(); ++day) {
        cluster.advance(hours(24));
    }
    const auto in_hours = [](Duration time) { return time.seconds() / hours(1).seconds(); };
    double sum = 0;
    double wide_sum = 0;
    double wide = 0;
    double longest = 0;
    double processor_hours = 0;
    WallTime last_end;
    for (const TraceJob& job : jobs) {
        sum += in_hours(job.waited);
        longest = std::max(longest, in_hours(job.waited));
        processor_hours += in_hours(job.run) * static_cast<double>(job.processors);
        last_end = std::max(last_end, job.submitted + job.waited + job.run);
        if (2 * job.processors > processors) {
            wide_sum += in_hours(job.waited);
            ++wide;
        }
    }
    const auto ran_once = std::ranges::count(jobs, 1, &TraceJob::starts);
    fmt::print(
        "{{\"estimates\": \"{}\", \"jobs\": {}, \"ran_once\": {}, \"mean_wait_h\": {:.2f}, "
        "\"wide_mean_wait_h\": {:.1f}, \"max_wait_h\": {:.1f}, \"utilization\": {:.3f}, "
        "\"passes\": {}, \"placed_by_retry\": {}}}\n",
        estimates,
        jobs.size(),
        ran_once,
        sum / static_cast<double>(jobs.size()),
        wide_sum / std::max(wide, 1.0),
        longest,
        processor_hours / static_cast<double>(processors) /
            in_hours(last_end - jobs.front().submitted),
        cluster.scheduled,
        cluster.status().placed_by_retry
    );
    return ran_once == std::ssize(jobs) ? 0 : 1;
}

}  // namespace
}  // namespace nl::bench

int main(int argc, char** argv) {
    const std::vector<std::string> words(argv + 1, argv + argc);
    const std::string estimates = words.size() == 3 ? words.at(2) : "limits";
    const std::int64_t processors =
        words.size() < 2 ? 0 : std::strtoll(words.at(1).c_str(), nullptr, 10);
    if (processors <= 0 || words.size() > 3 ||
        (estimates != "limits" && estimates != "history" && estimates != "none")) {
        fmt::print(stderr, "usage: trace_bench FILE.swf PROCESSORS [limits|history|none]\n");
        return 2;
    }
    auto jobs = nl::bench::read_trace(words.at(0), processors);
    if (jobs.empty()) {
        fmt::print(stderr, "trace_bench: cannot read any jobs from \"{}\"\n", words.at(0));
        return 1;
    }
    return nl::bench::replay(std::move(jobs), processors, estimates);
}
