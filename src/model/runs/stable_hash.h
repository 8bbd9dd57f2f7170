#pragma once

#include <cstdint>
#include <string_view>

namespace nl::model {

inline constexpr std::uint64_t kStableHashStart = 14695981039346656037ULL;

/// FNV-1a. Hashes are stored, so it must not change.
constexpr std::uint64_t stable_hash(std::string_view bytes, std::uint64_t hash = kStableHashStart) {
    constexpr std::uint64_t kPrime = 1099511628211ULL;
    for (const char c : bytes) {
        hash = (hash ^ static_cast<std::uint8_t>(c)) * kPrime;
    }
    return hash;
}

}  // namespace nl::model
