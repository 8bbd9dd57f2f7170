#pragma once
// Packing devices so that what is left can still be used. Before and after a placement a node is
// asked how much of its free devices the cluster's usual requests could not use: because too little
// cpu or memory would be left beside them, or because the rests of shared devices are too small.
// The placement that adds the least of such waste is the best one. The usual requests are those of
// all living jobs (state/uses.h), by how many allocations ask alike.
//
// Source: the measure of Weng et al., "Beware of Fragmentation" (USENIX ATC 2023), here mixed with
// how much one kind of request could fill when it came again and again. Pure.

#include "model/job/job.h"
#include "model/node.h"
#include "sched/feasible/regex_adapter.h"
#include "state/queries/quotas.h"

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <utility>
#include <vector>

namespace nl::sched {

/// Kinds of requests that are looked at, the most frequent first.
inline constexpr std::size_t kDemandsWeighed = 128;

/// One device instance of a node with what is free of it, in percent.
struct FreeInstance {
    /// Position of its device in the node's resources.
    std::uint32_t device{0};
    std::int32_t free{0};
};

class DevicePacking {
public:
    DevicePacking(const state::Snapshot& snapshot, RegexCache& regexes);

    /// Nothing asks for devices: every placement is as good as another.
    bool idle() const { return count_ == 0; }

    /// What a node would waste less (more: negative) after the group came to it, in whole devices.
    /// `node_class` is any number that nodes with the same devices share; `cpu` and `memory` are
    /// free now. nullopt if the node's free devices cannot serve the group.
    std::optional<double> gain(
        const model::TaskGroup& group,
        const model::Node& node,
        std::uint32_t node_class,
        std::span<const FreeInstance> free,
        std::int64_t cpu,
        std::int64_t memory
    );

private:
    /// By kind of request, what a set of instances offers: how many could be served (fills), how
    /// many instances would do for one (serves), and rests that are too small.
    struct Offer {
        std::vector<float> fills;
        std::vector<float> serves;
        std::vector<float> rests;
        float total{0};
    };
    struct OfClass {
        /// By device of the node and kind of request: 1 if the one answers the other.
        std::vector<std::vector<float>> answers;
        /// By request of the group, in order: the devices that answer it.
        std::vector<std::vector<std::uint8_t>> suits;
    };

    OfClass& of_class(
        const model::TaskGroup& group, const model::Node& node, std::uint32_t node_class
    );
    static bool could_serve(
        const model::TaskGroup& group, const OfClass& c, std::span<const FreeInstance> free
    );
    void add(Offer& offer, const std::vector<float>& answers, std::int32_t free, float sign) const;
    double waste(const Offer& offer, std::int64_t cpu, std::int64_t memory) const;

    RegexCache& regexes_;
    std::size_t count_{0};
    std::vector<model::RequestedDevice> devices_;
    // By kind of request; columns of count_ numbers.
    std::vector<float> weight_;
    std::vector<float> cpu_;
    std::vector<float> memory_;
    std::vector<float> instances_;
    std::vector<float> percent_;
    /// By what is free of an instance (0 to 100) and kind of request.
    std::vector<float> fills_;
    std::vector<float> serves_;
    std::vector<float> rests_;
    std::map<std::pair<const model::TaskGroup*, std::uint32_t>, OfClass> classes_;
    Offer before_;
    Offer after_;
};

}  // namespace nl::sched
