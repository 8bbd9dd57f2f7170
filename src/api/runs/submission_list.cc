// Lists numbered submissions together with their items, so that a client needs one request.
#include "api/handling/access.h"
#include "api/handling/listing.h"
#include "api/handling/params.h"
#include "api/handling/reading.h"
#include "api/runs/submissions.h"
#include "api/status.h"
#include "base/strings.h"
#include "model/answers/submission_responses.h"
#include "model/runs/submission.h"
#include "model/runs/submission_numbers.h"
#include "model/runs/submitter.h"
#include "server/runs/job_items.h"
#include "wire/json.h"

#include <algorithm>
#include <charconv>
#include <set>

namespace nl::api {
namespace {

using model::ListedSubmission;

struct SubmissionFilter {
    /// Empty for all.
    std::set<std::int64_t> numbers;
    bool is_active_only{};
    WallTime since;
};

Result<SubmissionFilter> read_submission_filter(const Request& request) {
    SubmissionFilter filter;
    NL_TRY(const auto active, bool_param(request, "active"));
    filter.is_active_only = active.value_or(false);
    if (const std::string list = text_param(request, "number"); !list.empty()) {
        for (const std::string_view text : strings::split(list, ",")) {
            std::int64_t number = 0;
            const auto [end, error] =
                std::from_chars(text.data(), text.data() + text.size(), number);
            if (error != std::errc() || end != text.data() + text.size()) {
                return fail(ErrorCode::InvalidArgument, "\"{}\" is not a job's number", text);
            }
            filter.numbers.insert(number);
        }
    }
    if (const std::string text = text_param(request, "since"); !text.empty()) {
        const auto since = parse_rfc3339(text);
        if (!since) {
            return fail(
                ErrorCode::InvalidArgument,
                "since must be a time in RFC 3339 format, not \"{}\"",
                text
            );
        }
        filter.since = *since;
    }
    return filter;
}

bool has_wanted_number(const model::Job& job, const SubmissionFilter& filter) {
    const model::ItemNumbers own = model::item_numbers(job);
    // Any other job may have that key in its meta.
    if (own.first == 0 || std::ranges::none_of(job.task_groups, model::runs_as_submitter)) {
        return false;
    }
    const auto next = filter.numbers.lower_bound(own.first);
    return filter.numbers.empty() || (next != filter.numbers.end() && *next <= own.last);
}

/// Returns when a job has ended. If nothing ran, that is when it was stopped.
WallTime end_of_submission(const state::Snapshot& snapshot, const model::Job& current) {
    const model::Run* run = snapshot.latest_run(current);
    if (run != nullptr && !run->ended.is_zero()) {
        return run->ended;
    }
    std::int64_t last = 0;
    for (const state::AllocView alloc : snapshot.allocs_of_job(current.namespace_, current.id)) {
        last = std::max(last, alloc.modify_time());
    }
    return WallTime{last != 0 ? last : current.submit_time};
}

void add_submitted_settings(const model::Job& job, ListedSubmission& out) {
    const model::TaskGroup& group = job.task_groups.front();
    out.id = job.id;
    out.namespace_ = job.namespace_;
    out.owner = model::namespace_owner(job.namespace_);
    model::Submission submission = model::submission_of(job);
    out.labels = std::move(submission.labels);
    out.directory = std::move(submission.directory);
    out.submit_time = job.submit_time;
    out.node_pool = job.node_pool;
    out.time_limit = group.max_run_duration.value_or(Duration{});
    out.max_parallel = group.max_parallel;
    out.is_array = submission.is_array;
    if (const auto& resources = group.tasks.at(0).resources) {
        out.cores = resources->cores;
        out.millicores = resources->millicores;
        out.memory_mb = std::max(resources->memory_mb, resources->memory_max_mb);
        for (const auto& device : resources->devices) {
            out.gpus += static_cast<std::int64_t>(device.count);
        }
    }
}

void add_waiting(
    std::vector<model::WaitingRange>& ranges, std::int64_t index, std::string_view input
) {
    std::int32_t number = 0;
    const bool is_number = std::from_chars(input.begin(), input.end(), number).ptr == input.end();
    const std::int64_t value = is_number ? number : 0;
    if (!ranges.empty() && ranges.back().first + ranges.back().count == index) {
        model::WaitingRange& last = ranges.back();
        last.step = last.count == 1 ? value - last.first_input : last.step;
        if (last.first_input + (last.count * last.step) == value) {
            ++last.count;
            return;
        }
    }
    ranges.push_back({.first = index, .count = 1, .first_input = value});
}

std::optional<ListedSubmission> describe_submission(
    const state::Snapshot& snapshot,
    const std::shared_ptr<const model::Job>& current,
    const SubmissionFilter& filter
) {
    const bool is_dead = current->status == "dead";
    if (is_dead &&
        (filter.is_active_only || end_of_submission(snapshot, *current) < filter.since)) {
        return std::nullopt;
    }
    const auto job = server::launched_version(snapshot, current);
    const model::Inputs inputs =
        state::inputs_of(snapshot.tables(), *job, job->task_groups.front());
    std::vector<model::WaitingRange> ranges;
    server::ItemPage page;
    if (inputs.is_stored()) {
        // Only the inputs of sbatch are shown.
        const bool has_numbers = model::submission_of(*job).labels.contains("sbatch");
        page.on_waiting = [&, has_numbers](std::uint32_t index) {
            add_waiting(ranges, index, has_numbers ? *inputs.at(index).as_string() : "");
        };
    }
    server::JobItems items = server::job_items(
        snapshot,
        *job,
        current->stop || is_dead,
        filter.is_active_only || inputs.is_stored() ? server::ListedItems::Unfinished
                                                    : server::ListedItems::All,
        page
    );
    const bool has_ended = items.status != "pending" && items.status != "running";
    if (has_ended && filter.is_active_only) {
        return std::nullopt;
    }
    ListedSubmission out{
        .number = items.number,
        .end_time = has_ended ? end_of_submission(snapshot, *current).unix_ns : 0,
        .status = items.status,
        .reason = items.reason,
        .held = items.held,
        .waits_for_dependency = items.waits_for_dependency,
        .total = items.total,
        .is_paged = inputs.is_stored(),
        .waiting_ranges = std::move(ranges)
    };
    add_submitted_settings(*job, out);
    for (server::JobItem& item : items.items) {
        if (item.outcome != "waiting") {
            out.items.push_back(std::move(item));
            continue;
        }
        out.waiting.push_back(item.index);
        if (out.is_array) {
            out.waiting_inputs.push_back(std::move(item.input));
        }
    }
    return out;
}

Look find_submissions(const Context& c, const std::string& ns, const SubmissionFilter& filter) {
    std::vector<ListedSubmission> found;
    for (const state::JobRow& row : ns == kAllNamespaces ? c.state.jobs() : c.state.jobs(ns, "")) {
        if (!has_wanted_number(*row.job, filter) ||
            !may(c, row.job->namespace_, policy::Capability::ReadJob)) {
            continue;
        }
        if (auto submission = describe_submission(c.state, row.job, filter)) {
            found.push_back(std::move(*submission));
        }
    }
    std::ranges::sort(found, {}, &ListedSubmission::number);
    Look look;
    look.response = json_response(wire::to_json(found));
    look.index = c.state.table_index({TableId::Jobs, TableId::Allocs, TableId::Runs});
    for (const TableId table : {TableId::Jobs, TableId::Allocs, TableId::Runs}) {
        look.keys.push_back(watch_list(table, ns));
    }
    return look;
}

}  // namespace

Outcome list_submissions(
    const Request& request, const PathValues& /*path*/, const Context& context
) {
    NL_TRY(const SubmissionFilter filter, read_submission_filter(request));
    return read(
        request,
        context,
        [ns = namespace_of(request), filter](const Context& c, const ReadOptions&) -> Result<Look> {
            return find_submissions(c, ns, filter);
        }
    );
}

}  // namespace nl::api
