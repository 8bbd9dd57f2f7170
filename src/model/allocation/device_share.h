#pragma once
// How a share of a device is written: ":" and a percentage behind a device's name in a request
// ("nvidia/gpu:50%": half of one) and behind its id in an allocation ("GPU-1f2e:50%"). It is part
// of the text, so that every client of Nomad's API can ask for it and shows it.

#include <cstdint>
#include <string_view>

namespace nl::model {

/// Of one device.
inline constexpr std::int64_t kWholeDevicePercent = 100;

struct DeviceShare {
    /// The text without its share.
    std::string_view name;
    std::int64_t percent{kWholeDevicePercent};
};

/// A text that names no share from 1 to 99 % is returned as it is.
constexpr DeviceShare device_share(std::string_view text) {
    const auto colon = text.rfind(':');
    if (colon == std::string_view::npos || !text.ends_with('%')) {
        return {text};
    }
    const std::string_view digits = text.substr(colon + 1, text.size() - colon - 2);
    if (digits.empty() || digits.size() > 2 || digits[0] == '0') {
        return {text};
    }
    std::int64_t percent = 0;
    for (const char c : digits) {
        if (c < '0' || c > '9') {
            return {text};
        }
        percent = percent * 10 + (c - '0');
    }
    return {text.substr(0, colon), percent};
}

}  // namespace nl::model
