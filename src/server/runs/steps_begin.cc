// Decides whether a ready step runs and with which items, and which steps of a new run reuse
// earlier results.
#include "expr/filter.h"
#include "server/runs/earlier_results.h"
#include "server/runs/empty_lists.h"
#include "server/runs/steps.h"
#include "state/queries/items.h"
#include "state/queries/run_values.h"

#include <fmt/format.h>

#include <algorithm>

namespace nl::server {

using model::StepState;

namespace {

/// Maximum number of copies of one step.
constexpr std::size_t kItemsMax = 10'000;

}  // namespace

/// Returns the step's row, including changes that are not in the state yet.
model::RunStep Steps::row_of(const Run& run, std::uint32_t number, const state::Snapshot& snapshot)
    const {
    const model::RunStep* known = snapshot.run_step(run.id, (*run.graph)[number].name);
    model::RunStep out = known == nullptr ? model::RunStep{} : *known;
    const Step& step = run.steps[number];
    out.count = step.count;
    out.items = step.items;
    out.taken_from = step.taken_from;
    return out;
}

ValueMap Steps::values_for(const Run& run, std::uint32_t step, const state::Snapshot& snapshot)
    const {
    const model::Run* row = snapshot.run(run.id);
    ValueMap values = row == nullptr ? ValueMap() : state::values_of_run(snapshot, *row);
    std::vector<std::string> without_copies;
    for (std::uint32_t i = 0; i < run.steps.size(); ++i) {
        if (has_no_copies(run.job->task_groups[i], run.walk.state(i), run.steps[i].count)) {
            without_copies.push_back((*run.graph)[i].name);
        }
        if (run.steps[i].taken_from.is_nil()) {
            continue;
        }
        if (ValueMap own = state::values_of_step(snapshot, row_of(run, i, snapshot));
            !own.empty()) {
            values.insert_or_assign((*run.graph)[i].name, std::move(own));
        }
    }
    add_empty_lists(values, without_copies, run.job->task_groups[step]);
    return values;
}

void Steps::begin(Run& run, std::uint32_t number, const state::Snapshot& snapshot, WallTime wall) {
    const model::TaskGroup& group = run.job->task_groups[number];
    if (const Value::List* items = group.each.as_list(); items != nullptr && items->size() == 1) {
        // Record the item, because a count of 1 does not show that the outputs are lists.
        run.steps[number].items = *items;
    }
    if (!group.when.empty() || group.each.as_string() != nullptr) {
        const ValueMap values = values_for(run, number, snapshot);
        if (!meets_condition(run, number, values) || !find_items(run, number, values)) {
            return;
        }
    }
    reuse_items(run, number, snapshot, wall);
    const model::Run* row = snapshot.run(run.id);
    // An explicit retry never reuses a result.
    if (group.reuse.ns <= 0 || row == nullptr || run.steps[number].since != Index{}) {
        return;
    }
    const model::RunStep* result = reusable_result(
        {.snapshot = snapshot,
         .job = *run.job,
         .graph = *run.graph,
         .run = *row,
         .step = number,
         .row_of = [&](std::uint32_t step) { return row_of(run, step, snapshot); }},
        wall
    );
    if (result != nullptr) {
        take_result(run, number, *result);
    }
}

bool Steps::meets_condition(Run& run, std::uint32_t number, const ValueMap& values) {
    const std::string& when = run.job->task_groups[number].when;
    if (when.empty()) {
        return true;
    }
    ValueMap results;
    for (std::uint32_t i = 0; i < run.steps.size(); ++i) {
        results.emplace((*run.graph)[i].name, std::string(to_string(run.walk.state(i))));
    }
    ValueMap meta;
    for (const auto& [key, value] : run.job->meta) {
        meta.emplace(key, value);
    }
    const auto filter = expr::Filter::parse(when);
    const Result<bool> holds =
        filter ? filter->matches(Value::Map{{"from", values}, {"result", results}, {"meta", meta}})
               : std::unexpected(filter.error());
    if (holds && *holds) {
        return true;
    }
    set(run,
        number,
        holds ? StepState::Skipped : StepState::Failed,
        false,
        holds ? fmt::format("not {}", when) : holds.error().message);
    return false;
}

bool Steps::find_items(Run& run, std::uint32_t number, const ValueMap& values) {
    const auto* source = run.job->task_groups[number].each.as_string();
    if (source == nullptr) {
        return true;
    }
    const auto wanted = jobspec::step_value(*source);
    const auto step = wanted ? values.find(wanted->step) : values.end();
    const ValueMap* written = step == values.end() ? nullptr : step->second.as_map();
    const auto found =
        written == nullptr ? ValueMap::const_iterator{} : written->find(wanted->name);
    const bool is_there = written != nullptr && found != written->end();
    const auto source_step = wanted ? run.graph->find(wanted->step) : std::nullopt;
    const bool was_skipped =
        !is_there && source_step && run.walk.state(*source_step) == StepState::Skipped;
    // A skipped step yields an empty list.
    static const Value::List kNothing;
    const Value::List* list = is_there      ? found->second.as_list()
                              : was_skipped ? &kNothing
                                            : nullptr;
    if (list != nullptr && list->size() <= kItemsMax) {
        run.steps[number].items = *list;
        run.steps[number].count = static_cast<std::int64_t>(list->size());
        return true;
    }
    std::string names;
    for (const auto& [name, value] : written == nullptr ? ValueMap{} : *written) {
        names += (names.empty() ? "" : ", ") + name;
    }
    set(run,
        number,
        StepState::Failed,
        false,
        list != nullptr
            ? fmt::format(
                  "{} has {} items, which exceeds the limit of {}", *source, list->size(), kItemsMax
              )
        : is_there ? fmt::format("{} is not a list", *source)
                   : fmt::format(
                         "{} was not written; available values: {}",
                         *source,
                         names.empty() ? "nothing" : names
                     ));
    return false;
}

void Steps::reuse_items(
    Run& run, std::uint32_t number, const state::Snapshot& snapshot, WallTime wall
) {
    const model::Run* row = snapshot.run(run.id);
    const jobspec::StepGraph::Step& of = (*run.graph)[number];
    Step& step = run.steps[number];
    const bool has_same_inputs =
        !of.after_all && std::ranges::all_of(of.after, [&](const jobspec::StepGraph::Edge& edge) {
            return (*run.graph)[edge.step].serves || !run.steps[edge.step].taken_from.is_nil();
        });
    if (row == nullptr || !row->resumes || step.since != Index{} || !step.reused.empty() ||
        !has_same_inputs) {
        return;
    }
    const model::TaskGroup& group = run.job->task_groups[number];
    const model::Inputs inputs = step.items.is_null()
                                     ? state::inputs_of(snapshot.tables(), *run.job, group)
                                     : step.items.as_list();
    step.reused = resumable_items(snapshot, *run.job, group, inputs, !of.next.empty(), wall);
    count_reused(run, number);
}

void Steps::count_reused(Run& run, std::uint32_t number) {
    Step& step = run.steps[number];
    for (const model::ReusedItem& item : step.reused) {
        step.copies.resize(std::max(step.copies.size(), item.index + item.further + std::size_t{1})
        );
        for (Copy& copy : std::span(step.copies).subspan(item.index, item.further + 1)) {
            count_copy(step, copy, -1);
            copy = {.alloc = item.alloc_id, .made = Index(UINT64_MAX), .outcome = Outcome::Done};
            count_copy(step, copy, 1);
        }
    }
}

void Steps::take_result(Run& run, std::uint32_t number, const model::RunStep& result) {
    Step& step = run.steps[number];
    step.taken_from = result.taken_from.is_nil() ? result.run_id : result.taken_from;
    step.exit_code = result.exit_code;
    step.count = result.count;
    step.items = result.items;
    step.done = result.done;
    step.failed = result.failed;
    set(run, number, StepState::Succeeded, false, "unchanged since an earlier run");
}

void Steps::take_results(Run& run, const state::Snapshot& snapshot, WallTime wall) {
    run.fresh = false;
    const model::Run* row = snapshot.run(run.id);
    if (row == nullptr || !row->resumes) {
        return;
    }
    const auto results = kept_results(snapshot, *run.job, *run.graph);
    for (std::uint32_t i = 0; i < run.steps.size(); ++i) {
        const model::RunStep* result = results[i];
        if (result == nullptr) {
            continue;
        }
        take_result(run, i, *result);
        // The list tells readers where the results and files of the step's items are.
        const model::TaskGroup& group = run.job->task_groups[i];
        run.steps[i].reused = resumable_items(
            snapshot,
            *run.job,
            group,
            state::inputs_of(snapshot.tables(), *run.job, group, result),
            false,
            wall
        );
    }
}

}  // namespace nl::server
