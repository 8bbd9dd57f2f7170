#include "base/nesting.h"

#include <algorithm>

namespace nl {
namespace {

bool nests_within(const Value& value, int levels) {
    if (const Value::List* list = value.as_list()) {
        return levels > 0 && std::ranges::all_of(*list, [levels](const Value& item) {
                   return nests_within(item, levels - 1);
               });
    }
    if (const Value::Map* map = value.as_map()) {
        return levels > 0 && std::ranges::all_of(*map, [levels](const auto& entry) {
                   return nests_within(entry.second, levels - 1);
               });
    }
    return true;
}

}  // namespace

Result<void> check_nesting(const Value& value, std::string_view name) {
    if (nests_within(value, kMaxNesting)) {
        return {};
    }
    return fail(
        ErrorCode::InvalidArgument,
        "{} is nested more than {} levels deep; flatten it, or pass it as a string",
        name,
        kMaxNesting
    );
}

}  // namespace nl
