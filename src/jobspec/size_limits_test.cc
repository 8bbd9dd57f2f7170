#include "jobspec/size_limits.h"

#include "jobspec/canonicalize.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace nl::jobspec {
namespace {

using model::JobSpec;
using testing::HasSubstr;

JobSpec smallest_job() {
    JobSpec job;
    job.id = "j";
    model::TaskGroupSpec& group = job.task_groups.emplace_back();
    group.name = "g";
    group.tasks.emplace_back().name = "t";
    return job;
}

model::TaskSpec& first_task(JobSpec& job) {
    return job.task_groups[0].tasks[0];
}

struct SizeCase {
    void (*grow)(JobSpec& job, std::size_t size);
    std::size_t limit;
    const char* error;
};

TEST(SizeLimits, AcceptTheLimitAndRejectOneMore) {
    const SizeCase cases[] = {
        {[](JobSpec& j, std::size_t n) {
             j.name = std::string(1 << 20, 'a');
             j.task_groups[0].tasks.resize(n);
         },
         254,
         "inherit 256 MiB"},
        {[](JobSpec& j, std::size_t n) {
             j.update.ensure().health_check = std::string(1 << 20, 'a');
             j.task_groups.resize(n);
         },
         254,
         "inherit 256 MiB"},
        {[](JobSpec& j, std::size_t n) {
             model::ServiceSpec& service = first_task(j).services.emplace_back();
             service.name = std::string(1 << 20, 'a');
             service.checks.resize(n);
         },
         255,
         "inherit 256 MiB"},
        {[](JobSpec& j, std::size_t n) {
             j.constraints.push_back({std::string(n, 'a'), "a", "regexp"});
         },
         kRegexpAttributeBytesMax,
         "has 1025 bytes, but the limit is 1024"},
        {[](JobSpec& j, std::size_t n) { j.periodic.ensure().specs.resize(n, "@daily"); },
         kJobCronsMax,
         "1001 cron expressions"},
        {[](JobSpec& j, std::size_t n) {
             for (std::size_t i = 0; i < n; ++i) {
                 // Repeating a pattern costs nothing.
                 j.constraints.push_back({"${meta.a}", std::to_string(i), "regexp"});
                 first_task(j).constraints.push_back(j.constraints.back());
             }
         },
         kJobRegexpsMax,
         "1001 regular expressions"},
        {[](JobSpec& j, std::size_t n) { first_task(j).templates.resize(n); },
         kGroupTemplatesMax,
         "group \"g\" has 10001 templates"},
        {[](JobSpec& j, std::size_t n) {
             j.task_groups[0].services.emplace_back().checks.resize(1);
             first_task(j).services.emplace_back().checks.resize(n - 1);
         },
         kGroupChecksMax,
         "10001 checks"},
        {[](JobSpec& j, std::size_t n) { first_task(j).identities.resize(n); },
         kGroupIdentitiesMax,
         "1001 identities"},
        {[](JobSpec& j, std::size_t n) {
             j.constraints.push_back({"${meta.a}", std::string(1 << 20, 'a'), "="});
             j.task_groups.resize(n);
         },
         255,
         "inherit 256 MiB"},
        {[](JobSpec& j, std::size_t n) {
             j.meta["a"] = std::string(1 << 20, 'a');
             j.task_groups[0].tasks.resize(n);
         },
         255,
         "inherit 256 MiB"},
    };
    for (const SizeCase& one : cases) {
        JobSpec within = smallest_job();
        one.grow(within, one.limit);
        EXPECT_TRUE(check_size_limits(within)) << one.error;
        JobSpec beyond = smallest_job();
        one.grow(beyond, one.limit + 1);
        const auto checked = check_size_limits(beyond);
        ASSERT_FALSE(checked) << one.error;
        EXPECT_THAT(checked.error().message, HasSubstr(one.error));
    }
}

TEST(SizeLimits, ReferencesInAServiceNameDoNotMultiply) {
    const auto repeated = [](std::string_view reference) {
        std::string out;
        while (out.size() < 900) {
            out += reference;
        }
        return out;
    };
    JobSpec job = smallest_job();
    job.name = repeated("${TASKGROUP}");
    job.task_groups[0].name = repeated("${TASK}");
    first_task(job).name = repeated("${BASE}");
    first_task(job).services.emplace_back().name = repeated("${JOB}");
    ASSERT_TRUE(check_size_limits(job));
    EXPECT_LT(to_job(job).task_groups[0].tasks[0].services[0].name.size(), 5000U);
}

}  // namespace
}  // namespace nl::jobspec
