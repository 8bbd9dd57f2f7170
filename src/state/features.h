#pragma once
// Feature levels let servers of different versions share a log. Each server advertises the highest
// level that it supports. The leader raises ClusterMeta::feature_level a day after all members
// support a level, or when an operator asks, and only then proposes its commands and fields. Until
// then, the upgrade can be undone. The level never decreases: a server that does not support it
// stops instead of applying part of a command.
//
// A new command, a new command field or a change in the meaning of a command requires a new level:
//     1  the first release
//     2  commands have preconditions: Upsert::expected (commands/records.h),
//        JobRef::job_modify_index (commands/job.h), NodeDeregister::only_down (commands/node.h)
//     3  workflows: registering one begins a run (commands/run.h); commands/sentinel.h
//     4  writes of variables and volumes are checked against quotas when they are applied
//        (state/queries/quota_storage.h), for which ClusterMeta::region is kept; node classes in
//        decimal
//     5  multi-region jobs, template rollouts, rebalancing and autoscaling: the
//        commands from 130 on (command.h) and the fields that these add to older ones; steps of
//        workflows that begin with the plan that places them (commands/plan_results.h)
//     6  claims and encrypted secrets of CSI volumes (commands/csi.h)
//     7  snapshots are restored in chunks; jobs create host volumes and claim them by default, and
//        volumes can move; job versions that are in use are not pruned; the runs that one command
//        starts have distinct IDs; a bootstrap token can be replaced
//     8  the private network; options of published services; transactions of Consul keys;
//        cluster settings; revoked certificates
//     9  records of stopped allocations and sticky disks; operations that the leader executes;
//        continuous archiving and restore tests; gangs and paused parents; planned replacements
//    10  owners, deadlines and results of planned replacements; records of finished items
//    11  jobs that run as their submitter, with their environments and their owners' namespaces
//    12  their items share cores with other jobs, and return to the queue after a node's fault;
//        failed deployments may recover; submissions have numbers, labels, holds and dependencies
//        on each other; single items are cancelled and requeued; a team has default limits
//    13  resuming a running submission changes its limits within its run; submissions may halt
//        after failures; items that run as their submitter reserve no disk;
//        a team declares shared directories, and the time limit of a running job can change
//    14  a job version may name its own values; a resumed submission may have other inputs;
//        settings for the verification of backups, and for file-by-file copies; suspended
//        schedules and maintenance mode; the expiry of outputs; a node keeps its drain's reason

#include "state/snapshot.h"

#include <algorithm>
#include <cstdint>

