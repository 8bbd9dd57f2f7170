#pragma once
// Where a group may run at all: constraints with every operator, drivers, host and CSI volumes,
// host networks, devices. The answer for a computed class is found once and shared by its nodes;
// only constraints on `unique.` attributes and volumes with claims look at each node. What depends
// on other placements (distinct_hosts, distinct_property, free resources) is decided by
// sched/placer.

#include "model/job/job.h"
#include "model/node.h"
#include "sched/feasible/regex_adapter.h"
#include "state/queries/volume_claims.h"
#include "state/snapshot.h"
#include "state/sticky_disk.h"

#include <cstdint>
#include <deque>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace nl::sched {

/// Constraints that look at the plan instead of the node.
struct DistinctProperty {
    std::string attribute;
    std::int64_t limit{1};
    /// Counts only allocations of this group; empty: of the whole job.
    std::string group;
};

using CsiVolumes = std::set<const model::CSIVolume*>;

class Feasibility {
public:
    Feasibility(
        const model::Job& job,
        const model::TaskGroup& group,
        const state::Snapshot& snapshot,
        RegexCache& regexes
    );

    /// Null if this version of the group may run on the node, else why not. Keeping, updating in
    /// place and placing all use it; a pass asks for its three parts separately, to share results.
    const std::string* check(const model::Node& node);
    /// The part that checks the job's node pool and datacenters, which belong to the class.
    const std::string* check_scope(const model::Node& node);
    /// Null if the group may run on nodes of this node's computed class, else why not, as
    /// AllocMetric names it.
    const std::string* check_class(const model::Node& node);
    /// The same for what may differ between nodes of a class.
    const std::string* check_node(const model::Node& node);
    /// The same for the volume an allocation of this name index has of its own.
    const std::string* check_index(const model::Node& node, std::uint32_t name_index);

    /// Returns why the node cannot take the CSI volumes of this name index in addition to those it
    /// has and those in `planned`; null if it can.
    const std::string* check_csi_limits(
        const model::Node& node, std::uint32_t name_index, const CsiVolumes& planned
    );
    /// Returns the CSI volumes that the allocation with this name index mounts.
    CsiVolumes csi_volumes(std::uint32_t name_index) const;
    /// Returns why the group may not use the node's volume in place of the one it has claimed, or
    /// null.
    const std::string* check_claim(const model::Node& node, const std::string& source);
    /// Returns true if the successor of `last` has to wait for that allocation's node, because the
    /// sticky disk there cannot follow it. A node that is down, draining or ruled out by the job is
    /// not waited for.
    bool is_pinned_by_disk(const state::StickyDisk& disk, std::uint32_t name_index);

    /// At least one constraint must look at every node: classes say nothing final.
    bool escaped() const { return !unique_.empty() || has_claims_; }
    bool looks_at_nodes() const { return escaped(); }

    bool distinct_hosts_of_job() const { return distinct_hosts_of_job_; }
    bool distinct_hosts_of_group() const { return distinct_hosts_of_group_; }
    const std::vector<DistinctProperty>& distinct_properties() const {
        return distinct_properties_;
    }

    /// Where a sticky volume of the group lies, and which allocation had it last. While one of them
    /// is without an allocation of the group, the next goes there and nowhere else.
    struct StickyVolume {
        Uuid node_id;
        Uuid alloc_id;
        /// Why the allocation cannot go elsewhere.
        std::string reason;
    };
    const std::vector<StickyVolume>& sticky_volumes() const { return sticky_volumes_; }

private:
    struct Rule {
        model::Constraint constraint;
        std::string text;
    };

    void add(const std::vector<model::Constraint>& constraints, const model::TaskGroup* group);
    bool passes(const Rule& rule, const model::Node& node);
    const std::string* reason(std::string text);
    const std::string* check_host_volume(
        const model::Node& node, const model::VolumeRequest& request, const std::string& source
    );
    const std::string* check_csi_volume(
        const model::Node& node, const model::VolumeRequest& request, const std::string& source
    );
    const std::string* check_csi_room(
        const model::Node& node, const CsiVolumes& wanted, CsiVolumes present
    );
    /// It has a healthy controller, or needs none.
    bool is_controlled(const model::CSIVolume& volume);

    const model::Job& job_;
    const model::TaskGroup& group_;
    const state::Snapshot& snapshot_;
    RegexCache& regexes_;
    std::vector<Rule> rules_;
    std::vector<Rule> unique_;
    std::vector<std::string> drivers_;
    bool distinct_hosts_of_job_{false};
    bool distinct_hosts_of_group_{false};
    std::vector<DistinctProperty> distinct_properties_;
    bool has_claims_{false};
    std::vector<StickyVolume> sticky_volumes_;
    std::vector<state::ClaimedVolume> claimed_;
    /// By volume, once it was asked.
    Map<bool> controllers_;
    /// Texts that are made on the way; a deque keeps their addresses.
    std::deque<std::string> reasons_;
};

/// The group's affinities on a node, -1 to 1: weights that hold over all weights.
double node_affinity(
    const model::Job& job,
    const model::TaskGroup& group,
    const model::Node& node,
    RegexCache& regexes
);
bool has_affinities(const model::Job& job, const model::TaskGroup& group);
/// Whether nodes of one computed class may differ in them.
bool has_unique_affinities(const model::Job& job, const model::TaskGroup& group);

}  // namespace nl::sched
