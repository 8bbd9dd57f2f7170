#pragma once
// Keeps the CPU weight of the items' parent cgroup at the sum of their own weights. The kernel
// divides a parent's weight among its busy cores, so a fixed one would starve a large sweep. The
// sum is scaled down while other tasks reserve many cores, so that a large sweep does not starve
// them. All methods are thread-safe.

#include "drivers/processes/cgroups.h"
#include "model/runs/item_weight.h"

#include <cstdint>
#include <map>
#include <mutex>
#include <string>

namespace nl::drivers {

class ItemWeights {
public:
    /// `root` is the result of item_cgroups().
    explicit ItemWeights(CgroupRoot root) : root_(std::move(root)) {}

    /// Adds the setting of the item's own weight.
    void apply(const client::TaskSpec& task, supervisor::SpawnSpec& launcher) const;
    /// Counts a started or recovered task, unless it has no cgroup among the items.
    void add(const client::TaskId& id);
    void remove(const client::TaskId& id);
    /// `scale` is a part of model::kFullWeightScale.
    void set_scale(std::int64_t scale);

private:
    std::string weight_file(const std::string& cgroup) const;
    /// Requires the lock.
    void write_sum() const;

    const CgroupRoot root_;
    std::mutex mutex_;
    std::int64_t scale_{model::kFullWeightScale};
    /// In the unit of the machine's cgroup version.
    std::map<client::TaskId, std::int64_t> weights_;
};

}  // namespace nl::drivers
