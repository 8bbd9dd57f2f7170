#include "sched/pass_cost.h"

#include "sched/testing/world.h"

#include <gtest/gtest.h>

#include <string>

namespace nl::sched {
namespace {

Duration cost_of_job(void (*change)(model::Job&)) {
    testing::World world;
    model::Job job = testing::make_job("j", "service", 1);
    change(job);
    world.add_job(std::move(job));
    model::Evaluation eval;
    eval.namespace_ = "default";
    eval.job_id = "j";
    return expected_pass(eval, world.snapshot());
}

// A pass that is estimated at 50 µs or less may run on the thread that writes the log.
TEST(PassCost, OneAllocationIsNotCheapIfItsRulesAreExpensive) {
    constexpr Duration kInline = microseconds(50);
    EXPECT_LT(
        cost_of_job([](model::Job& job) { job.constraints.push_back({"${meta.a}", "b", "="}); }),
        kInline
    );
    EXPECT_GT(
        cost_of_job([](model::Job& job) {
            job.constraints.push_back({"${meta.a}", "\\pL{50}", "regexp"});
        }),
        kInline
    );
    EXPECT_GT(
        cost_of_job([](model::Job& job) {
            job.task_groups[0].tasks[0].constraints.push_back(
                {"${meta.a}", std::string(100'000, ','), "set_contains"}
            );
        }),
        kInline
    );
    EXPECT_GT(cost_of_job([](model::Job& job) { job.task_groups[0].tasks.resize(1000); }), kInline);
}

}  // namespace
}  // namespace nl::sched
