// nomad-lite-nvml: loads NVIDIA's management library, which a static program cannot, and calls its
// functions for the agent: one NvmlCall in, one out, on the socket that is its standard input.
//
// It runs with the C library of the machine, which may be far older than the one it was built with.
// So it names the oldest version of what it uses, and has no start-up code, which would ask
// for 2.34.

#include "drivers/programs/nvml_call.h"

#include <dlfcn.h>
#include <unistd.h>

#if defined(__x86_64__)
#define NL_OLDEST_GLIBC "GLIBC_2.2.5"
// The kernel leaves the stack as no call would.
#define NL_ENTRY [[gnu::force_align_arg_pointer]]
#else
#define NL_OLDEST_GLIBC "GLIBC_2.17"
#define NL_ENTRY
#endif
asm(".symver dlopen,dlopen@" NL_OLDEST_GLIBC "\n.symver dlsym,dlsym@" NL_OLDEST_GLIBC);

extern "C" NL_ENTRY [[noreturn]] void nl_start() {
    using nl::drivers::NvmlCall;
    // Numbers, handles and addresses all travel in registers, and those too many do no harm.
    using Function = int (*)(std::uint64_t, std::uint64_t, std::uint64_t);
    const auto given = [](NvmlCall::Argument& argument) -> std::uint64_t {
        return argument.by_address ? reinterpret_cast<std::uintptr_t>(argument.buffer)
                                   : argument.value;
    };
    void* library = ::dlopen("libnvidia-ml.so.1", RTLD_NOW);
    NvmlCall call;
    while (library != nullptr && ::read(STDIN_FILENO, &call, sizeof call) == sizeof call) {
        const auto function = reinterpret_cast<Function>(::dlsym(library, call.function));
        auto& [first, second, third] = call.arguments;
        call.succeeded =
            function != nullptr && function(given(first), given(second), given(third)) == 0;
        if (::write(STDIN_FILENO, &call, sizeof call) != sizeof call) {
            break;
        }
    }
    ::_exit(0);
}
