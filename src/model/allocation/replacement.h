#pragma once
// The record of a planned replacement, which is stored with the allocation that is replaced. Its
// owner creates it, the scheduler executes it, and server/updates/replacements.h sets its result.

#include "base/codec.h"
#include "base/strong.h"
#include "base/time.h"
#include "base/uuid.h"

#include <span>
#include <string>
#include <string_view>

namespace nl::model {

/// The operation that requested a replacement. Records from before feature level 10 have None.
enum class ReplacementOwner : unsigned char {
    None = 0,
    Drain = 1,
    Restart = 2,
    /// A changed secret or other content of a template.
    Template = 3,
    /// The allocation's node is silent, and the successor is a spare instance.
    Failover = 4,
};
enum class ReplacementOrder : unsigned char { StartFirst = 0, StopFirst = 1 };
enum class ReplacementResult : unsigned char { Open = 0, Succeeded = 1, Failed = 2 };

std::span<const std::string_view> value_names(ReplacementOwner);
std::span<const std::string_view> value_names(ReplacementOrder);
std::span<const std::string_view> value_names(ReplacementResult);

struct AllocReplacement {
    /// True while the allocation waits for a successor that starts first.
    bool pending{};
    /// The changed template content that is the reason (AllocRollout::waiting), or zero.
    WallTime content{};
    /// The allocation that takes this one's place; nil until it is placed.
    Uuid successor{};
    /// Why the successor failed, and when. Empty unless it did.
    std::string failure{};
    WallTime failed_at{};
    Index failed_index{};
    /// This field and the following ones are set from feature level 10 on.
    ReplacementOwner owner{};
    /// The evaluation of a restart; nil for other owners.
    Uuid owner_id{};
    /// StartFirst is a preference. It changes to StopFirst if there is no room for both.
    ReplacementOrder order{};
    /// How long the successor may take to become healthy. It is not a time of day, so that a change
    /// of the clock fails nothing.
    Duration deadline{};
    ReplacementResult result{};
    Index create_index{};

    NL_FIELDS(
        AllocReplacement,
        (1, pending),
        (2, content),
        (3, successor),
        (4, failure),
        (5, failed_at),
        (6, failed_index),
        (7, owner),
        (8, owner_id),
        (9, order),
        (10, deadline),
        (11, result),
        (12, create_index)
    )
};

}  // namespace nl::model
