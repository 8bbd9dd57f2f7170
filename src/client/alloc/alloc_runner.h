#pragma once
// One allocation on this node: its directory, its tasks in life-cycle order, its state for the
// servers, its records in the local state. A value machine owned by client::Node. Order of tasks:
// prestart, then main, then poststart once the main ones run, and poststop when they are dead;
// sidecars end with the main tasks; a leader's end ends the others; a failed task ends its
// siblings.

#include "client/alloc/handover.h"
#include "client/alloc/restart_progress.h"
#include "client/alloc/rollout_progress.h"
#include "client/alloc/run_limits.h"
#include "client/alloc/task_order.h"
#include "client/hooks/output_uploader.h"
#include "client/local_state.h"
#include "client/runner_context.h"
#include "client/services/alloc_services.h"
#include "client/services/health_watch.h"
#include "client/services/service_wait.h"
#include "client/task/task_runner.h"
#include "model/allocation/allocation.h"
#include "protocol/node_watches.h"

#include <algorithm>
#include <cstdint>
#include <initializer_list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace nl::client {

struct CsiAlloc;
struct CsiNotification;
struct TaskSummary;

/// How long a node keeps a sticky disk that the servers have forgotten without releasing it.
inline constexpr Duration kOrphanedDiskKept = hours(24);

class AllocRunner {
public:
    /// `alloc->job` must be set and hold the group. `restored` is what the local state held, if
    /// anything.
    AllocRunner(std::shared_ptr<const model::Allocation> alloc, const RestoredAlloc* restored);
    AllocRunner(const AllocRunner&) = delete;
    AllocRunner& operator=(const AllocRunner&) = delete;

    /// Once, first. A restored one finds its tasks again; a new one makes its directory and begins.
    /// `previous_ran_here`: the allocation that it replaces has started on this node.
    void start(RunnerContext& c, bool previous_ran_here = false);
    /// Notes what the allocation waits for. If that lasts, it becomes a task event.
    void wait_because(RunnerContext& c, std::string reason);
    /// Pushed again: stop, or changed in place.
    void update(RunnerContext& c, std::shared_ptr<const model::Allocation> alloc);
    /// Ends every task, in order.
    void stop(RunnerContext& c);
    /// Stops it because the servers are unreachable. Unfinished work then counts as failed.
    void stop_disconnected(RunnerContext& c);
    /// Kills every task but the poststop tasks at once, because the servers may replace it now.
    void end_lease(RunnerContext& c);
    bool has_lease_ended() const { return has_lease_ended_; }
    /// The servers forgot it: end it, then remove it.
    void destroy(RunnerContext& c);
    /// The servers do not list it, but have not released its sticky disk either, as after an outage
    /// or a snapshot restore. Stops it, and keeps the disk for kOrphanedDiskKept.
    void orphan(RunnerContext& c);
    bool is_orphan() const { return !orphaned_at_.is_zero(); }
    /// Names the orphan whose disk this allocation may take over. Call it before start().
    void offer_orphaned_disk(const Uuid& orphan) { handover_.orphan = orphan; }
    /// Queues a restart, whose result follows in take_restart_results(). Errors: NotFound,
    /// FailedPrecondition, ResourceExhausted.
    Result<void> request_restart(RunnerContext& c, RestartRequest request);
    std::vector<RestartResult> take_restart_results() { return std::exchange(restart_.results, {}); }
    /// Returns the bytes by which its files exceeded its ephemeral disk when they were last measured.
    std::uint64_t disk_excess() const { return terminal() || stopping_ ? 0 : disk_excess_; }
    /// Fails the allocation because the node needs the space that disk_excess() reports.
    void fail_for_disk(RunnerContext& c);
    Result<void> signal(RunnerContext& c, const std::string& task, int number);
    /// `state` as TaskRunner::pause takes it. Errors: as there, and NotFound (no such task).
    Result<void> pause(RunnerContext& c, const std::string& task, std::string_view state);

