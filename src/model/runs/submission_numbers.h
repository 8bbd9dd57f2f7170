#pragma once
// The numbers of a job of `job submit -here`. The servers give consecutive numbers to the items of
// a new job, and the job has the number of its first item.

#include "model/allocation/allocation.h"
#include "model/job/job.h"

#include <cstdint>

namespace nl::model {

/// The key in the job's meta whose value is "FIRST-LAST". Only the servers set it.
inline constexpr const char* kNumbersMeta = "nomad_lite_numbers";
/// After this number, they begin again with 1.
inline constexpr std::int64_t kItemNumberMax = INT32_MAX;

/// Both are 0 for a job without numbers.
struct ItemNumbers {
    std::int64_t first{};
    std::int64_t last{};
};

ItemNumbers item_numbers(const Job& job);

/// These return 0 if there is no number, as for an item that was added by scaling the job.
std::int64_t submission_number(const Job& job);
std::int64_t item_number(const Job& job, std::uint32_t index);
/// `alloc.job` must be set.
std::int64_t item_number(const Allocation& alloc);

}  // namespace nl::model
