#pragma once
// Failure containment: a bug in code that only reads state fails one request, status or evaluation
// instead of the process.

#include "base/error.h"

#include <memory>
#include <optional>
#include <string_view>
#include <type_traits>
#include <utility>

namespace nl {

/// Receives every contained failure, on the thread that failed. `scope` is the first argument of
/// `contain`.
using ContainedFailureHandler = void (*)(std::string_view scope, std::string_view message);

/// Sets the process-wide handler. Call it before any thread starts. Without a handler, failures are
/// printed to stderr.
void set_contained_failure_handler(ContainedFailureHandler handler);

namespace detail {
Result<void> run_contained(std::string_view scope, void (*call)(void*), void* context);
}  // namespace detail

/// Calls `work` and returns its result. If an assertion of this program or of the standard library
/// fails, or that library throws, this returns an Internal error. `scope` is a metric label such as
/// "request".
///
/// `work` must not change anything that outlives a failed call, and must not take a lock. Modules
/// that are built without exceptions do not run destructors while the stack unwinds, and no module
/// does after an assertion of the standard library. A failure can therefore leak temporary memory,
/// so `work` should borrow state snapshots from its caller instead of copying them.
template <class Work>
Result<std::invoke_result_t<Work&>> contain(std::string_view scope, Work work) {
    using T = std::invoke_result_t<Work&>;
    if constexpr (std::is_void_v<T>) {
        return detail::run_contained(
            scope, [](void* context) { (*static_cast<Work*>(context))(); }, std::addressof(work)
        );
    } else {
        std::optional<T> result;
        NL_TRY_VOID(contain(scope, [&] { result.emplace(work()); }));
        return Result<T>(std::in_place, std::move(*result));
    }
}

}  // namespace nl
