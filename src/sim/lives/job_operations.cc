#include "sim/lives/job_operations.h"

#include "server/nodes/node_evals.h"
#include "server/operations/operation_runner.h"
#include "server/volumes/volume_location.h"
#include "sim/life.h"
#include "sim/lives/volume_disks.h"
#include "state/commands/records.h"
#include "state/commands/settings.h"
#include "state/features.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <set>
#include <utility>

namespace nl::sim {
namespace {

constexpr std::array kOperationVolumes{"data", "wal"};
constexpr Duration kOperationTick = milliseconds(200);
/// Longer than every time limit of an operation.
constexpr Duration kLongAbsence = server::kOperationGiveUpAfter + minutes(5);
constexpr Duration kOperationEndsWithin = kLongAbsence * 4;
/// About as many steps as the longest operation has.
constexpr std::size_t kOperationStepsMax = 110;
constexpr const char* kRemovedServerId = "7";

class OperationLife {
public:
    OperationLife(std::uint64_t seed, OperationTrial trial, const LifeFaults& faults)
        : seed_(seed),
          trial_(trial),
          faults_(faults),
          life_(seed, {}, {}, Life::Nodes::Elsewhere),
          machines_(life_.cluster, life_.rng.fork()),
          disks_(machines_, life_.rng.fork(), [this](const std::string& why) { violate(why); }) {}

    LifeOutcome run() {
        set_up();
        start_operation();
        const Instant end = cluster().now + kOperationEndsWithin;
        while (life_.good() && server::is_running(operation()) && cluster().now < end) {
            advance();
        }
        if (server::is_running(operation())) {
            violate("the operation has neither finished nor been rolled back");
        }
        check_result();
        return life_.outcome;
    }

private:
    server::testing::Cluster& cluster() { return life_.cluster; }
    const model::Operation& operation() const { return list_.operations.front(); }
    Machine& source() { return machines_.all().at(node_id(1)); }
    Machine& target() { return machines_.all().at(node_id(2)); }
    bool restores() const {
        return trial_.operation == SimulatedOperation::Restore ||
               trial_.operation == SimulatedOperation::RemoveRestoring;
    }

    void violate(const std::string& why) {
        std::string text = fmt::format(
            "seed {}, operation {}, interruption {} at step {}: {}\n",
            seed_,
            static_cast<int>(trial_.operation),
            static_cast<int>(trial_.interruption),
            trial_.step,
            why
        );
        for (const model::Operation& one : list_.operations) {
            text += fmt::format("  {} {}: {} {}\n", one.status, one.phase, one.error, one.problem);
            for (const model::OperationMessage& message : one.messages) {
                text += fmt::format("    {}\n", message.text);
            }
        }
        life_.violate(text + picture(cluster().snapshot(), "db"));
    }

    // ---- the cluster

    void set_up() {
        machines_.fate = [this](const client::TaskSpec& spec) { return start_process(spec); };
        machines_.on_boot = [this](const Machine& machine) { disks_.restart(machine); };
        static_cast<void>(cluster().command(
            state::commands::ClusterMetaSet{.feature_level = state::kFeatureLevel}
        ));
        for (std::uint64_t n = 1; n <= 2; ++n) {
            model::Node node =
                sched::testing::make_node(node_id(n), fmt::format("n{}", n), 40'000, 80'000);
            node.drivers["exec"] = node.drivers.at("raw_exec");
            machines_.add(node);
        }
        model::Job job = sched::testing::make_job("db", "service", 1);
        model::TaskGroup& group = job.task_groups.front();
        group.tasks.front().driver = "exec";
        group.tasks.front().kill_timeout = seconds(3);
        group.reschedule_policy = model::ReschedulePolicy{
            .delay = seconds(5), .delay_function = "constant", .unlimited = true
        };
        state::commands::HostVolumeUpsert volumes;
        for (const char* name : kOperationVolumes) {
            model::HostVolume& volume = volumes.rows.emplace_back();
            volume.namespace_ = "default";
            volume.id = Uuid::derived(node_id(1), volumes.rows.size()).str();
            volume.name = name;
            volume.plugin_id = "mkdir";
            volume.node_id = node_id(1).str();
            volume.host_path = "/volumes/" + volume.id;
            volume.state = model::kVolumeReady;
            disks_.create(source(), volume);
            schedules_[volume.id] = volume.node_id;
            backups_[volume.id] = disks_.current(volume.id);
            group.volumes[name] = {.name = name, .type = "host", .source = name, .sticky = true};
            group.tasks.front().volume_mounts.push_back({.volume = name, .destination = name});
        }
        cluster().advance(seconds(1));
        static_cast<void>(cluster().command(volumes));
        cluster().run_job(std::move(job));
        run_for(seconds(2));
        if (restores()) {
            machines_.cut_power(source(), hours(24));
            cluster().advance(minutes(1));
        }
    }

