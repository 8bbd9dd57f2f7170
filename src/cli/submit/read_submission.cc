#include "cli/submit/read_submission.h"

#include "base/strings.h"
#include "model/runs/item_row.h"
#include "wire/json.h"

#include <algorithm>
#include <set>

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

std::string full_input(Doc job, const std::string& typed) {
    const std::size_t columns = read_submission(job).columns.size();
    const std::string path = strings::clean_path(typed);
    std::set<std::string> similar;
    for (const Doc one : job["TaskGroups"].at(0)["Each"].list()) {
        const std::string input = one.text();
        if (input == typed) {
            return typed;
        }
        if (columns > 1 ? model::split_row(input, columns).front() == typed : input == path) {
            similar.insert(input);
        }
    }
    return similar.size() == 1 && !typed.empty() ? *similar.begin() : typed;
}

bool names_input(Doc job, const std::string& typed) {
    const Value::List& inputs = job["TaskGroups"].at(0)["Each"].list();
    return std::ranges::count(inputs, Value(full_input(job, typed))) > 0;
}

}  // namespace nl::cli
