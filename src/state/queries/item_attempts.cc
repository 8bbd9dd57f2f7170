#include "state/queries/item_attempts.h"

#include "state/queries/items.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace nl::state {

Uuid ItemAttempt::alloc_id() const {
    const auto first =
        record->passed.empty() ? std::nullopt : model::sequence_place(record->alloc_id);
    return first ? model::item_id({first->alloc, index - record->index}) : record->alloc_id;
}

std::string_view ItemAttempt::input() const {
    const std::string_view all = record->input;
    if (record->passed.empty()) {
        return all;
    }
    const std::size_t position = index - record->index;
    return all.substr(0, record->passed.at(position).input_end)
        .substr(position == 0 ? 0 : record->passed.at(position - 1).input_end);
}

model::ItemRecord ItemAttempt::alone() const {
    if (record->passed.empty()) {
        return *record;
    }
    const model::PassedItem& item = record->passed.at(index - record->index);
    const WallTime started = record->started + microseconds(item.start);
    return {
        .group = record->group,
        .index = index,
        .outcome = record->outcome,
        .alloc_id = alloc_id(),
        .placed = record->placed,
        .started = started,
        .ended = started + microseconds(item.took),
        .exit_code = 0,
        .cpu_time = microseconds(item.cpu_time),
        .peak_memory_bytes = std::int64_t{item.peak_memory_kb} << 10,
        .stdout_bytes = item.stdout_bytes
    };
}

std::generator<ItemAttempt> item_attempts(Range<model::ItemRecord> records) {
    const auto order = [](const ItemAttempt& one) {
        return std::pair(one.index, one.record->placed);
    };
    // The next attempt of each record that has begun. Those of a sequence overlap with later ones.
    std::vector<ItemAttempt> open;
    for (auto next = records.begin(); next != records.end() || !open.empty();) {
        const auto first = std::ranges::min_element(open, {}, order);
        if (next != records.end()) {
            const ItemAttempt candidate{&*next, (*next).index};
            const model::ItemGroup& group = *(*next).group;
            if (open.empty() || (order(candidate) < order(*first) &&
                                 version_of_job(group) == version_of_job(*first->record->group) &&
                                 group.name == first->record->group->name)) {
                open.push_back(candidate);
                ++next;
                continue;
            }
        }
        co_yield *first;
        if (++first->index >= first->record->index + first->record->passed.size()) {
            open.erase(first);
        }
    }
}

}  // namespace nl::state