    ProcessFate start_process(const client::TaskSpec& spec) {
        if (spec.job_id == "db") {
            return {.ends_within = milliseconds(life_.rng.between(0, 2000))};
        }
        // Like the real one, a restore job does nothing when it is placed a second time.
        const bool works = started_jobs_.insert(spec.job_id).second &&
                           !(faults_.node_loss && life_.rng.below(8) == 0);
        if (works) {
            machines_.later(seconds(1), [this, task = spec.id, job = spec.job_id] {
                finish_restore_task(task, restored_by_.at(job));
            });
        }
        return {.runs_for = seconds(2), .exit_code = works ? 0 : 1};
    }

    void finish_restore_task(const client::TaskId& task, const std::string& name) {
        const auto process = target().processes.find(task);
        if (process == target().processes.end() || process->second.result ||
            process->second.asked || !is_reachable(target())) {
            return;
        }
        const state::Snapshot snapshot = cluster().snapshot();
        for (const model::HostVolume& row : snapshot.host_volumes()) {
            if (row.name == name && row.node_id == node_id(2).str()) {
                disks_.restore(target(), row.id, backups_.at(row.id));
                state::commands::HostVolumeUpsert command{.rows = {row}};
                command.rows.front().state = model::kVolumeReady;
                reports_.push_back(std::move(command));
            }
        }
    }

    bool is_reachable(const Machine& machine) const {
        return has_leader_ && machine.agent != nullptr && machine.connected && !machine.cut;
    }

    /// Returns the number of running database processes, each of which writes.
    std::size_t write_data() {
        const state::Snapshot snapshot = cluster().snapshot();
        std::size_t writers = 0;
        for (const auto& [node, machine] : machines_.all()) {
            for (const auto& [task, process] : machine.processes) {
                const auto alloc = snapshot.alloc(task.alloc);
                if (process.result || !alloc || alloc->job_id() != "db") {
                    continue;
                }
                ++writers;
                for (const auto& [id, backup] : backups_) {
                    disks_.write(machine, id, !alloc->terminal());
                }
            }
        }
        return writers;
    }

    void run_for(Duration span) {
        for (const Instant end = cluster().now + span; cluster().now < end;) {
            advance();
        }
    }

    void advance() {
        // Time passes faster while the operation only waits for a node.
        const bool is_stalled = !list_.operations.empty() && !operation().problem.empty();
        cluster().advance(is_stalled ? seconds(5) : kOperationTick);
        for (const auto& report : std::exchange(reports_, {})) {
            static_cast<void>(cluster().command(report));
        }
        write_data();
        if (!has_leader_ && cluster().now >= leader_returns_) {
            has_leader_ = true;
            cluster().lead();
        }
        while (!late_calls_.empty() && late_calls_.begin()->first <= cluster().now) {
            static_cast<void>(call_node(late_calls_.extract(late_calls_.begin()).mapped()));
        }
        if (!has_leader_) {
            return;
        }
        for (const auto& [id, step] : runner_.tick(
                 list_, cluster().snapshot(), cluster().now, cluster().wall, life_.rng.fork()
             )) {
            take_step(id, step);
        }
    }

    // ---- the operation

