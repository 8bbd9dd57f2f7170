#pragma once
// NVIDIA's management library, loaded by a small program that lives as long as this object: the
// agent may be linked statically, and the library's threads and crashes stay out of it. Blocking.

#include "drivers/programs/nvml_call.h"

#include <sys/types.h>

#include <initializer_list>
#include <string_view>

namespace nl::drivers {

/// One of: a number or handle, a text to read, a place for a result.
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

    /// False if the library or the function is not there, fails, or does not answer in time.
    bool call(std::string_view function, std::initializer_list<NvmlArgument> arguments) const;

private:
    int socket_ = -1;
    pid_t process_ = 0;
};

}  // namespace nl::drivers
