#pragma once
// Lists the items of one run of a batch job, from their records and their live allocations.

#include "model/answers/item_responses.h"
#include "state/queries/items.h"
#include "state/snapshot.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string_view>

namespace nl::server {

using model::JobItem;
using model::JobItems;

/// A sample has all items of a small job, and the first of each outcome of a large one.
enum class ListedItems : unsigned char { All, Failed, Unfinished, Sample, None };

/// Narrows the list further. The counts always cover all items.
struct ItemPage {
    /// The position among all items at which to start, and the most items to list.
    std::int64_t from{};
    std::size_t size{SIZE_MAX};
    /// Empty for all.
    std::set<std::uint32_t> indexes{};
    /// If set, it gets the index of each waiting item, which is then not listed.
    std::function<void(std::uint32_t)> on_waiting{};
};

/// Returns the newest version of the job that is not stopped, or else the job itself. Stopping a
/// job creates a version that runs nothing.
std::shared_ptr<const model::Job> launched_version(
    const state::Snapshot& snapshot, const std::shared_ptr<const model::Job>& job
);

/// Describes a stored version of a batch job. `is_over` is true if it will start nothing more.
JobItems job_items(
    const state::Snapshot& snapshot,
    const model::Job& job,
    bool is_over,
    ListedItems listed,
    const ItemPage& page = {}
);

/// Describes a version that is no longer stored. Only items with a record are listed.
JobItems recorded_items(
    const state::Snapshot& snapshot,
    std::string_view ns,
    std::string_view job_id,
    const state::VersionOfJob& version,
    ListedItems listed,
    const ItemPage& page = {}
);

}  // namespace nl::server
