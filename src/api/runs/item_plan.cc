// Says which inputs of an array would keep their success if it were resumed with a given list.
#include "api/handling/body.h"
#include "api/handling/params.h"
#include "api/runs/submissions.h"
#include "api/status.h"
#include "model/answers/item_responses.h"
#include "model/runs/submission.h"
#include "server/runs/earlier_results.h"
#include "state/queries/items.h"
#include "wire/json.h"

#include <map>

namespace nl::api {
namespace {

/// Returns the input that owns the files which a command may have named after each index.
std::map<std::uint32_t, std::string> inputs_by_index(
    const model::Job& job, const state::Snapshot& snapshot
) {
    std::map<std::uint32_t, std::string> out;
    for (const model::ItemRecord& record :
         state::item_records(snapshot.tables(), job.namespace_, job.id)) {
        if (record.group->job_create_index != job.create_index) {
            continue;
        }
        if (record.outcome == model::ItemOutcome::Succeeded) {
            out[record.index] = record.input;
        } else if (!record.started.is_zero()) {
            out.erase(record.index);
        }
    }
    for (const state::AllocView alloc : snapshot.allocs_of_job(job.namespace_, job.id)) {
        if (alloc.job().create_index == job.create_index && !alloc.terminal()) {
            out[alloc.name_index()] =
                state::input_text(alloc.group().each.as_list(), alloc.name_index());
        }
    }
    return out;
}

std::vector<std::int64_t> last_indexes_of(
    const Value::List& inputs, const model::Job& job, const state::Snapshot& snapshot
) {
    std::multimap<std::string, std::int64_t> indexes;
    for (const auto& [index, input] : inputs_by_index(job, snapshot)) {
        indexes.emplace(input, index);
    }
    std::vector<std::int64_t> out(inputs.size(), -1);
    for (std::uint32_t position = 0; position < inputs.size(); ++position) {
        const std::string input = state::input_text(&inputs, position);
        if (const auto same = indexes.lower_bound(input);
            same != indexes.end() && same->first == input) {
            out[position] = same->second;
            indexes.erase(same);
        }
    }
    return out;
}

}  // namespace

Outcome plan_job_items(const Request& request, const PathValues& path, const Context& context) {
    constexpr std::size_t kPlannedInputsMax = 10'000;
    const auto current = context.state.job(namespace_of(request), path[0]);
    if (current == nullptr) {
        return text_response(404, "job not found");
    }
    if (current->type != "batch" || !model::submission_of(*current).is_array) {
        return text_response(400, fmt::format("job \"{}\" has no list of inputs", current->id));
    }
    NL_TRY(const Value body, body_object(request));
    const Value* given = member(body, "Inputs");
    const Value::List* inputs = given == nullptr ? nullptr : given->as_list();
    if (inputs == nullptr || inputs->size() > kPlannedInputsMax) {
        return text_response(
            400, fmt::format("Inputs must be a list of at most {} inputs", kPlannedInputsMax)
        );
    }
    model::Job next = *current;
    ++next.version;
    model::ItemPlan out{.last_indexes = last_indexes_of(*inputs, *current, context.state)};
    for (const model::ReusedItem& item : server::resumable_items(
             context.state, next, current->task_groups.front(), inputs, false, context.wall
         )) {
        out.reused.push_back(item.index);
    }
    return json_response(wire::to_json(out));
}

}  // namespace nl::api
