#include "cli/submit/read_submission.h"

#include "wire/json.h"

namespace nl::cli {
namespace {

/// A job and its entry in the list have different types for some of their other fields.
struct SubmittedFields {
    StringMap meta{};
    std::vector<model::TaskGroup> task_groups{};

    NL_FIELDS(SubmittedFields, (1, meta), (2, task_groups))
};

}  // namespace

model::Submission read_submission(Doc job) {
    Result<SubmittedFields> fields = wire::from_value<SubmittedFields>(job.value());
    if (!fields) {
        return {};
    }
    model::Job typed;
    typed.meta = std::move(fields->meta);
    typed.task_groups = std::move(fields->task_groups);
    return model::submission_of(typed);
}

}  // namespace nl::cli