    void start_operation() {
        namespace phase = model::operation_phase;
        const bool removes = trial_.operation == SimulatedOperation::RemoveMoving ||
                             trial_.operation == SimulatedOperation::RemoveRestoring;
        model::Operation out;
        out.id = "1";
        out.type = removes      ? model::kRemoveOperation
                   : restores() ? model::kRestoreOperation
                                : model::kMoveOperation;
        out.phase = restores() ? phase::kChecking : removes ? phase::kEvacuating : phase::kStarting;
        out.target_id = node_id(2).str();
        out.target_name = "n2";
        const state::Snapshot snapshot = cluster().snapshot();
        for (const model::HostVolume& row : snapshot.host_volumes()) {
            model::OperationVolume& volume = out.volumes.emplace_back();
            volume.original = row;
            if (out.type == model::kMoveOperation) {
                volume.status = model::operation_status::kRunning;
            }
        }
        if (removes) {
            out.machine_name = "n1";
            out.node_id = node_id(1).str();
            out.server_id = kRemovedServerId;
            out.drain = !restores();
            out.drain_deadline = minutes(1);
        } else if (trial_.interruption == Interruption::ClientDies && !restores()) {
            out.until = phase::kVerified;
        }
        static_cast<void>(list_.add(std::move(out), cluster().wall));
    }

    Interruption next_interruption() {
        if (life_.outcome.steps++ == trial_.step) {
            return trial_.interruption;
        }
        if (life_.outcome.steps > kOperationStepsMax * 2) {
            return Interruption::None;
        }
        if (faults_.leader_loss && life_.rng.below(30) == 0) {
            return life_.rng.below(2) == 0 ? Interruption::LeaderDiesBeforeStep
                                           : Interruption::LeaderDiesAfterStep;
        }
        if (faults_.node_loss && life_.rng.below(40) == 0) {
            return life_.rng.below(2) == 0 ? Interruption::SourceRestarts
                                           : Interruption::TargetRestarts;
        }
        return Interruption::None;
    }

    void take_step(const std::string& id, const server::OperationStep& step) {
        const Interruption interruption = next_interruption();
        if (interruption == Interruption::LeaderDiesBeforeStep) {
            if (const auto* call = std::get_if<server::step::CallNode>(&step)) {
                late_calls_.emplace(cluster().now + seconds(life_.rng.between(0, 10)), *call);
            }
            lose_leader();
            return;
        }
        // A node dies before the step reaches it, or before its response leaves.
        const bool comes_first = life_.rng.below(2) == 0;
        if (comes_first) {
            interrupt(interruption);
        }
        const bool is_lost = faults_.lost_commands && life_.rng.below(25) == 0;
        Result<Bytes> result = fail(ErrorCode::Timeout, "there was no response");
        if (!is_lost || life_.rng.below(2) == 0) {
            Result<Bytes> actual =
                std::visit([this](const auto& one) { return perform(one); }, step);
            result = is_lost ? result : actual;
        }
        if (!comes_first) {
            interrupt(interruption);
            const auto* call = std::get_if<server::step::CallNode>(&step);
            if (call != nullptr && !is_reachable(machines_.all().at(call->node))) {
                result = fail(ErrorCode::Unavailable, "the connection was lost");
            }
        }
        if (interruption == Interruption::LeaderDiesAfterStep) {
            lose_leader();
        } else {
            runner_.finish_step(id, std::move(result));
        }
    }

    void lose_leader() {
        cluster().lose_leader();
        runner_ = {};
        has_leader_ = false;
        leader_returns_ = cluster().now + seconds(life_.rng.between(0, 5));
    }

    void interrupt(Interruption interruption) {
        using enum Interruption;
        if (interruption == Cancel && server::is_running(operation())) {
            model::Operation cancelled = operation();
            cancelled.cancel_requested = true;
            static_cast<void>(list_.update(std::move(cancelled), cluster().wall));
        }
        const bool hits_source = interruption == SourceRestarts || interruption == SourceStaysAway;
        if (!hits_source && interruption != TargetRestarts && interruption != TargetStaysAway) {
            return;
        }
        if (hits_source && restores()) {
            // It is dead already, so the harm that it can do is to return.
            if (trial_.operation == SimulatedOperation::Restore) {
                machines_.mend(source());
            }
            return;
        }
        if (hits_source && revoked_.contains(node_id(1).str())) {
            return;
        }
        const Duration away = interruption == SourceStaysAway || interruption == TargetStaysAway
                                  ? kLongAbsence
                                  : seconds(life_.rng.between(1, 60));
        Machine& machine = hits_source ? source() : target();
        if (life_.rng.below(2) == 0) {
            machines_.crash_agent(machine, away);
        } else {
            machines_.cut_power(machine, away);
        }
    }

