#pragma once
// Assertions for our own mistakes; they stay on in release. Input from outside never trips one: it
// gives an Error.

// Without exception tables, `contain` would skip this file's destructors, and leave its locks held.
#ifndef __cpp_exceptions
#error "nomad-lite's modules must be compiled with exceptions; remove -fno-exceptions"
#endif

namespace nl {

/// Prints the condition and its place to stderr and aborts. Inside `contain` (base/contain.h), it
/// fails only that call.
[[noreturn]] void assertion_failed(const char* condition, const char* file, int line);

}  // namespace nl

/// One condition each; always on.
#define NL_ASSERT(condition)                                        \
    do {                                                            \
        if (!(condition)) [[unlikely]] {                            \
            ::nl::assertion_failed(#condition, __FILE__, __LINE__); \
        }                                                           \
    } while (false)

#define NL_UNREACHABLE() ::nl::assertion_failed("unreachable", __FILE__, __LINE__)
