// Says which inputs of an array would keep their success if it were resumed with a given list.
#include "api/handling/body.h"
#include "api/handling/params.h"
#include "api/runs/submissions.h"
#include "api/status.h"
#include "model/answers/item_responses.h"
#include "model/runs/submission.h"
#include "server/runs/earlier_results.h"
#include "wire/json.h"

namespace nl::api {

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
    model::ItemPlan out;
    for (const model::ReusedItem& item : server::resumable_items(
             context.state, next, current->task_groups.front(), inputs, false, context.wall
         )) {
        out.reused.push_back(item.index);
    }
    return json_response(wire::to_json(out));
}

}  // namespace nl::api
