#include "io/repeated_lines.h"

#include "base/backoff.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace nl::io {

std::optional<std::uint64_t> RepeatedLines::say(std::uint64_t line, Instant now) {
    const auto at = known_.find(line);
    if (at == known_.end() || now - at->second.last_seen > at->second.pause * 2) {
        evict_oldest();
        known_.insert_or_assign(
            line, Known{.last_seen = now, .written = now, .free = kFreeMax - 1}
        );
        return 0;
    }
    Known& known = at->second;
    known.last_seen = now;
    if (known.free > 0) {
        --known.free;
        known.written = now;
        return 0;
    }
    if (now - known.written < known.pause) {
        ++known.left_out;
        return std::nullopt;
    }
    known.written = now;
    known.pause = Backoff{kFirstPause, kLongestPause}.after(known.pause);
    return std::exchange(known.left_out, 0);
}

void RepeatedLines::evict_oldest() {
    if (known_.size() < kKnownMax) {
        return;
    }
    // Most lines are unique, so evicting one at a time would scan the table for each of them.
    std::vector<std::pair<Instant, std::uint64_t>> by_age;
    by_age.reserve(known_.size());
    for (const auto& [line, known] : known_) {
        by_age.emplace_back(known.last_seen, line);
    }
    const auto kept = by_age.begin() + std::ssize(by_age) / 4;
    std::ranges::nth_element(by_age, kept);
    for (auto at = by_age.begin(); at != kept; ++at) {
        known_.erase(at->second);
    }
}

}  // namespace nl::io
