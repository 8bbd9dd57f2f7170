#pragma once
// How allocations are kept: a fixed-size row of an id, counted pointers, states and times; what
// most allocations lack stands in `AllocDetails`, what those placed together have in common in
// `Origin` and what all of a group have in `GroupShare`. Readers see an AllocView, whose getters
// cost nothing and whose `expand()` makes the whole model::Allocation. Rows and details are
// immutable. Layout is no one else's business: use the view.

#include "model/allocation/alloc_list_stub.h"
#include "model/allocation/allocation.h"
#include "state/containers/range.h"
#include "state/containers/ref.h"
#include "state/packed_states.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace nl::state {

/// What an allocation takes from its node.
struct ResourceSum {
    std::int64_t cpu{};
    std::int64_t memory_mb{};
    std::int64_t memory_max_mb{};
    std::int64_t disk_mb{};

    ResourceSum& operator+=(const ResourceSum& other) {
        cpu += other.cpu;
        memory_mb += other.memory_mb;
        memory_max_mb += other.memory_max_mb;
        disk_mb += other.disk_mb;
        return *this;
    }
    friend bool operator==(const ResourceSum&, const ResourceSum&) = default;
};

/// What runs at the same time, and the shared disk: the larger of the prestart tasks, the main ones
/// (with poststart) and the poststop ones, and on top of it prestart sidecars. `memory_max_mb` is
/// at least `memory_mb`.
ResourceSum sum_of(const model::AllocatedResources& resources);
ResourceSum sum_of(const model::TaskGroup& group);

/// What the group asks for without ports, cores and devices, in the form an allocation shows.
model::AllocatedResources group_resources(const model::TaskGroup& group);

/// One group of one job version, shared by its allocations.
struct GroupShare {
    std::shared_ptr<const model::Job> job;
    std::uint32_t group{};
    std::uint32_t job_hash{};
    ResourceSum ask;

    const model::TaskGroup& task_group() const { return job->task_groups[group]; }
};
std::shared_ptr<const GroupShare> make_group_share(
    std::shared_ptr<const model::Job> job, std::uint32_t group
);

/// A node as its allocations remember it, also after the node is gone.
struct NodeTag {
    Uuid id{};
    std::string name{};
    NL_FIELDS(NodeTag, (1, id), (2, name))
};

/// What few allocations have. Shared by the versions of a row.
struct AllocDetails {
    Box<model::AllocatedResources> resources{};
    std::string desired_description{};
    std::string client_description{};
    model::DesiredTransition desired_transition{};
    std::vector<model::AllocState> alloc_states{};
    Uuid previous_allocation{};
    Uuid next_allocation{};
    Box<model::AllocDeploymentStatus> deployment_status{};
    Box<model::RescheduleTracker> reschedule_tracker{};
    Box<model::AllocNetworkStatus> network_status{};
    Uuid followup_eval_id{};
    std::vector<Uuid> preempted_allocations{};
    Uuid preempted_by_allocation{};
    std::string signing_key_id{};
    Box<model::AllocRollout> rollout{};
    Box<model::AllocReplacement> replacement{};
    Box<model::ItemSequence> sequence{};

    NL_FIELDS(
        AllocDetails,
        (1, resources),
        (2, desired_description),
        (3, client_description),
        (4, desired_transition),
        (5, alloc_states),
        (6, previous_allocation),
        (7, next_allocation),
        (8, deployment_status),
        (9, reschedule_tracker),
        (10, network_status),
        (11, followup_eval_id),
        (12, preempted_allocations),
        (13, preempted_by_allocation),
        (14, signing_key_id),
        (15, rollout),
        (16, replacement),
        (17, sequence)
    )
};

/// What the placements of one group in one pass have in common.
struct Origin {
    Uuid eval_id;
    Uuid deployment_id;
    std::shared_ptr<const GroupShare> share;
    /// Null: none were kept.
    std::shared_ptr<const model::AllocMetric> metrics;
    Index create_index;
    std::int64_t create_time{};
};

/// How the servers know that all of an allocation's processes have ended. Numbers are stored.
enum class StopProof : std::uint8_t {
    None = 0,
    /// Its node has reported the exit of every task.
    Driver = 1,
    /// Its node has missed its heartbeats for as long as the group's `disconnect` block allows.
    Lease = 2,
    /// An operator has given it up while its node was unreachable.
    Operator = 3,
};

