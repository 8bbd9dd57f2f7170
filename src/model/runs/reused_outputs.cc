#include "model/runs/reused_outputs.h"

#include <algorithm>
#include <set>

namespace nl::model {
namespace {

/// An attempt is known by so many leading characters of its allocation's ID, which hold 60 bits.
constexpr std::size_t kAttemptKeyLength = 18;

}  // namespace

std::string reused_attempts(std::span<const ReusedItem> items) {
    std::string out;
    for (const ReusedItem& item : items) {
        out += item.alloc_id.str().substr(0, kAttemptKeyLength);
    }
    return out;
}

std::vector<OutputEntry> reused_outputs(
    std::span<const OutputEntry> all, std::string_view step, std::string_view attempts
) {
    std::set<std::string_view> wanted;
    for (std::size_t at = 0; at < attempts.size(); at += kAttemptKeyLength) {
        wanted.insert(attempts.substr(at, kAttemptKeyLength));
    }
    std::vector<OutputEntry> out;
    for (const OutputEntry& one : all) {
        // The allocation's ID follows the time (output_attempt).
        const std::string_view attempt = one.attempt;
        const std::size_t id = std::min(attempt.find('-') + 1, attempt.size());
        if (one.step == step && wanted.contains(attempt.substr(id, kAttemptKeyLength))) {
            out.push_back(one);
        }
    }
    return out;
}

}  // namespace nl::model
