// Cancels or requeues single items of a batch job.
#include "api/handling/body.h"
#include "api/handling/params.h"
#include "api/handling/writing.h"
#include "api/jobs/submitter_jobs.h"
#include "api/runs/submissions.h"
#include "api/status.h"
#include "model/runs/submitted.h"
#include "server/runs/job_items.h"
#include "state/commands/alloc.h"
#include "state/commands/run.h"
#include "state/queries/item_controls.h"
#include "wire/json.h"

#include <map>
#include <optional>
#include <set>

namespace nl::api {
namespace {

struct ChosenItems {
    /// The version that runs, which has one group.
    std::shared_ptr<const model::Job> job;
    std::vector<server::JobItem> items;
};

Result<std::set<std::uint32_t>> named_item_indexes(
    const Value& body, const model::Job& job, const model::Inputs& inputs
) {
    const model::TaskGroup& group = job.task_groups.front();
    const auto list_of = [&](std::string_view name) {
        const Value* found = member(body, name);
        return found != nullptr && found->as_list() != nullptr ? *found->as_list() : Value::List();
    };
    std::set<std::uint32_t> out;
    for (const Value& one : list_of("Indexes")) {
        const std::int64_t* index = one.as_int();
        if (index == nullptr || *index < 0 || *index >= group.count) {
            return fail(
                ErrorCode::InvalidArgument,
                "the indexes of job \"{}\" are the numbers from 0 to {}",
                job.id,
                group.count - 1
            );
        }
        out.insert(static_cast<std::uint32_t>(*index));
    }
    std::map<std::string, bool> is_found;
    for (const Value& one : list_of("Inputs")) {
        if (one.as_string() == nullptr) {
            return fail(ErrorCode::InvalidArgument, "Inputs must be a list of strings");
        }
        is_found[*one.as_string()] = false;
    }
    for (std::uint32_t i = 0; !is_found.empty() && i < inputs.size(); ++i) {
        const std::string* text = inputs.at(i).as_string();
        if (const auto named =
                is_found.find(text != nullptr ? *text : state::input_text(inputs, i));
            named != is_found.end()) {
            named->second = true;
            out.insert(i);
        }
    }
    for (const auto& [input, exists] : is_found) {
        if (!exists) {
            return fail(
                ErrorCode::InvalidArgument,
                "job \"{}\" has no item with the input \"{}\"",
                job.id,
                input
            );
        }
    }
    if (out.empty()) {
        return fail(ErrorCode::InvalidArgument, "the request must list Inputs or Indexes");
    }
    return out;
}

Result<ChosenItems> choose_items(
    const Request& request, const std::string& id, bool needs_array, const Context& context
) {
    const auto current = context.state.job(namespace_of(request), id);
    if (current == nullptr) {
        return fail(ErrorCode::NotFound, "job not found");
    }
    ChosenItems out{.job = server::launched_version(context.state, current), .items = {}};
    const model::Job& job = *out.job;
    if (job.type != "batch" || !is_scheduled(job) || job.gang || job.task_groups.size() != 1 ||
        (needs_array && !state::inputs_of(context.state.tables(), job, job.task_groups.front()))) {
        return fail(
            ErrorCode::InvalidArgument,
            "job \"{}\" is not an array with one list of inputs, so it can only be stopped as a "
            "whole",
            id
        );
    }
    NL_TRY(const Value body, body_object(request));
    server::ItemPage page;
    NL_TRY(
        page.indexes,
        named_item_indexes(
            body, job, state::inputs_of(context.state.tables(), job, job.task_groups.front())
        )
    );
    const bool is_over = current->stop || current->status == "dead";
    out.items =
        server::job_items(context.state, job, is_over, server::ListedItems::All, page).items;
    return out;
}

bool is_item_unfinished(const server::JobItem& item) {
    return item.outcome == "waiting" || item.outcome == "running";
}

/// An item may end while the command is in flight, so the reply comes from the state after it.
Answering report_item_changes(
    std::vector<server::JobItem> items,
    std::function<bool(const state::Snapshot&, const server::JobItem&)> has_changed
) {
    return [items = std::move(items), has_changed = std::move(has_changed)](
               const Context& now, const Applied& applied
           ) -> Outcome {
        model::ItemChanges out;
        for (const server::JobItem& item : items) {
            const bool is_changed = is_item_unfinished(item) && has_changed(now.state, item);
            (is_changed ? out.changed : out.unchanged).push_back(item.index);
        }
        return write_response(wire::to_json(out), applied.index);
    };
}

/// A resumed job whose changes need a new version has two runs until the items of the first have
/// ended. Returns the command that cancels the chosen items in an earlier run, if they run there.
std::optional<commands::RunControl> cancellation_in_earlier_run(
    const ChosenItems& chosen, const Context& context
) {
    const model::Job& job = *chosen.job;
    std::set<std::string> inputs;
    for (const server::JobItem& item : chosen.items) {
        inputs.insert(item.input);
    }
    std::optional<commands::RunControl> out;
    for (const state::AllocView alloc : context.state.allocs_of_job(job.namespace_, job.id)) {
        const bool is_earlier =
            alloc.job().create_index == job.create_index && alloc.job().version < job.version;
        const model::Run* run =
            is_earlier && !alloc.terminal() ? context.state.run_of_version(alloc.job()) : nullptr;
        if (run == nullptr || (out && out->run != run->id) ||
            !inputs.contains(state::input_text(
                state::inputs_of(context.state.tables(), alloc.job(), alloc.group()),
                alloc.name_index()
            ))) {
            continue;
        }
        if (!out) {
            out = commands::RunControl{.run = run->id};
        }
        out->cancelled_items.push_back(alloc.name_index());
    }
    return out;
}

Outcome cancel_in_newest_run(
    const Request& request, const PathValues& path, const Context& context
) {
    NL_TRY(ChosenItems chosen, choose_items(request, path[0], true, context));
    const model::Run* run = context.state.run_of_version(*chosen.job);
    if (run == nullptr) {
        return text_response(400, fmt::format("job \"{}\" has no run", path[0]));
    }
    commands::RunControl command{.run = run->id};
    for (const server::JobItem& item : chosen.items) {
        if (is_item_unfinished(item)) {
            command.cancelled_items.push_back(static_cast<std::uint32_t>(item.index));
        }
    }
    if (!command.cancelled_items.empty()) {
        command.evals.push_back(new_eval(*chosen.job, "alloc-stop", context));
    }
    const auto is_cancelled = [id = run->id](const state::Snapshot& now, const auto& item) {
        return state::is_item_cancelled(
            now.run_step(id, item.group), static_cast<std::uint32_t>(item.index)
        );
    };
    return propose(command, context, report_item_changes(std::move(chosen.items), is_cancelled));
}

}  // namespace

Outcome cancel_job_items(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(const ChosenItems chosen, choose_items(request, path[0], true, context));
    const auto earlier =
        chosen.job->version > 0 ? cancellation_in_earlier_run(chosen, context) : std::nullopt;
    if (!earlier) {
        return cancel_in_newest_run(request, path, context);
    }
    // Only one run has live items, because each waits for the one before it.
    return propose(
        *earlier,
        context,
        [request, path](const Context& now, const Applied&) -> Outcome {
            return cancel_in_newest_run(request, path, now);
        }
    );
}

Outcome requeue_job_items(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(ChosenItems chosen, choose_items(request, path[0], false, context));
    commands::AllocDesiredTransition command;
    for (const server::JobItem& item : chosen.items) {
        if (item.outcome == "running") {
            command.items.push_back({.alloc_id = item.alloc_id, .requeue = true});
        }
    }
    // If the node is already down, only the scheduler can end the attempt.
    if (!command.items.empty()) {
        command.evals.push_back(new_eval(*chosen.job, "alloc-stop", context));
    }
    const auto is_requeued = [](const state::Snapshot& now, const server::JobItem& item) {
        const auto alloc = now.alloc(item.alloc_id);
        return alloc && alloc->desired_description() == model::kItemRequeued;
    };
    return propose(command, context, report_item_changes(std::move(chosen.items), is_requeued));
}

}  // namespace nl::api
