#include "model/runs/submission.h"

#include "model/runs/submitted.h"
#include "model/runs/submitter.h"

#include <gtest/gtest.h>

namespace nl::model {
namespace {

TEST(Submission, OtherJobsHaveNoneOfItsProperties) {
    Job job;
    EXPECT_FALSE(submission_of(job).is_submitted);
    job.meta = {{"label.a", "b"}, {kMaxFailuresMeta, "2"}};
    job.task_groups.emplace_back().each = Value::List{Value("a")};
    EXPECT_TRUE(submission_of(job).labels.empty());
    EXPECT_EQ(submission_of(job).max_failures, 0);

    job.meta[kSubmittedMeta] = kSubmittedToWait;
    Task& task = job.task_groups.front().tasks.emplace_back();
    task.driver = kUserDriver;
    task.config["directory"] = "/home/a";
    const Submission read = submission_of(job);
    EXPECT_TRUE(read.is_submitted && read.is_awaited && read.runs_as_submitter && read.is_array);
    EXPECT_EQ(read.directory, "/home/a");
    EXPECT_EQ(read.labels.at("a"), "b");
    EXPECT_EQ(read.max_failures, 2);
}

TEST(Submission, ReadsTheNotesOfEarlierReleases) {
    std::vector<ScalingEvent> events{
        {.message = "job submit has set max_parallel"},
        failure_seen_note(),
        lost_results_note({Value("id")})
    };
    events[1].create_index = Index(7);
    const SubmissionNotes notes = submission_notes(events);
    EXPECT_TRUE(notes.has_explicit_parallel);
    EXPECT_EQ(notes.failure_seen.value, 7U);
    EXPECT_TRUE(notes.lost_results.contains("id"));
    EXPECT_TRUE(explicit_parallel_note().meta.contains("nomad_lite_explicit_parallel"));
}

}  // namespace
}  // namespace nl::model
