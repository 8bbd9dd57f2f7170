#include "drivers/submitter/item_weights.h"

#include "io/files.h"
#include "io/log.h"

#include <algorithm>
#include <cstdlib>
#include <fstream>

namespace nl::drivers {
namespace {

/// The default and the bounds of cpu.shares (v1) or cpu.weight (v2).
struct WeightScale {
    std::int64_t normal;
    std::int64_t least;
    std::int64_t most;
};
constexpr WeightScale kSharesScale{1024, 2, 262144};
constexpr WeightScale kWeightScale{100, 1, 10000};

const WeightScale& scale_of(const CgroupRoot& root) {
    return root.mode == CgroupMode::V2 ? kWeightScale : kSharesScale;
}

}  // namespace

std::string ItemWeights::weight_file(const std::string& cgroup) const {
    return root_.mount + cgroup + (root_.mode == CgroupMode::V2 ? "/cpu.weight" : "/cpu.shares");
}

void ItemWeights::apply(const client::TaskSpec& task, supervisor::SpawnSpec& launcher) const {
    if (task.item_weight == 0 || root_.mode == CgroupMode::None) {
        return;
    }
    const WeightScale& scale = scale_of(root_);
    launcher.cgroup_settings.push_back(fmt::format(
        "{}={}",
        weight_file(oci_cgroups_path(root_, task.id)),
        std::clamp(task.item_weight * scale.normal / kSharesScale.normal, scale.least, scale.most)
    ));
}

void ItemWeights::add(const client::TaskId& id) {
    if (root_.mode == CgroupMode::None) {
        return;
    }
    if (const auto weight = io::read_file(weight_file(oci_cgroups_path(root_, id)))) {
        const std::scoped_lock lock(mutex_);
        weights_[id] = std::strtoll(weight->c_str(), nullptr, 10);
        write_sum();
    }
}

void ItemWeights::remove(const client::TaskId& id) {
    const std::scoped_lock lock(mutex_);
    if (weights_.erase(id) > 0 && !weights_.empty()) {
        write_sum();
    }
}

void ItemWeights::set_scale(std::int64_t scale) {
    const std::scoped_lock lock(mutex_);
    scale_ = scale;
    if (!weights_.empty()) {
        write_sum();
    }
}

void ItemWeights::write_sum() const {
    std::int64_t sum = 0;
    for (const auto& [id, weight] : weights_) {
        sum += weight;
    }
    sum = sum * scale_ / model::kFullWeightScale;
    const std::string file = weight_file("/" + root_.parent);
    std::ofstream out(file);
    out << std::clamp(sum, scale_of(root_).least, scale_of(root_).most) << std::flush;
    if (!out) {
        io::log_warn("drivers", "cannot write the weight of the items to {}", file);
    }
}

}  // namespace nl::drivers
