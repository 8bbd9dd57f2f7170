#include "state/queries/run_values.h"

#include "state/queries/items.h"
#include "state/tables.h"

#include <utility>

namespace nl::state {

namespace {

std::size_t size_of_value(const Value& value) {
    if (const std::string* text = value.as_string()) {
        return text->size() + 2;
    }
    if (const ValueMap* map = value.as_map()) {
        return size_of(*map);
    }
    std::size_t size = 2;
    if (const Value::List* list = value.as_list()) {
        for (const Value& one : *list) {
            size += size_of_value(one) + 1;
        }
    }
    return size;
}

}  // namespace

std::size_t size_of(const ValueMap& values) {
    std::size_t size = 2;
    for (const auto& [name, value] : values) {
        size += name.size() + 4 + size_of_value(value);
    }
    return size;
}

std::size_t size_of_copy(
    const Snapshot& snapshot, const Uuid& run, const std::string& step, std::uint32_t copy
) {
    const auto* given = snapshot.tables().step_values.find<ValuesByCopy>({run, step, copy});
    return given == nullptr ? 0 : size_of(given->values);
}

std::size_t count_of_values(const Snapshot& snapshot) {
    return snapshot.tables().step_values.size();
}

ValueMap values_of_step(const Snapshot& snapshot, const model::RunStep& step) {
    const Uuid& run = step.taken_from.is_nil() ? step.run_id : step.taken_from;
    ValueMap out;
    const bool has_copies = step.count != 1 || !step.items.is_null();
    for (const model::StepValues& one : snapshot.step_values(run, step.name)) {
        // Skip values from before the step was retried.
        if (step.taken_from.is_nil() && !step.keeps_results && one.modify_index < step.since) {
            continue;
        }
        if (!has_copies) {
            return one.values;
        }
        if (one.copy >= step.count) {
            continue;
        }
        for (const auto& [name, value] : one.values) {
            Value& list = out.try_emplace(name, Value::List()).first->second;
            list.as_list()->resize(static_cast<std::size_t>(step.count));
            (*list.as_list())[one.copy] = value;
        }
    }
    return out;
}

ValueMap values_of_run(const Snapshot& snapshot, const model::Run& run) {
    ValueMap out;
    std::string_view last;
    const auto add = [&](const std::string& name) {
        const model::RunStep* step = snapshot.run_step(run.id, name);
        if (step != nullptr) {
            if (ValueMap values = values_of_step(snapshot, *step); !values.empty()) {
                out.insert_or_assign(name, std::move(values));
            }
        }
    };
    for (const model::StepValues& one : snapshot.step_values(run.id)) {
        if (one.step != last) {
            last = one.step;
            add(one.step);
        }
    }
    // Reused results are stored with the run that produced them.
    if (run.resumes) {
        for (const model::RunStep& step : snapshot.run_steps(run.id)) {
            if (!step.taken_from.is_nil()) {
                add(step.name);
            }
        }
    }
    return out;
}

Value item_of(const Snapshot& snapshot, const AllocView& alloc, const model::Run& run) {
    const model::RunStep* step = snapshot.run_step(run.id, alloc.task_group());
    return inputs_of(snapshot.tables(), alloc.job(), alloc.group(), step).at(alloc.name_index());
}

}  // namespace nl::state
