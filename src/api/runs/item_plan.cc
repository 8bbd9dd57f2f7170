// Says which inputs of an array would keep their success if it were resumed with a given list.
#include "api/handling/body.h"
#include "api/handling/params.h"
#include "api/runs/submissions.h"
#include "api/status.h"
#include "model/answers/item_responses.h"
#include "model/runs/submission.h"
#include "server/runs/earlier_results.h"
#include "state/queries/item_attempts.h"
#include "state/queries/items.h"
#include "wire/json.h"

#include <deque>
#include <map>
#include <ranges>

namespace nl::api {
namespace {

/// For each input, returns the index whose files it owns, or -1. A command may have named its files
/// after its index.
std::vector<std::int64_t> last_indexes_of(
    const model::Inputs& inputs, const model::Job& job, const state::Snapshot& snapshot
) {
    std::vector<std::optional<std::string_view>> owners;
    const auto owner_of = [&](std::uint32_t index) -> auto& {
        owners.resize(std::max(owners.size(), index + std::size_t{1}));
        return owners[index];
    };
    for (const state::ItemAttempt attempt :
         state::item_attempts(state::item_records(snapshot.tables(), job.namespace_, job.id))) {
        const model::ItemRecord& record = *attempt.record;
        if (record.group->job_create_index != job.create_index) {
            continue;
        }
        if (record.outcome == model::ItemOutcome::Succeeded) {
            owner_of(attempt.index) = attempt.input();
        } else if (!record.started.is_zero()) {
            owner_of(attempt.index).reset();
        }
    }
    std::deque<std::string> running;
    for (const state::AllocView alloc : snapshot.allocs_of_job(job.namespace_, job.id)) {
        if (alloc.job().create_index == job.create_index && !alloc.terminal()) {
            const model::Inputs own =
                state::inputs_of(snapshot.tables(), alloc.job(), alloc.group());
            owner_of(alloc.name_index()) =
                running.emplace_back(state::input_text(own, alloc.name_index()));
        }
    }
    std::multimap<std::string_view, std::uint32_t> indexes;
    for (std::uint32_t index = 0; index < owners.size(); ++index) {
        if (const auto owner = owners[index]) {
            indexes.emplace(*owner, index);
        }
    }
    std::vector<std::int64_t> out(inputs.size(), -1);
    for (std::uint32_t position = 0; position < inputs.size(); ++position) {
        const std::string input = state::input_text(inputs, position);
        if (const auto same = indexes.lower_bound(input);
            same != indexes.end() && same->first == input) {
            out[position] = same->second;
            indexes.erase(same);
        }
    }
    return out;
}

struct PlannedInputs {
    /// A list, or else the packed form of a long one.
    Value inputs{};
    Value stored{};

    NL_FIELDS(PlannedInputs, (1, inputs), (2, stored))
};

}  // namespace

Outcome plan_job_items(const Request& request, const PathValues& path, const Context& context) {
    const auto current = context.state.job(namespace_of(request), path[0]);
    if (current == nullptr) {
        return text_response(404, "job not found");
    }
    if (current->type != "batch" || !model::submission_of(*current).is_array) {
        return text_response(400, fmt::format("job \"{}\" has no list of inputs", current->id));
    }
    NL_TRY(const auto& body, read_body<PlannedInputs>(request));
    model::Inputs inputs = body.inputs.as_list();
    model::StoredInputs stored;
    if (!body.stored.is_null()) {
        NL_TRY(stored, wire::from_value<model::StoredInputs>(body.stored));
        NL_TRY_VOID(model::check_stored_inputs(stored));
        inputs = model::Inputs(stored);
    } else if (!inputs || inputs.size() > model::kListedInputsMax) {
        return text_response(
            400, fmt::format("Inputs must be a list of at most {} inputs", model::kListedInputsMax)
        );
    }
    model::Job next = *current;
    ++next.version;
    model::ItemPlan out{.last_indexes = last_indexes_of(inputs, *current, context.state)};
    for (const model::ReusedItem& item : server::resumable_items(
             context.state, next, current->task_groups.front(), inputs, false, context.wall
         )) {
        out.reused.append_range(std::views::iota(item.index, item.index + item.further + 1));
    }
    return json_response(wire::to_json(out));
}

Outcome read_job_inputs(const Request& request, const PathValues& path, const Context& context) {
    const auto job = context.state.job(namespace_of(request), path[0]);
    const model::StoredInputs* inputs =
        job == nullptr || job->task_groups.empty()
            ? nullptr
            : state::stored_inputs_of(context.state.tables(), *job, job->task_groups.front());
    return inputs != nullptr ? json_response(wire::to_json(*inputs))
                             : text_response(404, "the job has no stored inputs");
}

}  // namespace nl::api
