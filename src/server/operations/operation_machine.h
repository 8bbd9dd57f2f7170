#pragma once
// Executes one move, restore or removal (docs/adr/0160-moving-volumes.md). The next step follows
// from the stored operation and the state. The machine remembers only which repeatable steps of the
// current phase it has made, so a new leader continues with a new machine. Pure.

#include "base/rng.h"
#include "protocol/volume_calls.h"
#include "server/operations/operation_phase.h"
#include "server/operations/operation_step.h"
#include "state/snapshot.h"

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace nl::server {

/// An operation that makes no progress for this long is rolled back, where that is possible.
inline constexpr Duration kOperationGiveUpAfter = minutes(10);
/// The limit while a move keeps jobs stopped, and for steps that can be skipped.
inline constexpr Duration kStoppedJobsGiveUpAfter = minutes(2);

class OperationMachine {
public:
    /// Returns the next step of a running operation. Unless that is step::Wait, finish_step() must
    /// be called before the next call, and `snapshot` must then include the step's writes.
    OperationStep next(
        model::Operation stored, const state::Snapshot& snapshot, WallTime wall, Rng rng
    );
    void finish_step(Result<Bytes> result);

private:
    /// Unset if there is nothing to do, so that the caller goes on.
    using MaybeStep = std::optional<OperationStep>;
    using Phase = OperationPhase;
    using Rows = std::vector<const model::HostVolume*>;

    /// One batch of a volume's files in flight to the target.
    struct Transfer {
        std::string pass{};
        protocol::VolumeStep step{protocol::VolumeStep::Prepare};
        protocol::VolumeBatch batch{};
        std::vector<protocol::VolumeBlock> differing{};
        std::size_t sent{};
        std::vector<protocol::VolumeBlock> read{};
    };

    // operation_machine.cc
    OperationStep next_of_phase();
    OperationStep handle_failure(const Error& error);
    OperationStep store();
    OperationStep enter(Phase phase);
    OperationStep finish(std::string_view status);
    /// Waits for `subject`, and stalls once that takes longer than `expected`.
    OperationStep wait_for(const std::string& subject, Duration expected);
    /// Returns true if `duration` has passed since the first call for `subject` in this phase.
    bool has_waited(const std::string& subject, Duration duration);
    /// Waits for something that should not be necessary, and gives up after the phase's limit.
    OperationStep stall(const std::string& problem);
    OperationStep give_up(std::string error);
    bool can_give_up() const;
    bool has_stalled_for(Duration duration) const;
    bool is_stopping() const { return op_.cancel_requested || !op_.error.empty(); }
    /// Adds a message, which the next write stores.
    void note(std::string text, bool is_warning = false);
    /// Stores a message unless it is stored already.
    MaybeStep tell(const std::string& text, bool is_warning = false);
    /// Returns `step` until it has succeeded in this phase. Its result is then results_[key].
    MaybeStep once(const std::string& key, OperationStep step);
    template <class Body>
    OperationStep propose(const Body& body) {
        return step::Propose{state::make_command(body, wall_, rng_.next())};
    }
    /// Each row's modify_index must be that of the row that it replaces.
    OperationStep write_rows(std::vector<model::HostVolume> rows);
    MaybeStep evaluate_users(const model::HostVolume& row);
    /// Returns why the node cannot be called, or "".
    std::string node_problem(const std::string& id) const;
    static OperationStep call_node(const std::string& id, const protocol::VolumeCall& call);
    const model::HostVolume* row_of(const model::OperationVolume& volume) const;
    model::OperationVolume* first_volume(std::string_view status);

    // move_operation.cc
    OperationStep next_of_move();
    OperationStep start_move(const Rows& rows);
    MaybeStep free_name_on_target(const model::HostVolume& row);
    MaybeStep check_copy_nodes(const Rows& rows);
    OperationStep copy_while_running(const Rows& rows);
    OperationStep verify_and_switch(const Rows& rows);
    MaybeStep wait_for_other_jobs(const Rows& rows);
    MaybeStep stop_users(const Rows& rows);
    MaybeStep copy_pass(const model::HostVolume& row);
    void advance_transfer(protocol::VolumeReply reply);
    OperationStep revert_move(const Rows& rows);
    MaybeStep activate(const Rows& rows);
    MaybeStep switch_back(const Rows& rows);
    MaybeStep discard_old_copy(const model::HostVolume& row);
    OperationStep finish_move(const Rows& rows);

    // restore_operation.cc
    OperationStep check_backups();
    OperationStep list_backups(const model::HostVolume& volume);
    OperationStep next_of_restore();
    OperationStep restore_next_volume();
    OperationStep prepare_restore(model::OperationVolume& volume);
    OperationStep claim_lost_volume(model::OperationVolume& volume, const model::HostVolume& row);
    OperationStep run_restore(model::OperationVolume& volume);
    OperationStep finish_restore(model::OperationVolume& volume, const model::HostVolume& row);
    OperationStep revert_restore(model::OperationVolume& volume, const model::HostVolume& row);
    OperationStep end_restore(model::OperationVolume& volume, std::string_view status);
    model::BackupOrder order_on_target(const model::HostVolume& volume, std::string_view action);
    /// Starts the job op_.job_id and waits for it.
    MaybeStep run_backup_job(const std::string& ns, const model::BackupOrder& order);

    // remove_operation.cc
    OperationStep start_removal();
    OperationStep evacuate();
    OperationStep await_drain();
    OperationStep remove_vote();
    OperationStep rotate_ca();
    OperationStep revoke_node();
    const model::HostVolume* volume_on_removed_node() const;

    // The arguments of next(), which are valid only during that call.
    model::Operation op_;
    Phase phase_{};
    const state::Snapshot* snapshot_{};
    WallTime wall_;
    Rng rng_{0};

    /// Identifies the phase to which the next three members belong.
    std::string scope_;
    Map<Bytes> results_;
    Transfer transfer_;
    Map<WallTime> wait_starts_;
    /// The key of the step in flight, if its result is to be remembered.
    std::string pending_key_;
    bool is_storing_{};
    std::optional<Error> failure_;
    bool has_progressed_{};
    std::int64_t copied_bytes_{};
};

}  // namespace nl::server
