#pragma once
// The name indexes that a group's allocations use ("web[3]" has 3): which are taken, and whether
// one was free. Owned by the reconciler for the time of one group; nothing is ever given back.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <set>
#include <vector>

namespace nl::sched {

/// The name indexes in use: a bit each, as a group's are dense; the few beyond (a group that was
/// far larger once) by themselves.
class NameIndexes {
public:
    bool contains(std::uint32_t index) const {
        const std::size_t word = index / 64;
        return word < kWordsMax ? word < words_.size() && (words_[word] >> (index % 64) & 1) != 0
                                : far_.contains(index);
    }
    /// False if it was there.
    bool insert(std::uint32_t index) {
        const std::size_t word = index / 64;
        if (word >= kWordsMax) {
            return far_.insert(index).second;
        }
        if (word >= words_.size()) {
            words_.resize(std::max(word + 1, words_.size() * 2), 0);
        }
        const std::uint64_t bit = std::uint64_t{1} << (index % 64);
        const bool fresh = (words_[word] & bit) == 0;
        words_[word] |= bit;
        return fresh;
    }

private:
    /// 16 million names in 2 MB.
    static constexpr std::size_t kWordsMax = std::size_t{1} << 18;

    std::vector<std::uint64_t> words_;
    std::set<std::uint32_t> far_;
};

}  // namespace nl::sched
