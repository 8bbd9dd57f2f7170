#pragma once
// Reads item records as single attempts. The record of a sequence stands for many.

#include "model/runs/item_record.h"
#include "state/snapshot.h"

#include <cstdint>
#include <generator>
#include <string_view>

namespace nl::state {

/// The group, the outcome and the place in the order of attempts are those of `record`.
struct ItemAttempt {
    const model::ItemRecord* record{};
    std::uint32_t index{};

    Uuid alloc_id() const;
    std::string_view input() const;
    /// Returns a record of this attempt alone, which may lack its input.
    model::ItemRecord alone() const;
};

/// `records` are ordered by job, version, group and item. So is the result, and then by attempt.
std::generator<ItemAttempt> item_attempts(Range<model::ItemRecord> records);

}  // namespace nl::state
