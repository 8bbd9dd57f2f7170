#pragma once
// A planned replacement that starts the successor first, for a drain, a restart or a changed
// template. The allocation keeps running until its successor is healthy, and stays if that fails.

#include "base/codec.h"
#include "base/strong.h"
#include "base/time.h"
#include "base/uuid.h"

#include <string>

namespace nl::model {

struct AllocReplacement {
    /// True until the successor is healthy or has failed.
    bool pending{};
    /// The changed template content that is the reason (AllocRollout::waiting), or zero.
    WallTime content{};
    /// The allocation that was started next to this one; nil until it is placed.
    Uuid successor{};
    /// Why the successor failed, and when. Empty unless it did.
    std::string failure{};
    WallTime failed_at{};
    Index failed_index{};

    NL_FIELDS(
        AllocReplacement,
        (1, pending),
        (2, content),
        (3, successor),
        (4, failure),
        (5, failed_at),
        (6, failed_index)
    )
};

}  // namespace nl::model
