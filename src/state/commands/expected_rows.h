#pragma once
// The precondition of commands that store whole rows.

#include "state/apply/applying.h"

#include <algorithm>

namespace nl::state::commands {

/// Checks that the stored rows have the indexes in `command.expected`. Errors: Conflict.
template <class I, class Table, class Command>
Result<void> check_expected(Applying& a, Table& table, const Command& command) {
    const std::size_t count = std::min(command.rows.size(), command.expected.size());
    for (std::size_t i = 0; i < count; ++i) {
        const auto* stands = table.template find<I>(I::key(command.rows[i]));
        const Index index = stands == nullptr ? Index(0) : stands->modify_index;
        if (index != command.expected[i]) {
            a.effects().conflict_index = index;
            return fail(
                ErrorCode::Conflict,
                "the object was modified concurrently: its index is {}, expected {}",
                index,
                command.expected[i]
            );
        }
    }
    return {};
}

}  // namespace nl::state::commands
