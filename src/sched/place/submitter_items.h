#pragma once
// The rules that apply only to the items of `job submit -here`
// (docs/adr/0285-sharing-a-machine.md).

#include "state/snapshot.h"

#include <cstdint>

namespace nl::sched {

class Candidates;
class RegexCache;

/// Returns true if new items on this node get model::ItemCores instead of dedicated cores.
bool gives_item_cores(const model::Node& node);

/// Returns how many of the group's items the cores of all nodes could hold at most, or 0 if cores
/// do not limit them.
std::size_t item_capacity(const state::Snapshot& snapshot, const model::TaskGroup& group);

/// Returns true if the job must not start an item on the node yet, because earlier ones could not.
bool avoids_node(
    const state::Snapshot& snapshot, const model::Job& job, const Uuid& node, WallTime now
);

/// Returns true if the group fits on the candidate when that is empty.
bool is_large_enough(
    const Candidates& candidates,
    std::uint32_t position,
    const model::TaskGroup& group,
    RegexCache& regexes
);

/// Returns true if every node that could run the job has been faulty for model::kNodeFaultPatience.
bool has_only_faulty_nodes(const state::Snapshot& snapshot, const model::Job& job, WallTime now);

}  // namespace nl::sched
