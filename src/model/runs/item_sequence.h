#pragma once
// Short items share an allocation (docs/adr/0296-item-sequences.md). It reserves consecutive items,
// and runs them in turn. An item *passes* if it succeeds and the next one starts. Once the sequence
// has *closed*, the allocation belongs to the item that ran last, and the rest is free again.

#include "base/codec.h"
#include "base/time.h"
#include "base/uuid.h"
#include "base/value.h"

#include <cstdint>
#include <optional>
#include <vector>

namespace nl::model {

inline constexpr std::uint32_t kSequenceItemsMax = 1024;
/// Set by nodes that can run a sequence.
inline constexpr const char* kSequencesAttribute = "driver.user.sequences";

/// The input and the earlier attempts of an item that follows the first.
struct FollowingItem {
    Value input{};
    std::int64_t restarts{};

    NL_FIELDS(FollowingItem, (1, input), (2, restarts))
};

/// Its times are in microseconds, and `start` counts from the start of the sequence.
struct PassedItem {
    std::uint32_t start{};
    std::uint32_t took{};
    std::uint32_t cpu_time{};
    std::uint32_t peak_memory_kb{};
    std::uint32_t stdout_bytes{};
    /// In a record: where its input ends in ItemRecord::input.
    std::uint32_t input_end{};

    NL_FIELDS(
        PassedItem,
        (1, start),
        (2, took),
        (3, cpu_time),
        (4, peak_memory_kb),
        (5, stdout_bytes),
        (6, input_end)
    )
};

/// What separates the last item's usage from that of its allocation.
struct LastItem {
    /// How long after the first item it started, and the CPU time that was used until then.
    Duration delay{};
    Duration earlier_cpu_time{};
    /// 0 if it was still running when the sequence closed.
    std::int64_t peak_memory_bytes{};

    NL_FIELDS(LastItem, (1, delay), (2, earlier_cpu_time), (3, peak_memory_bytes))
};

struct ItemSequence {
    /// The reserved indexes. After the close, those below the allocation's own have passed.
    std::uint32_t first{};
    std::uint32_t length{};
    /// True if no further item may start.
    bool is_ending{};
    bool is_closed{};
    LastItem last{};
    /// Only on the node.
    std::vector<FollowingItem> following{};

    NL_FIELDS(
        ItemSequence,
        (1, first),
        (2, length),
        (3, is_ending),
        (4, is_closed),
        (5, last),
        (6, following)
    )
};

/// A node's report that a sequence has closed.
struct SequenceReport {
    WallTime began{};
    std::vector<PassedItem> passed{};
    LastItem last{};
    /// True if the node does not know which item ran last, as after a power loss.
    bool is_lost{};

    NL_FIELDS(SequenceReport, (1, began), (2, passed), (3, last), (4, is_lost))
};

/// An item in a sequence has an ID in place of an allocation's, from which both its allocation and
/// its position can be computed. That is why such an allocation's own ID has a mark.
struct SequencePlace {
    Uuid alloc;
    std::uint32_t position{};
};
Uuid sequence_alloc_id(Uuid random);
bool is_sequence_alloc(const Uuid& id);
Uuid item_id(const SequencePlace& place);
/// Returns nullopt for the ID of an allocation.
std::optional<SequencePlace> sequence_place(const Uuid& item);

}  // namespace nl::model