    Result<Bytes> call_node(const server::step::CallNode& step) {
        Machine& machine = machines_.all().at(step.node);
        if (!is_reachable(machine)) {
            return fail(ErrorCode::Unavailable, "No path to node");
        }
        protocol::CallRequest request = step.request;
        if (trial_.discards_early) {
            NL_TRY(auto call, decode<protocol::VolumeCall>(request.path));
            if (call.step == protocol::VolumeStep::Fence) {
                call.step = protocol::VolumeStep::Discard;
            }
            request.path = encode(call);
        }
        return disks_.serve(machine, request);
    }

    static Result<Bytes> perform(const server::step::Wait&) { return {}; }
    Result<Bytes> perform(const server::step::CallNode& step) { return call_node(step); }
    Result<Bytes> perform(const server::step::Store& step) {
        NL_TRY_VOID(list_.update(step.operation, cluster().wall));
        return {};
    }
    Result<Bytes> perform(const server::step::Propose& step) {
        NL_TRY_VOID(cluster().commit(step.command));
        return {};
    }
    Result<Bytes> perform(const server::step::MoveSchedule& step) {
        std::string& node = schedules_.at(step.volume.id);
        node = node == step.from_node_id ? step.volume.node_id : node;
        return {};
    }
    Result<Bytes> perform(const server::step::RecordLocation&) {
        violate("a volume was found on another node, although the state was never restored");
        return {};
    }
    static Result<Bytes> perform(const server::step::ReadBackups&) {
        return encode(server::KnownBackups{.has_store = true, .recorded_id = "0123abcd"});
    }
    Result<Bytes> perform(const server::step::StartBackupJob& step) {
        model::Job job = sched::testing::make_job(step.job_id, "batch", 1);
        job.constraints.push_back(
            {.l_target = "${node.unique.id}", .r_target = step.order.node_id, .operand = "="}
        );
        model::TaskGroup& group = job.task_groups.front();
        group.restart_policy = model::RestartPolicy{.interval = hours(1), .mode = "fail"};
        group.reschedule_policy = model::ReschedulePolicy{};
        restored_by_[step.job_id] = step.order.name;
        cluster().run_job(std::move(job));
        return {};
    }
    static Result<Bytes> perform(const server::step::ReleaseServer&) { return {}; }
    Result<Bytes> perform(const server::step::Revoke& step) {
        revoked_.insert(step.id);
        const state::Snapshot snapshot = cluster().snapshot();
        for (const model::HostVolume& row : snapshot.host_volumes()) {
            if (row.node_id != node_id(2).str() || row.state != model::kVolumeReady) {
                violate(fmt::format("the machine was barred before {} had arrived", row.name));
            }
        }
        if (step.id == node_id(1).str()) {
            machines_.cut_power(source(), hours(24));
        }
        return {};
    }
    Result<Bytes> perform(const server::step::RemoveVote& step) {
        if (!revoked_.contains(step.id)) {
            violate("a server lost its vote before it was barred, so it can rejoin");
        }
        has_vote_ = false;
        return "3";
    }
    Result<Bytes> perform(const server::step::RotateCa&) {
        has_rotated_ca_ = !has_vote_;
        return {};
    }

    // ---- the result

