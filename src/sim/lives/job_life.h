#pragma once
// Whole lives of jobs in virtual time: the leader's duties, the state and the scheduler as they
// are, nodes that do as they are told, and faults by a seed: leaders fall, commands are lost on
// their way, nodes are cut off, lose their power and come back, calendars jump, disks fill. (Raft
// itself is simulated in replica_world; here the log never forks.) Each run states what must hold
// at every state there is and what must hold when the faults have ceased.
//
// A seed gives the same run each time.

#include <cstddef>
#include <cstdint>
#include <string>

namespace nl::sim {

/// Bugs that run_guarantees can bring back, to show that its checks find them.
enum class PlantedBug {
    None,
    /// An update starts beside the first version if the one between them never started.
    TwoQuickUpdates,
    /// A job that is started again does not wait for its stopping allocations.
    StopThenRun,
    /// Garbage collection removes the record that a version failed.
    FailedVersionAfterGc,
    /// The instances that an update adds run the unpromoted version.
    CanaryAndMoreCopies,
};

struct LifeFaults {
    bool leader_loss{false};
    bool lost_commands{false};
    bool node_loss{false};
    bool clock_jumps{false};
    /// Of nodes and of leaders. So far only run_steps knows them.
    bool full_disks{false};
    /// See sim/lives/full_nodes.h.
    bool full_nodes{false};
    /// The states before a violation are told with it.
    bool trace{false};
    PlantedBug planted{PlantedBug::None};
};

struct LifeOutcome {
    /// What did not hold, and when; empty if all did.
    std::string violation;
    /// What was done, to see that a run is not idle.
    std::size_t steps{0};
    std::size_t promoted{0};
    std::size_t failed{0};
    std::size_t reverted{0};
    std::size_t successful{0};
};

/// Rolling updates to good and bad versions, with and without canaries. While no node is lost:
/// never fewer than count - max_parallel allocations serve, never more than count and the canaries
/// live. At the end a good version runs everywhere and is stable; a bad one was given up, and with
/// auto_revert the last stable version runs.
LifeOutcome run_updates(std::uint64_t seed, const LifeFaults& faults);

/// Drains of nodes under services (some in the middle of updates with canaries), batch and system
/// jobs. While no node is lost: never fewer than count - migrate.max_parallel (and one less for the
/// update) serve before a deadline passes. At the end drained nodes are empty
/// and every service runs in full.
LifeOutcome run_drains(std::uint64_t seed, const LifeFaults& faults);

/// Batch jobs whose tasks fail now and then. At the end every index has completed, once it has it
/// is not run again, and the job is dead.
LifeOutcome run_batches(std::uint64_t seed, const LifeFaults& faults);

/// A service whose tasks fail, with any reschedule policy and any `disconnect` block, that is
/// scaled, changed in priority and relieved of single allocations meanwhile. No chain of
/// replacements is longer than its policy allows. At the end each name lives once and nothing else
/// runs on any node; a place is empty only if its allocation has failed and may not be tried again,
/// or was stopped for good.
LifeOutcome run_services(std::uint64_t seed, const LifeFaults& faults);

/// Periodic jobs of each `missed` policy, a parameterized job with max_parallel and retention, and
/// a job with a time to live, with garbage collected all the while. Every time is launched at most
/// once, with "run_all" none is left out; where overlap is prohibited two never run; never more
/// than max_parallel dispatched children run; nothing is stopped before its time; of finished
/// children just the last few are kept, and none goes before it has finished.
LifeOutcome run_schedules(std::uint64_t seed, const LifeFaults& faults);

/// Deployments of jobs with several groups, each with its own way to be updated, to versions whose
/// groups are good, crash or never become well. What run_updates promises holds for each group. At
/// the end the version runs in whole, or was given up for all of its groups at once.
LifeOutcome run_groups(std::uint64_t seed, const LifeFaults& faults);

/// Updates of a system job, by steps and by canaries. While no node is lost, no more than
/// max_parallel nodes are without a healthy allocation. At the end each node has one, of the last
/// good version.
LifeOutcome run_system_updates(std::uint64_t seed, const LifeFaults& faults);

/// Workflows of random graphs, with copies, conditions, values and retries, that are cancelled,
/// paused and registered anew meanwhile. No step begins before its conditions hold or in a
/// cancelled run; a copy that succeeded does not run again. At the end every run is over, and each
/// step became what a plain recursive function makes of those that ran.
LifeOutcome run_steps(std::uint64_t seed, const LifeFaults& faults);

/// Whole nodes (sim/lives/machines.h) under tasks, groups and jobs with a max_run_duration, and a
/// job with a time to live. Nothing runs longer than it may while its agent runs, nor is ended
/// earlier; at the end nothing runs.
LifeOutcome run_limits(std::uint64_t seed, const LifeFaults& faults);

/// Whole nodes under a service that is updated or drained. No task is ended while clients may be
/// sent to it, nor before its shutdown_delay after that; always enough instances can be found. At
/// the end just those that run are found.
LifeOutcome run_switches(std::uint64_t seed, const LifeFaults& faults);

/// Whole nodes on each of which programs look for a published service all the time, by its name and
/// through the load balancer, while it is updated, scaled, drained and now and then unhealthy. A
/// node with a session finds just the healthy instances that the servers list, a moment after they
/// change; one without keeps what it knew, also while its agent restarts. At the end all find the
/// same.
LifeOutcome run_names(std::uint64_t seed, const LifeFaults& faults);

/// Whole nodes under a service whose template has change_mode "rollout", while the variable that it
/// reads gets good and bad values. Under every fault, never fewer than count - max_parallel
/// instances run with a good one, but for those that went with their nodes; and none that serves
/// gets its turn while max_parallel others are known to be missing. At the end all run with the
/// last value.
LifeOutcome run_rollouts(std::uint64_t seed, const LifeFaults& faults);

/// A service whose instances begin on one node, in a cluster that rebalances itself while nodes
/// join, close and open; some of those that move crash. Under every fault, never fewer than count -
/// max_parallel serve (where canaries are allowed never fewer than count), but for those that went
/// with their nodes. At the end nothing would run better elsewhere.
LifeOutcome run_rebalances(std::uint64_t seed, const LifeFaults& faults);

/// Whole nodes under a service whose nodes are drained, which is restarted, rebalanced and updated,
/// and whose files change, often several of these at once, through a log that takes its time. While
/// no node is lost, no more than the larger max_parallel of its update and migrate blocks are
/// missing. At the end all run with the last value.
LifeOutcome run_disruptions(std::uint64_t seed, const LifeFaults& faults);

/// Whole nodes under a service or system job that is restarted in every form, at first with a file
/// that crashes its processes late. However often that is repeated, one batch of a service breaks
/// at most, and no group with several instances is emptied. With a good file, a restart repairs
/// everything. Among drains, deployments and faults, every restart ends, and one that succeeds has
/// left out no allocation.
LifeOutcome run_restarts(std::uint64_t seed, const LifeFaults& faults);

/// A service that the autoscaler scales by processor time or by a queue, from none to many and
/// back, and that is updated meanwhile. Its count stays within the policy's bounds and rests for
/// the cooldown after each change, whoever leads; nothing is done by measurements that are old or
/// of another load; scaling takes no instance away of those that the new count needs. At the end
/// the count fits the load and stays.
LifeOutcome run_scaling(std::uint64_t seed, const LifeFaults& faults);

/// Whole nodes under jobs that share CSI volumes, and are updated, moved and drained, with plugins
/// (sim/lives/csi_storage.h) that are slow, fail, answer twice or not at all. A volume with one
/// writer never has two; nothing is unmounted under a task, nor, while no node is lost, detached
/// under a mount. Whenever the faults pause, with lost nodes still lost, no claim outlasts its
/// allocation by more than a call that hangs. At the end a database whose node dies runs elsewhere
/// within seconds of the deadline, and when all jobs have stopped nothing is claimed or mounted.
LifeOutcome run_volumes(std::uint64_t seed, const LifeFaults& faults);

/// Whole nodes under jobs with a single-writer host volume, sticky disks, static ports and canaries,
/// through updates, promotions, failed deployments, reverts, scaling, stop and start, drains, new
/// nodes, preemption and garbage collection. Checks the guarantees of guarantee_checker.h after
/// every log entry and at every process start. At the end, a good release of each job deploys.
LifeOutcome run_guarantees(std::uint64_t seed, const LifeFaults& faults);

/// A service with two groups and a system job, whose tasks, datacenters and constraints are edited
/// while allocations crash, deployments fail and nodes change their metadata. At the end, without a
/// further release: every allocation satisfies its job's rules, every instance of approved tasks
/// runs, and neither an evaluation nor a new leader changes anything.
LifeOutcome run_convergence(std::uint64_t seed, const LifeFaults& faults);

/// Whole nodes under a service with sticky disks and one with canaries and a secret, through edits
/// of any field, renames, restarts, drains, changing nodes, engine outages, lost directories and
/// snapshot restores. Writers, data and availability are judged by the machines' processes and
/// directories. At the end, without a further release, every instance runs, or the job's status
/// names a command that makes it run.
LifeOutcome run_instances(std::uint64_t seed, const LifeFaults& faults);

/// Short and one-way partitions under a service with `disconnect.spare` and one without. The second
/// never gains or loses an instance before its node is down. At the end every spare is resolved.
LifeOutcome run_spares(std::uint64_t seed, const LifeFaults& faults);

/// System jobs that are registered, edited, stopped and started while a change of a node is on its
/// way through the log: a join, a return, new metadata, eligibility, the end of a drain, or two of
/// these. After each race, every eligible node that a job matches has an allocation of it.
LifeOutcome run_system_races(std::uint64_t seed, const LifeFaults& faults);

/// Three regions whose leaders speak over links that are cut and lose messages, with a job that all
/// of them run and one that runs in one at a time (`failover` with `stop_after`). No more than
/// max_parallel regions deploy at once, and the second job never runs in two. At the end each
/// region has what was registered last, and what was acknowledged is lost in none.
LifeOutcome run_regions(std::uint64_t seed, const LifeFaults& faults);

}  // namespace nl::sim
