#include "model/runs/submission.h"

#include "base/value_access.h"
#include "model/runs/item_row.h"
#include "model/runs/submitted.h"
#include "model/runs/submitter.h"

#include <algorithm>
#include <charconv>
#include <utility>

namespace nl::model {
namespace {

/// The message of the note that makes the default `max_parallel` explicit. Releases up to 0.4.0
/// write and read only the message, and later ones also the key.
constexpr const char* kExplicitParallelMessage = "job submit has set max_parallel";
constexpr const char* kExplicitParallelMeta = "nomad_lite_explicit_parallel";
constexpr const char* kFailureSeenMessage = "job submit has shown the failure to its user";
constexpr const char* kLostResultsMeta = "nomad_lite_lost_results";

std::string submitter_option(const Task& task, const char* name) {
    const auto found = task.config.find(name);
    const std::string* text = found == task.config.end() ? nullptr : found->second.as_string();
    return text != nullptr ? *text : "";
}

std::optional<std::int64_t> number_in_job_meta(const Job& job, const char* key) {
    const auto found = job.meta.find(key);
    if (found == job.meta.end()) {
        return std::nullopt;
    }
    const char* const last = found->second.data() + found->second.size();
    std::int64_t number = 0;
    const auto [end, error] = std::from_chars(found->second.data(), last, number);
    return error == std::errc{} && end == last ? std::optional(number) : std::nullopt;
}

}  // namespace

bool is_submitter_task(const Task& task) {
    return task.driver == kUserDriver;
}

bool runs_as_submitter(const TaskGroup& group) {
    return !group.tasks.empty() && is_submitter_task(group.tasks.front());
}

bool reserves_no_disk(const TaskGroup& group) {
    return runs_as_submitter(group) && group.ephemeral_disk && group.ephemeral_disk->size_mb == 0;
}

Submission submission_of(const Job& job) {
    Submission out;
    if (const auto mode = job.meta.find(kSubmittedMeta); mode != job.meta.end()) {
        out.is_submitted = true;
        out.is_awaited = mode->second == kSubmittedToWait;
    }
    if (job.task_groups.size() != 1) {
        return out;
    }
    const TaskGroup& group = job.task_groups.front();
    out.is_array = !group.each.is_null();
    out.default_parallel = number_in_job_meta(job, kDefaultParallelMeta);
    if (out.is_submitted && out.is_array) {
        out.max_failures =
            std::max<std::int64_t>(number_in_job_meta(job, kMaxFailuresMeta).value_or(0), 0);
    }
    out.runs_as_submitter = runs_as_submitter(group);
    if (!out.is_submitted && !out.runs_as_submitter) {
        return out;
    }
    for (const auto& [key, value] : job.meta) {
        if (key.starts_with(kLabelMetaPrefix)) {
            out.labels.emplace(key.substr(kLabelMetaPrefix.size()), value);
        }
    }
    if (!out.runs_as_submitter) {
        return out;
    }
    out.uid = submitter_option(group.tasks.front(), "uid");
    out.directory = submitter_option(group.tasks.front(), "directory");
    out.stdout_file = submitter_option(group.tasks.front(), "stdout_file");
    out.stderr_file = submitter_option(group.tasks.front(), "stderr_file");
    out.columns = text_list_at(group.tasks.front().config, {kColumnsOption});
    return out;
}

SubmissionNotes submission_notes(std::span<const ScalingEvent> events) {
    SubmissionNotes out;
    for (const ScalingEvent& event : events) {
        if (event.meta.empty() ? event.message == kExplicitParallelMessage
                               : event.meta.contains(kExplicitParallelMeta)) {
            out.has_explicit_parallel = true;
        }
        if (event.message == kFailureSeenMessage) {
            out.failure_seen = std::max(out.failure_seen, event.create_index);
        }
        const auto lost = event.meta.find(kLostResultsMeta);
        if (lost == event.meta.end() || lost->second.as_list() == nullptr) {
            continue;
        }
        for (const Value& id : *lost->second.as_list()) {
            out.lost_results.insert(id.as_string() != nullptr ? *id.as_string() : "");
        }
    }
    return out;
}

ScalingEvent explicit_parallel_note() {
    ScalingEvent out{.message = kExplicitParallelMessage};
    out.meta[kExplicitParallelMeta] = true;
    return out;
}

ScalingEvent failure_seen_note() {
    return {.message = kFailureSeenMessage};
}

ScalingEvent lost_results_note(Value::List alloc_ids) {
    ScalingEvent out{.message = "job submit found no copy of some results"};
    out.meta[kLostResultsMeta] = std::move(alloc_ids);
    return out;
}

}  // namespace nl::model
