#pragma once
// Stores a named object, with the optional precondition `?cas=`.

#include "api/access/acl.h"
#include "api/handling/cas.h"
#include "api/handling/writing.h"

#include <string_view>
#include <utility>

namespace nl::api {

/// Proposes the upsert of one row, which replaces `stored` (null if there is none). With `cas`, it
/// responds with 409 unless that is the row's modify index. The log checks that again, unless
/// `is_checked_in_log` is false because older servers would ignore the field.
template <class Command, class Row>
Outcome propose_checked(
    std::string_view noun,
    Command command,
    const Row* stored,
    const Request& request,
    const Context& context,
    Answering answer = answer_index,
    bool is_checked_in_log = true
) {
    NL_TRY(const auto cas, cas_param(request));
    const Index stands = stored != nullptr ? stored->modify_index : Index(0);
    if (cas && *cas != stands) {
        return changed_since(noun, *cas, stands);
    }
    if (cas && is_checked_in_log) {
        command.expected = {stands};
    }
    return propose(
        command,
        context,
        std::move(answer),
        [noun, stands](const Context&, const Applied& applied) -> Outcome {
            return applied.result.error().code == ErrorCode::Conflict
                       ? changed_since(noun, stands, applied.conflict_index)
                       : error_response(500, applied.result.error());
        }
    );
}

}  // namespace nl::api
