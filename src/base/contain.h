#pragma once
// Failure containment: a bug fails one request, status or evaluation instead of the process.

#include "base/error.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <type_traits>
#include <utility>

namespace nl {

/// Receives every contained failure, on the thread that failed. `scope` is the first argument of
/// `contain`, and `backtrace` has the return addresses at the failure, innermost first.
using ContainedFailureHandler = void (*)(
    std::string_view scope, std::string_view message, std::span<const std::uintptr_t> backtrace
);

/// Sets the process-wide handler. Call it before any thread starts. Without a handler nothing is
/// contained and a failure aborts, so that no test, fuzzer or simulation can pass in spite of one.
void set_contained_failure_handler(ContainedFailureHandler handler);

namespace detail {
Result<void> run_contained(std::string_view scope, void (*call)(void*), void* context);
}  // namespace detail

/// Calls `work` and returns its result. If NL_ASSERT fails or the standard library throws, the
/// stack unwinds and this returns an Internal error. `scope` is a metric label such as "request".
///
/// The caller must discard whatever a failed call may have changed in part. A failed check of the
/// standard library, such as that of `operator[]`, cannot unwind and always aborts, so use `at`
/// where input decides an index.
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
