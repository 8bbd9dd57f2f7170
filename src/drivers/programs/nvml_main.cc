// nomad-lite-nvml loads NVML, which a static program cannot do, and calls it for the agent. It
// exchanges NvmlCall messages on its standard input, which is a socket.
//
// The machine's glibc may be much older than the build's. The program therefore requests the oldest
// symbol versions and omits the C startup code, which would require glibc 2.34.

#include "drivers/fingerprint/nvml_call.h"

#include <dlfcn.h>
#include <unistd.h>

#if defined(__x86_64__)
#define NL_OLDEST_GLIBC "GLIBC_2.2.5"
// At process entry, the stack is not aligned as it is after a call.
#define NL_ENTRY [[gnu::force_align_arg_pointer]]
#else
#define NL_OLDEST_GLIBC "GLIBC_2.17"
#define NL_ENTRY
#endif
asm(".symver dlopen,dlopen@" NL_OLDEST_GLIBC "\n.symver dlsym,dlsym@" NL_OLDEST_GLIBC);

extern "C" NL_ENTRY [[noreturn]] void nl_start() {
    using nl::drivers::NvmlCall;
    // All arguments are passed in registers, so extra ones are harmless.
    using Function = int (*)(std::uint64_t, std::uint64_t, std::uint64_t);
    const auto given = [](NvmlCall::Argument& argument) -> std::uint64_t {
        return argument.by_address ? reinterpret_cast<std::uintptr_t>(argument.buffer)
                                   : argument.value;
    };
    void* library = ::dlopen("libnvidia-ml.so.1", RTLD_NOW);
    NvmlCall call;
    while (::read(STDIN_FILENO, &call, sizeof call) == sizeof call) {
        const auto function = reinterpret_cast<Function>(
            library == nullptr ? nullptr : ::dlsym(library, call.function)
        );
        auto& [first, second, third] = call.arguments;
        call.status = function == nullptr ? nl::drivers::kNvmlMissing
                                          : function(given(first), given(second), given(third));
        if (::write(STDIN_FILENO, &call, sizeof call) != sizeof call) {
            break;
        }
    }
    ::_exit(0);
}
