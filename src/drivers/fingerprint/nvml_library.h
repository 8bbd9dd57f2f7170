#pragma once
// Calls NVML through a helper process that lives as long as this object. The agent may be
// statically linked, and this also isolates it from the library's threads and crashes. Calls block.

#include "drivers/fingerprint/nvml_call.h"

#include <sys/types.h>

#include <initializer_list>
#include <optional>
#include <string_view>

namespace nl::drivers {

/// One argument of an NVML call: a number or handle, an input string, or an output buffer.
struct NvmlArgument {
    std::uint64_t value = 0;
    std::string_view text;
    void* result = nullptr;
    std::size_t result_bytes = 0;
};

class NvmlLibrary {
public:
    NvmlLibrary();
    NvmlLibrary(const NvmlLibrary&) = delete;
    NvmlLibrary& operator=(const NvmlLibrary&) = delete;
    ~NvmlLibrary();

    /// Calls an NVML function, and returns NvmlCall::status. Returns nothing if the helper has not
    /// started, has died or has timed out, and then for every later call.
    std::optional<int> call(
        std::string_view function, std::initializer_list<NvmlArgument> arguments
    ) const;

private:
    int socket_ = -1;
    pid_t process_ = 0;
};

}  // namespace nl::drivers
