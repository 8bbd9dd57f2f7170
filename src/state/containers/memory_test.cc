// What an allocation costs in memory: measured by counting what the allocator is asked for,
// printed, and held to a bound. The bound is for the common case: no ports, task states reported.

#include "state/testing/world.h"

#include <gtest/gtest.h>
#include <malloc.h>

#include <cstdio>

namespace nl::state {
namespace {

using namespace testing;

std::size_t in_use() {
    const auto info = mallinfo2();
    return info.uordblks + info.hblkhd;
}

TEST(Memory, OfAnAllocation) {
#ifdef NL_SANITIZED
    GTEST_SKIP() << "the sanitizer's allocator counts otherwise";
#endif
    constexpr std::uint32_t kNodes = 100;
    constexpr std::uint32_t kEach = 300;
    World w;
    for (std::uint64_t n = 0; n < kNodes; ++n) {
        w.add_node(n);
    }
    w.add_job(job("web", kNodes * kEach));
    w.store.snapshot();
    const std::size_t before = in_use();
    std::vector<std::vector<Uuid>> ids;
    for (std::uint64_t n = 0; n < kNodes; ++n) {
        ids.push_back(w.place("web", n, kEach));
        w.store.snapshot();
    }
    const std::size_t kept_ids = kNodes * kEach * sizeof(Uuid);
    w.store.snapshot();
    const double placed = static_cast<double>(in_use() - before - kept_ids) / (kNodes * kEach);
    for (const auto& of_node : ids) {
        commands::AllocClientUpdate update;
        for (const Uuid& id : of_node) {
            model::AllocStatus report;
            report.alloc_id = id;
            report.client_status = model::AllocClientStatus::Running;
            report.client_description = "Tasks are running";
            model::TaskState& state = report.task_states["server"];
            state.state = "running";
            state.started_at = w.time;
            for (const char* type : {"Received", "Task Setup", "Started"}) {
                model::TaskEvent event;
                event.type = type;
                event.time = w.time.unix_ns;
                state.events.push_back(event);
            }
            update.reports.push_back(report);
        }
        w.apply(update);
        w.store.snapshot();
    }
    w.apply(commands::Noop{});
    w.store.snapshot();
    const double running = static_cast<double>(in_use() - before - kept_ids) / (kNodes * kEach);
    std::printf("memory per allocation: %.0f bytes placed, %.0f bytes running\n", placed, running);
    EXPECT_LT(placed, 260);
    EXPECT_LT(running, 340);
}

TEST(Memory, OfAFinishedJob) {
#ifdef NL_SANITIZED
    GTEST_SKIP() << "the sanitizer's allocator counts otherwise";
#endif
    constexpr std::uint32_t kJobs = 2000;
    World w;
    w.add_node(1);
    w.store.snapshot();
    const std::size_t before = in_use();
    for (std::uint32_t i = 0; i < kJobs; ++i) {
        const std::string id = "job-" + std::to_string(i);
        w.add_job(job(id, 1, "batch"));
        const Uuid alloc = w.place(id, 1, 1).front();
        w.report(alloc, model::AllocClientStatus::Running);
        w.report(alloc, model::AllocClientStatus::Complete);
        model::Evaluation done = eval(w.evals, id);
        done.status = model::EvalStatus::Complete;
        w.apply(commands::EvalUpsert{{done}});
        w.store.snapshot();
    }
    w.apply(commands::Noop{});
    const state::Snapshot last = w.store.snapshot();
    ASSERT_EQ(last.job("default", "job-7")->status, "dead");
    const double each = static_cast<double>(in_use() - before) / kJobs;
    std::printf("memory per finished job: %.0f bytes\n", each);
    EXPECT_LT(each, 6000);
}

}  // namespace
}  // namespace nl::state
