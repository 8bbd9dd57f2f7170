#include "cli/submit/input_changes.h"

#include "base/check.h"
#include "base/failure.h"
#include "base/letters.h"
#include "model/runs/item_row.h"

#include <algorithm>
#include <map>

namespace nl::cli {
namespace {

/// Returns the position in the changed list of the input that belongs at each index.
std::vector<std::size_t> order_that_keeps_indexes(
    const InputChanges& changes, std::span<const std::int64_t> last_indexes
) {
    const std::size_t count = changes.inputs.size();
    std::vector<std::size_t> out(count, count);
    const auto take = [&](std::size_t index, std::size_t position) {
        const bool is_free = index < count && out[index] == count;
        if (is_free) {
            out[index] = position;
        }
        return is_free;
    };
    std::vector<std::size_t> others;
    for (std::size_t position = 0; position < count; ++position) {
        const bool has_run = position < last_indexes.size() && last_indexes[position] >= 0;
        if (!has_run || !take(static_cast<std::size_t>(last_indexes[position]), position)) {
            others.push_back(position);
        }
    }
    std::erase_if(others, [&](std::size_t position) {
        return take(changes.origins[position].value_or(count), position);
    });
    auto next = others.begin();
    for (std::size_t& position : out) {
        position = position < count ? position : *next++;
    }
    NL_ASSERT(next == others.end());
    return out;
}

}  // namespace

std::size_t InputChanges::added() const {
    return static_cast<std::size_t>(std::ranges::count(origins, std::optional<std::size_t>()));
}

InputChanges compare_inputs(
    const std::vector<std::string>& old,
    const std::vector<std::string>& current,
    std::span<const std::int64_t> last_indexes
) {
    std::multimap<std::string_view, std::size_t> unmatched;
    for (std::size_t index = 0; index < old.size(); ++index) {
        unmatched.emplace(old[index], index);
    }
    InputChanges found{.inputs = current};
    for (const std::string& input : current) {
        const auto same = unmatched.lower_bound(input);
        std::optional<std::size_t>& origin = found.origins.emplace_back();
        if (same != unmatched.end() && same->first == input) {
            origin = same->second;
            unmatched.erase(same);
        }
    }
    for (const auto& [input, index] : unmatched) {
        found.removed.push_back(index);
    }
    std::ranges::sort(found.removed);
    if (found.is_empty()) {
        last_indexes = {};
    }
    InputChanges out{.removed = found.removed};
    for (const std::size_t position : order_that_keeps_indexes(found, last_indexes)) {
        out.inputs.push_back(found.inputs[position]);
        out.origins.push_back(found.origins[position]);
    }
    return out;
}

Result<std::vector<std::string>> with_columns(
    const std::vector<std::string>& rows,
    const std::vector<std::string>& have,
    const std::vector<std::string>& wanted
) {
    std::vector<std::size_t> positions;
    for (const std::string& name : wanted) {
        auto found = std::ranges::find(have, name);
        if (found == have.end()) {
            found = std::ranges::find_if(have, [&](const std::string& other) {
                return lower_case(other) == lower_case(name) &&
                       std::ranges::count(wanted, other) == 0;
            });
        }
        if (found == have.end()) {
            return failure(
                "the table has no column \"{}\" any more: restore its name, or submit a new job",
                name
            );
        }
        positions.push_back(static_cast<std::size_t>(found - have.begin()));
    }
    std::vector<std::string> out;
    for (const std::string& row : rows) {
        const std::vector<std::string> all = model::split_row(row, have.size());
        std::vector<std::string> values;
        values.reserve(positions.size());
        for (const std::size_t position : positions) {
            values.push_back(all[position]);
        }
        out.push_back(model::join_row(values));
    }
    return out;
}

}  // namespace nl::cli
