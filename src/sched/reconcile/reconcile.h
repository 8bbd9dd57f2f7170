#pragma once
// What should change: a job's desired groups against the allocations that exist, by name and index.
// Decides stop, ignore, in place, replace, migrate, lost, reschedule now or later, canaries and how
// much of an update may go at once; it does not choose nodes. Used for service and batch jobs
// (sched/system for the others). Pure; the views it is given must outlive its result.
// Source: Nomad's scheduling concepts.

#include "base/time.h"
#include "base/uuid.h"
#include "model/allocation/allocation.h"
#include "model/allocation/deployment.h"
#include "model/allocation/plan.h"
#include "model/job/job.h"
#include "model/rebalance.h"
#include "model/runs/run.h"
#include "sched/reconcile/versions.h"

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace nl::sched {

/// Failed allocations due within this of each other share one follow-up evaluation.
inline constexpr Duration kFollowUpWindow = seconds(5);
/// A replacement due this soon is made at once.
inline constexpr Duration kRescheduleWindow = seconds(1);

inline constexpr std::string_view kStoppedByUpdate = "alloc not needed due to job update";
inline constexpr std::string_view kStoppedByMigration = "alloc is being migrated";
inline constexpr std::string_view kStoppedForUpdate = "alloc is being updated due to job update";
inline constexpr std::string_view kStoppedLost = "alloc is lost since its node is down";
inline constexpr std::string_view kUnknownDisconnected =
    "alloc is unknown since its node is disconnected";
inline constexpr std::string_view kStoppedReconnect =
    "alloc not needed due to disconnected client reconnect";
inline constexpr std::string_view kStoppedRescheduled = "alloc was rescheduled because it failed";
inline constexpr std::string_view kStoppedTainted = "alloc not needed as node is tainted";

/// What a node's state means for the allocations on it.
enum class NodeCondition { Ready, Draining, Disconnected, Down };

/// An allocation as the reconciler sees it. Views and pointers are the caller's.
struct ExistingAlloc {
    Uuid id;
    Uuid node_id;
    std::string_view group;
    std::uint32_t name_index{0};
    model::AllocDesiredStatus desired{};
    model::AllocClientStatus client{};
    /// The version it runs. Never null.
    const model::Job* job{nullptr};
    Uuid deployment_id;
    Index create_index;
    std::optional<bool> healthy;
    /// Tries changed files, or does badly with them (model/allocation/rollout.h): nobody is served
    /// by it.
    bool away{false};
    /// Older than the version it runs: it went on through the update.
    bool updated_in_place{false};
    bool canary{false};
    /// See state::has_done_its_work.
    bool has_done_its_work{false};
    /// It has failed only because its background work was killed, as it would be again.
    bool is_cut_off{false};
    Uuid next_allocation;
    Uuid followup_eval_id;
    /// The follow-up evaluation has had its turn, or is gone.
    bool followup_over{false};
    /// What that evaluation waits for; zero if it is gone.
    WallTime followup_at;
    bool migrate{false};
    /// Replaced at once, whatever the policy says. With `migrate`: stopped also if there is no room
    /// for another.
    bool reschedule{false};
    /// Failed: may be replaced although its deployment is still going on. Alive: an operator wants
    /// another, elsewhere if possible.
    bool may_reschedule{false};
    /// Stopped for good: nothing takes its place until the job changes.
    bool no_replacement{false};
    const model::RescheduleTracker* tracker{nullptr};
    /// When its last task ended (or its last change, if no task says).
    WallTime ended_at;
    /// Since when its node is disconnected; zero if it is not unknown.
    WallTime unknown_since;
    /// It came back from being unknown.
    bool reconnected{false};
    /// It runs, and no deployment judges it, but nobody has found it healthy yet: it may serve.
    bool unproven{false};
    /// Its node has found it healthy with files that it took after its deployment had judged it.
    bool recovered{false};
    /// When the last of its tasks began (known of those that were unknown, else when it was made).
    WallTime started_at;
    double score{0};
    NodeCondition node{NodeCondition::Ready};
    /// Since when its node is in that condition.
    WallTime node_since;
    /// The evaluation moves it to this node, if that has room; nil: it does not.
    Uuid move_to{};
    /// Moved so that it runs on until the new one can be counted on.
    bool start_first{false};
    /// Of two with one name that run because of that, the one that ends.
    bool leaves{false};
    /// With `migrate`: it keeps running until a successor is healthy. `successor` may be nil.
    bool awaits_successor{false};
    Uuid successor{};
    /// With `migrate` or `may_reschedule`: it stops even if no node has room for a successor.
    bool stops_at_once{false};
    /// With `migrate`: who planned the move.
    model::ReplacementOwner move_owner{};
    /// Set if the move is a planned disruption: how many instances of the group may stop now.
    std::optional<std::int64_t> room_to_stop{};
    /// Its node was purged, so it never comes back.
    bool is_node_purged{false};
    /// state::keeps_high_index().
    bool keeps_index{false};
    /// It may be at a later item than `name_index`.
    bool has_open_sequence{false};
    /// A user has stopped this item, and it starts again once it has exited.
    bool is_requeued{false};
};

struct StopRequest {
    const ExistingAlloc* alloc{nullptr};
    std::string_view description;
    /// Lost or Unknown when the node cannot say so itself.
    std::optional<model::AllocClientStatus> client_status;
    /// False for one that only becomes unknown.
    bool stop{true};
    Uuid followup_eval_id;
    bool rescheduled{false};
};

struct PlaceRequest {
    std::string_view group;
    std::uint32_t name_index{0};
    /// As in model::Placement.
    std::uint32_t sequence_length{0};
    bool canary{false};
    /// The version to place: the job's for a canary, otherwise GroupVersions::version_for.
    const model::Job* job{nullptr};
    const ExistingAlloc* previous{nullptr};
    /// Carried out only if the placement succeeds.
    std::optional<StopRequest> stop_previous;
    /// A new attempt: the previous node counts as a bad choice.
    bool is_reschedule{false};
    Box<model::RescheduleTracker> tracker;
    /// On this node or not at all; nil: on any.
    Uuid only_node{};
    /// If there is room for both, `previous` is not stopped (model/allocation/replacement.h).
    bool starts_first{false};
    /// A spare instance avoids the node of `previous`, and neither stops nor evicts anything.
    bool is_spare{false};
};

struct GroupChanges {
    /// Null for a group that is no longer in the job.
    const model::TaskGroup* group{nullptr};
    std::vector<PlaceRequest> place;
    /// How many more are missing, which cannot fit because of ReconcileInput::capacity.
    std::size_t unlisted{0};
    std::vector<const ExistingAlloc*> in_place;
    model::DesiredUpdates counts;
    /// The group takes part in the deployment.
    bool in_deployment{false};
    /// The group's canaries need no approval, and only keep it available during the update.
    bool has_optional_canaries{false};
};

/// Allocations to look at again at a time.
struct FollowUp {
    WallTime at;
    std::string_view triggered_by;
    std::vector<const ExistingAlloc*> allocs;
};

struct Changes {
    Map<GroupChanges> groups;
    std::vector<StopRequest> stops;
    std::vector<FollowUp> follow_ups;
    /// Set when a deployment is to be created; ids are the caller's business.
    Box<model::Deployment> new_deployment;
    std::vector<model::DeploymentStatusUpdate> deployment_updates;
};

struct ReconcileInput {
    /// Null when the job was purged.
    const model::Job* job{nullptr};
    std::span<const ExistingAlloc> allocs;
    /// The job's latest deployment, if any.
    const model::Deployment* deployment{nullptr};
    /// The groups whose optional canaries have no room.
    std::span<const std::string> without_canaries{};
    /// Returns true if a canary of the group would be a second writer of its volume.
    std::function<bool(const model::TaskGroup&)> has_one_writer{};
    Uuid eval_id;
    std::int64_t eval_priority{0};
    WallTime now;
    /// Whether the node still passes the group's new constraints.
    std::function<bool(const ExistingAlloc&, const model::TaskGroup&)> fits_in_place;
    /// The step of a group in the run of a version of the job; empty for a job that is no workflow.
    std::function<const model::RunStep*(const model::Job&, std::string_view)> step_of;
    /// This version is deployed in turn with other regions (state/queries/region_jobs.h).
    bool in_turn{false};
    JobHistory history{};
    /// The items of a group that succeeded before the job was resumed. The step may be null.
    std::function<std::span<const model::ReusedItem>(std::string_view, const model::RunStep*)>
        reused_items{};
    /// Of a job with one group: the indexes of items that are complete or reserved by a sequence,
    /// and that `allocs` does not show.
    std::span<const std::uint32_t> settled_items{};
    /// Of a job with one group: unless it is 0, this replaces the group's `max_parallel`.
    std::int64_t max_parallel{};
    /// Of a job with one group: unless it is 0, the empty nodes could hold no more instances.
    std::size_t capacity{};
    /// Of a job with one group: too many items have failed, so no more start (failure_limit.h).
    bool is_halted{};
    /// Of a job with one group: how many items a new allocation may reserve (item_sequences.h).
    std::uint32_t sequence_length{1};
};

Changes reconcile(const ReconcileInput& input);

/// Notes on the allocations what an evaluation says of them (reconcile_moves.cc). While a
/// deployment goes on nothing is moved.
void apply_moves(
    std::span<const model::AllocMove> moves,
    const model::Deployment* deployment,
    std::span<ExistingAlloc> allocs
);

/// A deployment for the job, running, without groups.
model::Deployment new_deployment(const model::Job& job, std::int64_t eval_priority);
/// A group's part in it, from its update block; the counts are the caller's. Its progress deadline
/// begins with its first allocation (state/applying).
model::DeploymentState new_deployment_state(const model::UpdateStrategy& update);
/// A deployment of many regions begins by waiting for its turn, and when it is done waits for the
/// others; who ends both is the leader (server/regions/region_jobs.h).
inline constexpr std::string_view kWaitsForTurn = "Deployment is pending, waiting for peer region";
inline constexpr std::string_view kWaitsForOthers =
    "Deployment is complete but waiting for peer region";
/// What a running deployment is described as.
std::string_view running_description(const model::Deployment& deployment);

}  // namespace nl::sched
