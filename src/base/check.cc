#include "base/check.h"

#include "base/contain.h"

#include <csetjmp>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <stdexcept>
#include <string>
#include <utility>

namespace nl {
namespace {

/// Where the innermost call of `contain` on this thread resumes after a failed library check.
thread_local std::jmp_buf* recovery_point = nullptr;
thread_local std::string library_failure;
ContainedFailureHandler contained_failure_handler = nullptr;

std::string describe_assertion(const char* condition, const char* file, int line) {
    return fmt::format("assertion failed: {} at {}:{}", condition, file, line);
}

Result<void> report_contained(std::string_view scope, const char* failure) {
    if (contained_failure_handler != nullptr) {
        contained_failure_handler(scope, failure);
    } else {
        std::fprintf(stderr, "nomad-lite: contained failure: %s\n", failure);
    }
    return fail(
        ErrorCode::Internal,
        "internal error ({}); this is a bug in nomad-lite, please report it",
        failure
    );
}

}  // namespace

void assertion_failed(const char* condition, const char* file, int line) {
    if (recovery_point != nullptr) {
        throw std::logic_error(describe_assertion(condition, file, line));
    }
    std::fprintf(stderr, "nomad-lite: assertion failed: %s at %s:%d\n", condition, file, line);
    std::fflush(stderr);
    std::abort();
}

void set_contained_failure_handler(ContainedFailureHandler handler) {
    contained_failure_handler = handler;
}

Result<void> detail::run_contained(std::string_view scope, void (*call)(void*), void* context) {
    std::jmp_buf here;
    std::jmp_buf* const outer = std::exchange(recovery_point, &here);
    if (setjmp(here) != 0) {
        recovery_point = outer;
        return report_contained(scope, library_failure.c_str());
    }
    try {
        call(context);
    } catch (const std::exception& failure) {
        recovery_point = outer;
        return report_contained(scope, failure.what());
    }
    recovery_point = outer;
    return {};
}

}  // namespace nl

// This replaces the function that libstdc++ calls when a check of _GLIBCXX_ASSERTIONS fails, such
// as an index out of range or an empty optional. Its callers are noexcept, so it cannot throw.
// NOLINTNEXTLINE(bugprone-reserved-identifier)
void std::__glibcxx_assert_fail(
    const char* file, int line, const char* /*function*/, const char* condition
) noexcept {
    if (nl::recovery_point == nullptr) {
        nl::assertion_failed(condition, file, line);
    }
    nl::library_failure = nl::describe_assertion(condition, file, line);
    std::longjmp(*nl::recovery_point, 1);
}