    void on_files(RunnerContext& c, const env::FileDone& done);
    void on_check(RunnerContext& c, const CheckDone& done);
    void on_script(RunnerContext& c, const ScriptDone& done);
    void on_vault(RunnerContext& c, const VaultDone& done);
    void on_watch(RunnerContext& c, const std::string& task, const protocol::WatchUpdate& update);
    void on_driver(RunnerContext& c, const DriverEvent& event);
    void on_network(RunnerContext& c, const NetworkDone& event);
    void on_csi(RunnerContext& c, const CsiNotification& news);
    void tick(RunnerContext& c);
    Instant deadline() const;

    const model::Allocation& alloc() const { return *alloc_; }
    const model::TaskGroup& group() const { return *group_; }
    bool has_task(const std::string& name) const;
    /// Whether the task has run, so that there are logs.
    bool task_started(const std::string& name) const;
    bool stopping() const { return stopping_; }
    /// Returns true once start() has been called.
    bool begun() const { return begun_; }
    /// Returns true if it got past waiting for its predecessors, in this agent or an earlier one.
    bool has_started() const;
    /// Returns true while its files must not be garbage collected, because a successor needs them.
    bool keeps_disk() const { return handover_.disk != Handover::Disk::Released; }
    /// Stops keeping the disk, and asking the servers whether it is needed.
    void release_disk(RunnerContext& c);
    /// Returns true if it keeps a disk that its instance has gone on without.
    bool has_superseded_disk() const { return handover_.disk == Handover::Disk::Superseded; }
    std::uint64_t superseded_disk_bytes() const { return handover_.superseded_bytes; }
    /// Adds a task event which says that the node deletes the superseded disk for lack of space.
    void report_deleted_disk(RunnerContext& c);
    /// Returns true if a task counts as stopped although its driver has not confirmed that.
    bool may_hold_ports() const;
    /// Returns true while a successor may be waiting to copy its disk to another node.
    bool is_disk_to_be_fetched() const;
    /// Whether something begins or goes on when the servers have written its services down.
    bool waits_for_catalogue() const {
        return (stopping_ && !terminal()) || health_.unlisted() ||
               rollout_.waits_for_catalogue() || restart_.waits_for_catalogue();
    }
    /// It is a CSI plugin, or mounts CSI volumes.
    bool uses_csi() const { return uses_csi_; }
    CsiAlloc csi_view() const;
    bool restored() const { return restored_; }
    /// It had ended when the agent began.
    bool ended_before() const { return ended_before_; }
    /// Every task is dead.
    bool terminal() const;
    /// Its files are needed no more, either, and its last status tells how it ended.
    bool settled() const {
        return terminal() && !has_values_to_read() && !has_outputs_to_keep() && !awaits_sequence();
    }
    bool to_be_removed() const { return destroyed_ && terminal(); }
    model::AllocStatus status() const;
    /// A driver has not said yet whether it has found a task again.
    bool recovers() const;
    /// Returns true until the tasks that outlived the previous agent have their services again.
    bool is_resuming() const { return !surviving_attempts_.empty(); }
    /// The instances that run now, for statistics.
    std::vector<TaskId> running_tasks() const;
    void add_tasks(std::vector<TaskSummary>& to) const;
    /// Instances a driver may hold or be told to start next, as TaskId::str().
    void add_instances(std::set<std::string>& to) const;
    std::vector<model::CheckQueryResult> check_results() const {
        return services_.checks().results(true);
    }
    /// Writes what changed to the local state. True if the servers are to be told.
    bool flush(RunnerContext& c);

private:
    enum class Role : unsigned char {
        Prestart,
        PrestartSidecar,
        Main,
        Poststart,
        PoststartSidecar,
        Poststop
    };
    static Role role_of(const model::Task& task);

