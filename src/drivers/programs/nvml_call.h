#pragma once
// One call of a function of NVIDIA's management library, as it travels from the agent to the
// program that has loaded the library (nvml_main.cc), and back with its results.

#include <cstddef>
#include <cstdint>

namespace nl::drivers {

inline constexpr std::size_t kNvmlArgumentsMax = 3;
inline constexpr std::size_t kNvmlBufferBytes = 128;

struct NvmlCall {
    struct Argument {
        alignas(8) char buffer[kNvmlBufferBytes];
        std::uint64_t value;
        /// The function gets the address of `buffer` in the place of `value`.
        bool by_address;
    };
    char function[64];
    Argument arguments[kNvmlArgumentsMax];
    /// In the answer: the function is there and has succeeded.
    bool succeeded;
};

}  // namespace nl::drivers