    void check_result() {
        const bool is_complete = operation().status == model::operation_status::kComplete;
        ++(is_complete ? life_.outcome.successful : life_.outcome.reverted);
        const bool is_removed = revoked_.contains(node_id(1).str());
        if (operation().type == model::kRemoveOperation && (is_complete || is_removed) &&
            (!is_removed || has_vote_ || !has_rotated_ca_ ||
             cluster().snapshot().node(node_id(1)) != nullptr)) {
            violate("the machine was removed only in part");
        }
        machines_.mend(target());
        if (!is_removed) {
            machines_.mend(source());
        }
        run_for(seconds(15));
        const std::set<std::string> homes = check_volumes(is_complete);
        const model::Node* home = server::node_with_id(cluster().snapshot(), *homes.begin());
        // A restore that has failed for one volume must be repeated, as its message says.
        if (homes.size() > 1 ? !restores() : home == nullptr && is_complete) {
            violate("the volumes are not on one node of the cluster");
        }
        if (homes.size() > 1 || home == nullptr ||
            (!is_complete && cluster().snapshot().node(node_id(1)) != nullptr &&
             cluster().snapshot().node(node_id(1))->drain_strategy)) {
            return;
        }
        const Instant end = cluster().now + minutes(3);
        while (life_.good() && write_data() != 1 && cluster().now < end) {
            run_for(seconds(2));
        }
        if (write_data() != 1) {
            violate("the database does not run at the end");
        }
    }

    /// Returns the nodes that the volumes are on.
    std::set<std::string> check_volumes(bool is_complete) {
        std::set<std::string> homes;
        const state::Snapshot snapshot = cluster().snapshot();
        for (const auto& [id, backup] : backups_) {
            const model::HostVolume& row = *snapshot.host_volume("default", id);
            homes.insert(row.node_id);
            if (row.state != model::kVolumeReady || !row.move_node_id.empty() ||
                !row.stale_node_id.empty()) {
                violate(fmt::format("the volume {} was left as {}", row.name, row.state));
            }
            if (!disks_.has_current_copy(*Uuid::parse(row.node_id), id)) {
                violate(fmt::format("the node of {} does not have its current data", row.name));
            }
            if (schedules_.at(id) != row.node_id) {
                violate(fmt::format("the backup schedule of {} is on another node", row.name));
            }
            if (server::node_of_moved_volume(snapshot, row) != nullptr) {
                violate(fmt::format("an old copy of {} would be taken for the volume", row.name));
            }
            // A node that returns in time makes the restore unnecessary.
            if (is_complete && row.node_id != node_id(2).str() &&
                trial_.operation != SimulatedOperation::Restore) {
                violate(fmt::format("the volume {} has not arrived", row.name));
            }
            if (trial_.interruption == Interruption::None && !faults_.node_loss && !restores() &&
                disks_.has_copy(node_id(1), id)) {
                violate(fmt::format("the old copy of {} was not removed", row.name));
            }
        }
        return homes;
    }

    std::uint64_t seed_;
    OperationTrial trial_;
    LifeFaults faults_;
    Life life_;
    Machines machines_;
    VolumeDisks disks_;

    /// The stored record, which outlives the leader, and the leader's memory.
    server::OperationList list_;
    server::OperationRunner runner_;
    bool has_leader_{true};
    Instant leader_returns_;
    /// The calls of dead leaders that are still in flight.
    std::multimap<Instant, server::step::CallNode> late_calls_;

    /// By volume ID: the node of its schedule, and its backup.
    std::map<std::string, std::string> schedules_;
    std::map<std::string, VolumeDisks::Content> backups_;
    /// The name of the volume that each job restores.
    std::map<std::string, std::string> restored_by_;
    std::set<std::string> started_jobs_;
    std::vector<state::commands::HostVolumeUpsert> reports_;

    std::set<std::string> revoked_;
    bool has_vote_{true};
    bool has_rotated_ca_{};
};

}  // namespace

LifeOutcome run_operation_trial(
    std::uint64_t seed, OperationTrial trial, const LifeFaults& faults
) {
    return OperationLife(seed, trial, faults).run();
}

LifeOutcome run_operations(std::uint64_t seed, const LifeFaults& faults) {
    constexpr auto kOperations =
        static_cast<std::uint64_t>(SimulatedOperation::RemoveRestoring) + 1;
    constexpr auto kInterruptions = static_cast<std::uint64_t>(Interruption::TargetStaysAway) + 1;
    Rng rng(seed);
    const OperationTrial trial{
        static_cast<SimulatedOperation>(rng.below(kOperations)),
        static_cast<Interruption>(rng.below(kInterruptions)),
        rng.below(1 + rng.below(kOperationStepsMax))
    };
    return run_operation_trial(seed, trial, faults);
}

}  // namespace nl::sim
