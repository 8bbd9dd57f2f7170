#include "base/check.h"

#include "base/contain.h"

#include <cstdio>
#include <cstdlib>
#include <exception>
#include <stdexcept>
#include <string>

namespace nl {
namespace {

thread_local int contained_calls = 0;
ContainedFailureHandler contained_failure_handler = nullptr;

}  // namespace

void assertion_failed(const char* condition, const char* file, int line) {
    if (contained_calls > 0) {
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
    ++contained_calls;
    try {
        call(context);
    } catch (const std::exception& failure) {
        --contained_calls;
        if (contained_failure_handler != nullptr) {
            contained_failure_handler(scope, failure.what());
        } else {
            std::fprintf(stderr, "nomad-lite: contained failure: %s\n", failure.what());
        }
        return fail(
            ErrorCode::Internal,
            "internal error ({}); this is a bug in nomad-lite, please report it",
            failure.what()
        );
    }
    --contained_calls;
    return {};
}

}  // namespace nl