namespace nl::state {

/// The highest level that this binary supports.
inline constexpr std::uint64_t kFeatureLevel = 14;
/// Ends every error about a feature that needs a higher level than the cluster's.
inline constexpr const char* kRaiseLevelAdvice =
    "upgrade all servers, then run `nomad-lite cluster upgrade -finalize`";
/// From this level on, writes that exceed a storage quota are rejected.
inline constexpr std::uint64_t kStorageQuotaLevel = 4;

// The levels from which commands are applied differently, for code that has no snapshot.

/// Runs are stored.
inline constexpr std::uint64_t kLevelOfRuns = 3;
/// Admission policies are stored.
inline constexpr std::uint64_t kSentinelLevel = 3;
/// Configurations record when they were first set.
inline constexpr std::uint64_t kCreatedConfigLevel = 4;
/// Node classes are written as Nomad writes them.
inline constexpr std::uint64_t kDecimalClassLevel = 4;
/// The state has the health of every service.
inline constexpr std::uint64_t kLevelOfHealth = 5;
/// Services without an allocation survive the loss of another node.
inline constexpr std::uint64_t kAgentServicesLevel = 6;
/// Services claim the volumes they write without `sticky = true`.
inline constexpr std::uint64_t kLevelOfDefaultClaims = 7;
/// A run never takes the ID of another run of the same command.
inline constexpr std::uint64_t kLevelOfDistinctRuns = 7;
/// Versions that are in use are never pruned.
inline constexpr std::uint64_t kLevelOfVersionsInUse = 7;
/// A bootstrap token replaces the token that has its secret.
inline constexpr std::uint64_t kReplacedSecretLevel = 7;
/// Stopped allocations and sticky disks have records.
inline constexpr std::uint64_t kInstanceRecordsLevel = 9;
/// A change that only steers an array amends its version.
inline constexpr std::uint64_t kLevelOfAmendments = 9;
/// An allocation that reconnects gives up its follow-up evaluation.
inline constexpr std::uint64_t kLevelOfCanceledFollowUps = 9;
/// An allocation is not given up as lost once its node can confirm stops again.
inline constexpr std::uint64_t kLevelOfOutdatedLosses = 9;
/// Allocations may have planned replacements.
inline constexpr std::uint64_t kLevelOfPlannedReplacements = 9;
/// A node keeps the event with the reason why it takes no work, however many follow.
inline constexpr std::uint64_t kLevelOfKeptReasons = 14;
/// The level of the last release that cannot print its own.
inline constexpr std::uint64_t kLevelOfSilentPrograms = 9;
/// Finished items have records.
inline constexpr std::uint64_t kItemRecordsLevel = 10;
/// A launch replaces a recorded one in the far future.
inline constexpr std::uint64_t kLevelOfCorrectedLaunches = 10;
/// Health counts only for the job version that the node has judged.
inline constexpr std::uint64_t kLevelOfVersionedHealth = 10;
/// A service may start a spare instance.
inline constexpr std::uint64_t kSparesLevel = 10;
/// Jobs may run as their submitter.
inline constexpr std::uint64_t kSubmitterJobsLevel = 11;
/// An item's record has its cores and GPUs.
inline constexpr std::uint64_t kHeldCoresLevel = 12;
/// Submitted items have numbers.
inline constexpr std::uint64_t kItemNumbersLevel = 12;
/// A failed deployment may still succeed.
inline constexpr std::uint64_t kLevelOfRecoveredDeployments = 12;
/// A job's summary has the faults of its nodes.
inline constexpr std::uint64_t kNodeFaultsLevel = 12;
/// Resuming a running array retries its failed items.
inline constexpr std::uint64_t kRetryLevel = 12;
/// An item's record has the size of its output.
inline constexpr std::uint64_t kStdoutBytesLevel = 12;
/// Resuming a running submission with new limits amends its version.
inline constexpr std::uint64_t kArrayRepairsLevel = 13;

/// Returns the level that all servers of the cluster support.
inline std::uint64_t feature_level(const Snapshot& snapshot) {
    return std::max<std::uint64_t>(snapshot.cluster_meta().feature_level, 1);
}

/// Returns true if commands may carry an expected index, and are rejected or skipped if it differs.
inline bool has_command_preconditions(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 2;
}

/// Jobs may be workflows (model/runs/steps.h).
inline bool workflows_have_runs(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 3;
}

/// Jobs may span regions.
inline bool has_region_jobs(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 5;
}

/// Allocations may be moved to balance the nodes.
inline bool has_rebalancing(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 5;
}

/// A change of a template may restart the allocations in turn.
inline bool has_rollouts(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 5;
}

/// Services may be published through the load balancer.
inline bool has_publishing(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 5;
}

/// The outputs of runs may be stored on nodes.
inline bool has_node_outputs(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 5;
}

/// Nodes report the health of service allocations outside deployments too.
inline bool has_health_reports(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 5;
}

/// A step of a workflow may begin with the plan that places it.
inline bool has_step_plans(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 5;
}

/// The commands of commands/csi.h may be proposed.
inline bool has_csi_claims(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 6;
}

/// A snapshot may be restored in several entries.
inline bool has_chunked_restores(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 7;
}

/// Jobs may create host volumes.
inline bool has_job_volumes(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 7;
}

/// Host volumes may be filled from another node or from a backup.
inline bool has_volume_moves(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 7;
}

/// The command of commands/network.h may be proposed.
inline bool has_network_records(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 8;
}

/// Published services may have options.
inline bool has_publish_options(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 8;
}

/// Services may store the metadata and weights of Consul.
inline bool has_consul_details(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 8;
}

/// Several Consul keys may be written in one command.
inline bool has_consul_transactions(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 8;
}

/// Cluster settings and other records may be stored as internal variables.
inline bool has_internal_records(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 8;
}

/// Published services may set buffer_requests, allow_preflight and rewrite_redirects.
inline bool has_forwarding_options(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 10;
}

/// Task states may carry model::HandoverFacts.
inline bool has_handover_facts(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 10;
}

/// A quota may limit the storage of a node pool.
inline bool has_pool_storage_quotas(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 8;
}

/// A restart or a changed secret may replace allocations, with the successor started first.
inline bool has_planned_replacements(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 9;
}

/// Every planned replacement has a record, with its owner and its result.
inline bool has_replacement_owners(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 10;
}

/// Base backups are streamed, restores are verified, and a node is removed after its restores.
inline bool has_verified_restores(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 10;
}

/// The leader may execute moves, removals and restores.
inline bool has_operations(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 9;
}

/// A volume may archive a database's log continuously, and its backups may be tested.
inline bool has_continuous_backups(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 9;
}

/// The servers keep a record of each finished batch item, from which a job may resume.
inline bool has_item_records(const Snapshot& snapshot) {
    return feature_level(snapshot) >= kItemRecordsLevel;
}

/// Jobs may be gangs, and a parent's children may be paused.
inline bool has_queue_controls(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 9;
}

/// Cluster settings may have heartbeat receivers, and the notification kinds of servers.
inline bool has_cluster_conditions(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 10;
}

/// Jobs may run as their submitter. Older servers would not protect a member's namespace.
inline bool has_submitter_jobs(const Snapshot& snapshot) {
    return feature_level(snapshot) >= kSubmitterJobsLevel;
}

/// Items that run as their submitter may have model::ItemCores, fractions of a core, and a memory
/// limit above their reservation.
inline bool has_item_cores(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 12;
}

/// Such items may return to the queue, and their jobs' summaries may have model::NodeFault.
inline bool has_node_faults(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 12;
}

/// Submissions may be held and may wait for each other, and single items may be cancelled or
/// requeued.
inline bool has_submission_controls(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 12;
}

/// A running submission may get new limits, may halt after failures, and may reserve no disk.
inline bool has_array_repairs(const Snapshot& snapshot) {
    return feature_level(snapshot) >= kArrayRepairsLevel;
}

/// A team may have model::TeamSettings, the time limit of a submission may change in place, and its
/// task may have the options of model::kProofsAttribute.
inline bool has_team_settings(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 13;
}

/// A job version may name the values that `deploy` imported for it.
inline bool has_version_values(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 14;
}

/// A resumed submission may have other inputs than its last run.
inline bool has_changed_inputs(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 14;
}

/// Backups may be verified in turn, and a volume may accept file-by-file copies.
inline bool has_backup_verification(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 14;
}

/// The stored outputs of jobs that are gone may expire.
inline bool has_output_expiry(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 14;
}

/// A periodic job's schedule may be suspended, and a job's sites may be closed for maintenance.
inline bool has_job_switches(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 14;
}

}  // namespace nl::state