struct AllocRow {
    Uuid id;
    /// Never null in a table.
    Ref<Origin> origin;
    Ref<NodeTag> node;
    /// Null: every field has its default. Never holds the deployment status: that is below.
    Ref<AllocDetails> details;
    /// Apart from the details because every allocation of a service gets one.
    Ref<model::AllocDeploymentStatus> deployment_status;
    PackedStates task_states;
    Index modify_index;
    Index alloc_modify_index;
    std::int64_t modify_time{};
    std::uint32_t name_index{};
    /// The node's normalized score at placement; the metrics hold the other nodes.
    float score{};
    model::AllocDesiredStatus desired{};
    model::AllocClientStatus client{};
    /// Positions in the table of common descriptions; 0 with text in the details for any other.
    std::uint8_t desired_description{};
    std::uint8_t client_description{};
    /// Set only in state/apply/stop_proofs.cc.
    StopProof stop_proof{};
};

/// The details with the deployment status, to be changed and stored again.
AllocDetails all_details(const AllocRow& row);
void set_details(AllocRow& row, AllocDetails details);

/// Stores a description: as a position in the common table, else in the details.
void set_desired_description(AllocRow& row, AllocDetails& details, std::string_view text);
void set_client_description(AllocRow& row, AllocDetails& details, std::string_view text);

class AllocView {
public:
    explicit AllocView(const AllocRow& row) : row_(&row) {}

    const Uuid& id() const { return row_->id; }
    const Uuid& eval_id() const { return row_->origin->eval_id; }
    const Uuid& node_id() const { return row_->node->id; }
    const std::string& node_name() const { return row_->node->name; }
    const Uuid& deployment_id() const { return row_->origin->deployment_id; }

    /// The job version the allocation was placed (or last updated in place) with.
    const model::Job& job() const { return *row_->origin->share->job; }
    const std::shared_ptr<const model::Job>& job_ptr() const { return row_->origin->share->job; }
    const std::string& namespace_() const { return job().namespace_; }
    const std::string& job_id() const { return job().id; }
    const model::TaskGroup& group() const { return row_->origin->share->task_group(); }
    const std::string& task_group() const { return group().name; }
    /// The N of "job.group[N]".
    std::uint32_t name_index() const { return row_->name_index; }
    /// Returns its sequence of items while that may still move it to another index, or else null.
    const model::ItemSequence* open_sequence() const {
        const model::ItemSequence* sequence = details().sequence.get();
        return sequence != nullptr && !sequence->is_closed ? sequence : nullptr;
    }
    /// The number of items before name_index() that have passed in its sequence.
    std::uint32_t passed_items() const {
        return details().sequence ? name_index() - details().sequence->first : 0;
    }
    std::string name() const;

    model::AllocDesiredStatus desired_status() const { return row_->desired; }
    model::AllocClientStatus client_status() const { return row_->client; }
    std::string_view desired_description() const;
    std::string_view client_description() const;
    /// Desired to stop or evicted.
    bool server_terminal() const { return row_->desired != model::AllocDesiredStatus::Run; }
    /// Complete, failed or lost.
    bool client_terminal() const { return model::is_terminal(row_->client); }
    /// Either: it does not count for its job any more.
    bool terminal() const { return server_terminal() || client_terminal(); }
    /// What it takes from its node is its own until its tasks have ended, whatever is desired.
    bool holds_resources() const { return !client_terminal(); }
    /// Returns true if its processes count as ended. Waits use this, because a status proves
    /// nothing: a failed allocation may still have running tasks.
    bool has_stopped() const { return row_->stop_proof != StopProof::None; }

    Index create_index() const { return row_->origin->create_index; }
    Index modify_index() const { return row_->modify_index; }
    Index alloc_modify_index() const { return row_->alloc_modify_index; }
    std::int64_t create_time() const { return row_->origin->create_time; }
    std::int64_t modify_time() const { return row_->modify_time; }

    /// What it takes from its node.
    ResourceSum takes() const;
    /// Null when the group's resources say all (no ports, cores, devices).
    const model::AllocatedResources* own_resources() const;
    const std::optional<bool>& healthy() const;
    bool canary() const;
    /// Health and canary; null if neither was ever said.
    const model::AllocDeploymentStatus* deployment_status() const {
        return row_->deployment_status.get();
    }
    /// The rest but for the deployment status, with its defaults where nothing is set.
    const AllocDetails& details() const;

    bool has_task_states() const { return static_cast<bool>(row_->task_states); }
    Map<model::TaskState> task_states() const;
    /// May be null.
    const model::AllocMetric* metrics() const { return row_->origin->metrics.get(); }

    /// The whole noun, as the API shows it (job included).
    model::Allocation expand() const;
    /// What its node needs: without job, metrics, and the resources in the forms of old clients.
    model::Allocation for_node() const;
    model::AllocListStub stub() const;

    const AllocRow& row() const { return *row_; }

private:
    const AllocRow* row_;
};

template <>
struct ViewOf<AllocRow> {
    using Type = AllocView;
    static Type make(const void* row) { return AllocView(*static_cast<const AllocRow*>(row)); }
};

}  // namespace nl::state