    void coordinate(RunnerContext& c);
    /// Gives checks the status that they had under the previous agent, if their owner still runs.
    void resume_checks(const std::string& owner, std::vector<CheckSpec>& checks) const;
    /// Begins tasks of the role whose turn has come: after others of the group and after services.
    void begin(RunnerContext& c, Role role);
    std::vector<ObservedTask> seen_tasks() const;
    /// Whether tasks that come after the failure of another are still to run, or run.
    bool goes_on_after_failure() const;
    /// Asks for the allocation's namespace once its directory is there, and for its end when every
    /// task is dead.
    void coordinate_network(RunnerContext& c);
    model::NetworkResource expanded_network(const RunnerContext& c) const;
    bool has_csi_ready(const RunnerContext& c) const;
    void check_csi_drivers(RunnerContext& c);
    /// Those that need volumes which are not mounted are skipped.
    void begin_poststop(RunnerContext& c);
    void release_directory(RunnerContext& c);
    // alloc_previous.cc
    void follow_previous(RunnerContext& c, bool previous_ran_here);
    void on_previous(RunnerContext& c, const protocol::WatchUpdate& update);
    /// Starts to take over the orphan's disk. Returns false if there is none left to try.
    bool adopt_orphaned_disk(RunnerContext& c);
    void transfer_disk(RunnerContext& c, const Uuid& from, bool is_local);
    void on_disk_transferred(RunnerContext& c, const env::FileDone& done);
    void finish_handover(RunnerContext& c);
    /// Adds a task event, and returns the facts for the caller to record the same news in.
    model::HandoverFacts& report_handover(
        RunnerContext& c, std::string_view type, std::string message
    );
    void report_replaced_data(RunnerContext& c, const std::string& message);
    /// Acts on the handover's timers, and on the end of the allocation.
    void coordinate_handover(RunnerContext& c);
    void on_disk_demand(RunnerContext& c, const protocol::WatchUpdate& update);
    bool is_handed_over() const { return handover_.stage == Handover::Stage::Done; }

    void fail_all(RunnerContext& c, const std::string& error);
    void kill_all_but_poststop(
        RunnerContext& c, const model::TaskEvent* reason, const std::set<std::string>& except
    );
    void kill_roles(
        RunnerContext& c,
        std::initializer_list<Role> roles,
        const model::TaskEvent* reason,
        const std::string& except
    );
    void stop_in_order(RunnerContext& c);
    // alloc_restart.cc
    /// Advances a requested restart until its tasks are told to stop.
    void follow_restart(RunnerContext& c);
    void begin_restart(RunnerContext& c);
    void restart_tasks(RunnerContext& c);
    /// Advances it from there to its result.
    void watch_restart(RunnerContext& c);
    /// Describes what the restarted tasks still lack, or returns "". Errors: they have failed.
    Result<std::string> restart_waits_for();
    void finish_restart(RunnerContext& c, const Result<void>& result);
    // alloc_restart_proof.cc
    /// Returns true for a service whose tasks run, pass their checks and are not in a crash loop.
    bool is_working(const RunnerContext& c) const;
    /// Call when the servers stop the allocation, before its tasks are told.
    void note_requested_replacement(const RunnerContext& c);
    /// Removes model::kUnprovenRestartDetail once the instance works again.
    void watch_restart_proof(const RunnerContext& c);
    /// Returns true until the main tasks are up again after a restart of the whole group.
    bool is_group_restarting() const;
    /// Signals the tasks that are being restarted: the sidecars after the others have exited.
    void restart_in_order(RunnerContext& c);
    HealthWatch::Seen seen_health(const RunnerContext& c) const;
    std::string why_unhealthy(const HealthWatch& watch) const;
    void watch_health(RunnerContext& c);
    /// Files with change_mode "rollout" (alloc_rollout.cc): says what waits, and takes it when the
    /// servers say so, with the services taken back first.
    void follow_rollout(RunnerContext& c);
    void note_waiting_files(RunnerContext& c);
    void begin_to_take_files(RunnerContext& c);
    void take_files(RunnerContext& c);
    void restart_with_files(RunnerContext& c);
    /// How the tasks do with what they took.
    void watch_rollout(RunnerContext& c);
    HealthWatch::Rule rollout_rule() const;
    void watch_limits(RunnerContext& c);
    bool may_measure() const;
    void measure(RunnerContext& c);
    void on_measured(RunnerContext& c, const env::FileDone& done);
    void sync_services(RunnerContext& c);
    void fail_running(RunnerContext& c, const model::TaskEvent& event, const std::string& reason);
    TaskEnv env_of(const RunnerContext& c, const model::Task& task) const;
    bool no_shutdown_delay() const;
    TaskRunner* find(const std::string& name);
    HealthWatch::Rule health_rule() const;
    void fail_because(std::string why);
    /// Work that took longer than its group's max_run_duration is over, as complete; its poststop
    /// tasks do not run. Source: Nomad's documentation of max_run_duration.
    void end_out_of_time(RunnerContext& c);
    template <class Predicate>
    bool every(Role role, Predicate predicate) const {
        return std::ranges::all_of(tasks_, [&](const auto& runner) {
            return role_of(runner->task()) != role || predicate(*runner);
        });
    }

