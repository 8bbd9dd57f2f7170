#pragma once
// Parts of long lists: a reader of one page begins where it begins.

#include "state/snapshot.h"

#include <string_view>

namespace nl::state {

/// As Snapshot::jobs(ns, prefix), without those whose id is before `first`.
Range<JobRow> jobs_from(
    const Snapshot& state, std::string_view ns, std::string_view prefix, std::string_view first
);

}  // namespace nl::state
