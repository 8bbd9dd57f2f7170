#include "base/check.h"

#include "base/contain.h"

#include <unwind.h>

#include <array>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <stdexcept>
#include <utility>

namespace nl {
namespace {

constexpr std::size_t kContainedFramesMax = 32;

struct Backtrace {
    std::array<std::uintptr_t, kContainedFramesMax> frames;
    std::size_t count{0};
};

/// Where the innermost call of `contain` on this thread keeps the origin of an exception.
thread_local Backtrace* throw_site = nullptr;
ContainedFailureHandler contained_failure_handler = nullptr;

void capture(Backtrace& backtrace) {
    backtrace.count = 0;
    _Unwind_Backtrace(
        [](_Unwind_Context* context, void* raw) {
            Backtrace& out = *static_cast<Backtrace*>(raw);
            out.frames[out.count++] = _Unwind_GetIP(context);
            return out.count < out.frames.size() ? _URC_NO_REASON : _URC_END_OF_STACK;
        },
        &backtrace
    );
}

/// An exception ends the process where it is thrown, so a crash report shows that place.
void run_uncontained(void (*call)(void*), void* context) noexcept {
    call(context);
}

}  // namespace

void assertion_failed(const char* condition, const char* file, int line) {
    if (throw_site != nullptr) {
        throw std::logic_error(fmt::format("assertion failed: {} at {}:{}", condition, file, line));
    }
    std::fprintf(stderr, "nomad-lite: assertion failed: %s at %s:%d\n", condition, file, line);
    std::fflush(stderr);
    std::abort();
}

void set_contained_failure_handler(ContainedFailureHandler handler) {
    contained_failure_handler = handler;
}

Result<void> detail::run_contained(std::string_view scope, void (*call)(void*), void* context) {
    if (contained_failure_handler == nullptr) {
        run_uncontained(call, context);
        return {};
    }
    Backtrace backtrace;
    Backtrace* const outer = std::exchange(throw_site, &backtrace);
    try {
        call(context);
    } catch (const std::exception& failure) {
        throw_site = outer;
        contained_failure_handler(
            scope, failure.what(), std::span(backtrace.frames).first(backtrace.count)
        );
        return fail(
            ErrorCode::Internal,
            "internal error ({}); this is a bug in nomad-lite, please report it",
            failure.what()
        );
    }
    throw_site = outer;
    return {};
}

}  // namespace nl

// The stack is gone when an exception is caught, so the linker sends every throw through here
// (--wrap). That includes the standard library's own throws only if it is linked statically.
// NOLINTBEGIN(bugprone-reserved-identifier,readability-identifier-naming)
extern "C" [[noreturn]] void __real___cxa_throw(void* exception, void* type, void (*end)(void*));
extern "C" [[noreturn]] void __wrap___cxa_throw(void* exception, void* type, void (*end)(void*)) {
    if (nl::throw_site != nullptr) {
        nl::capture(*nl::throw_site);
    }
    __real___cxa_throw(exception, type, end);
}
// NOLINTEND(bugprone-reserved-identifier,readability-identifier-naming)