    std::shared_ptr<const model::Allocation> alloc_;
    const model::TaskGroup* group_;
    std::vector<std::unique_ptr<TaskRunner>> tasks_;
    bool restored_;
    bool ended_before_ = false;
    bool directory_ready_ = false;
    std::optional<Ticket> directory_ticket_;
    /// For its description, beside what its tasks say.
    std::string why_ended_;
    Handover handover_;
    enum class Network : unsigned char { None, Wanted, Asked, Ready, Gone };
    Network network_phase_ = Network::None;
    std::optional<Ticket> network_ticket_;
    std::shared_ptr<const NetworkState> network_;
    bool stopping_ = false;
    bool destroyed_ = false;
    bool has_lease_ended_ = false;
    /// Zero unless orphan() was called, in this agent or an earlier one.
    WallTime orphaned_at_;
    Instant orphan_due_{Instant::max()};
    bool begun_ = false;
    bool said_reconnected_ = false;
    /// What it had mounted was given back.
    bool released_ = false;
    std::optional<Ticket> release_ticket_;
    bool uses_csi_ = false;
    /// Services are taken back before the tasks are ended, and the group's shutdown delay follows.
    enum class StopStage : unsigned char { None, Deregistering, Delay, Killing };
    StopStage stop_stage_ = StopStage::None;
    Instant stop_due_{Instant::max()};
    AllocServices services_;
    /// By task, while it waits.
    std::map<std::string, ServiceWait> service_waits_;
    std::map<std::string, std::uint64_t> attempts_seen_;
    /// The attempts that were running under the previous agent, by task; see is_resuming().
    std::map<std::string, std::uint64_t> surviving_attempts_;
    /// As last written to the local state.
    std::vector<std::string> unhealthy_checks_;
    std::optional<Ticket> measuring_ticket_;
    Instant measure_due_{Instant::max()};
    std::uint64_t disk_excess_ = 0;
    bool has_warned_of_disk_ = false;
    RunLimits limits_;
    RestartProgress restart_;
    HealthWatch health_;
    RolloutProgress rollout_;
    /// A workflow's step has ended only when what it gives to later ones is known.
    bool has_values_to_read() const;
    void read_values(RunnerContext& c);
    void take_values(const env::FileDone& done);
    std::optional<Ticket> values_ticket_;
    /// Tasks whose file is still to be read, the one that ended last first.
    std::vector<const TaskRunner*> values_left_;
    bool values_read_ = false;
    std::size_t value_bytes_ = 0;
    ValueMap values_;
    std::string values_problem_;
    bool has_outputs_to_keep() const;
    void keep_outputs(RunnerContext& c);
    void say_of_outputs(RunnerContext& c, const OutputUploader::UploadEvent& news);
    OutputUploader outputs_;
    // alloc_sequence.cc
    /// Returns true until the node knows at which item the allocation's sequence has closed.
    bool awaits_sequence() const { return alloc_->sequence && !sequence_.report; }
    void follow_sequence(RunnerContext& c);
    void take_sequence_results(RunnerContext& c, const env::FileDone& done);
    struct SequenceProgress {
        Box<model::SequenceReport> report;
        std::optional<Ticket> ticket;
        /// True if the task had ended when the pending read began.
        bool is_final_read{};
        bool has_asked_to_end{};
        bool predates_boot{};
        Instant read_due{Instant::max()};
    } sequence_;
    bool record_changed_ = true;
    bool status_changed_ = true;
};

}  // namespace nl::client
