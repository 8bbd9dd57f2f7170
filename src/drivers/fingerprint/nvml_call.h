#pragma once
// The message for one NVML call. The agent sends it to the helper (nvml_main.cc), which returns it
// with the results.

#include <cstddef>
#include <cstdint>

namespace nl::drivers {

inline constexpr std::size_t kNvmlArgumentsMax = 3;
inline constexpr std::size_t kNvmlBufferBytes = 128;
/// The library or the function does not exist.
inline constexpr int kNvmlMissing = -1;

struct NvmlCall {
    struct Argument {
        alignas(8) char buffer[kNvmlBufferBytes];
        std::uint64_t value;
        /// If true, the function receives the address of `buffer` instead of `value`.
        bool by_address;
    };
    char function[64];
    Argument arguments[kNvmlArgumentsMax];
    /// In the response, NVML's return code, which is 0 for a success, or kNvmlMissing.
    int status;
};

}  // namespace nl::drivers
