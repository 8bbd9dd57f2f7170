#pragma once
// Errors whose messages a user reads, and which no caller tells apart by their code.

#include "base/error.h"

#include <string_view>
#include <utility>

namespace nl {

/// Returns an error with a formatted message: `return failure("No job \"{}\" found", id);`
template <class... Args>
[[nodiscard]] std::unexpected<Error> failure(fmt::format_string<Args...> format, Args&&... args) {
    return fail(ErrorCode::Internal, format, std::forward<Args>(args)...);
}

/// Wraps `cause` as "<what>: <cause's message>", preserving its code, reason and HTTP status.
[[nodiscard]] inline std::unexpected<Error> failure_of(const Error& cause, std::string_view what) {
    return std::unexpected(Error{
        .code = cause.code,
        .message = fmt::format("{}: {}", what, cause.message),
        .reason = cause.reason,
        .http_status = cause.http_status
    });
}

}  // namespace nl

/// Like NL_TRY, but adds a formatted prefix to the error message: `NL_TRY_OR(const Value job,
/// api.get(path), "Error querying job");`
#define NL_TRY_OR(declaration, expression, ...)                                            \
    auto NL_CONCAT(nl_try_, __LINE__) = (expression);                                      \
    if (!NL_CONCAT(nl_try_, __LINE__)) {                                                   \
        return failure_of(NL_CONCAT(nl_try_, __LINE__).error(), fmt::format(__VA_ARGS__)); \
    }                                                                                      \
    declaration = std::move(*NL_CONCAT(nl_try_, __LINE__))

/// Like NL_TRY_OR, but discards the value.
#define NL_TRY_VOID_OR(expression, ...)                                         \
    do {                                                                        \
        if (const auto nl_try_result = (expression); !nl_try_result) {          \
            return failure_of(nl_try_result.error(), fmt::format(__VA_ARGS__)); \
        }                                                                       \
    } while (false)
