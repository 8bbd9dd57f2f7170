#pragma once
// The shape that most small nouns share: a list of rows in order of a text, and one row by name.
// Used by namespaces, pools, policies, roles, auth methods, binding rules and volumes.

#include "api/handling/listing.h"
#include "api/handling/reading.h"
#include "api/status.h"
#include "wire/json.h"

#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace nl::api {

/// One page of rows that are in order of `name_of(row)`, each written as `shown(row)` and filtered
/// as `whole(row)`.
template <class Row, class NameOf, class Shown = std::identity, class Whole = std::identity>
Result<Look> list_named(
    const std::vector<const Row*>& rows,
    const ReadOptions& options,
    const NameOf& name_of,
    const Shown& shown = {},
    const Whole& whole = {}
) {
    return list_page(
        rows,
        options,
        TokenKind::Text,
        [&](const Row* row) { return SortToken{0, std::string(name_of(*row))}; },
        [&](const Row* row, auto only) { return wire::to_value(whole(*row), only); },
        [&](std::string& out, const Row* row) { wire::append_json(out, shown(*row)); }
    );
}

/// A row that was looked for by its name, as `shown(row)`; 404 with `none` if it is null.
template <class Row, class Shown = std::identity>
Look named_look(
    const Context& c,
    state::TableId table,
    std::string_view none,
    const Row* row,
    const Shown& shown = {}
) {
    if (row == nullptr) {
        return missing(c, table, std::string(none));
    }
    return {
        json_response(wire::to_json(shown(*row))),
        row->modify_index,
        {state::watch_table(table)},
        {}
    };
}

}  // namespace nl::api
