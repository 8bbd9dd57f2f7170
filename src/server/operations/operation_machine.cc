#include "server/operations/operation_machine.h"

#include "base/check.h"
#include "server/operations/operation_list.h"
#include "server/volumes/volume_location.h"
#include "server/volumes/volume_users.h"
#include "state/commands/eval.h"
#include "state/commands/records.h"

#include <algorithm>
#include <utility>

namespace nl::server {
namespace {

constexpr Duration kOperationPoll = milliseconds(100);
constexpr Duration kOperationRetry = milliseconds(500);
/// The minimum interval between writes that only update the progress or the problem's text.
constexpr Duration kOperationProgressInterval = seconds(5);

bool is_permanent_failure(const Error& error) {
    return error.code == ErrorCode::InvalidArgument ||
           error.code == ErrorCode::FailedPrecondition || error.code == ErrorCode::AlreadyExists;
}

}  // namespace

OperationStep OperationMachine::next(
    model::Operation stored, const state::Snapshot& snapshot, WallTime wall, Rng rng
) {
    op_ = std::move(stored);
    snapshot_ = &snapshot;
    wall_ = wall;
    rng_ = rng;
    pending_key_.clear();
    NL_ASSERT(is_running(op_));
    const auto phase = parse_operation_phase(op_.phase);
    if (!phase) {
        op_.error = fmt::format("this server does not know its phase \"{}\"", op_.phase);
        return finish(model::operation_status::kFailed);
    }
    phase_ = *phase;
    copied_bytes_ = std::max(copied_bytes_, op_.copied_bytes);
    std::string scope = op_.phase;
    for (const model::OperationVolume& volume : op_.volumes) {
        scope += volume.status == model::operation_status::kRunning ? volume.original.id : "";
    }
    if (std::exchange(scope_, scope) != scope) {
        results_.clear();
        wait_starts_.clear();
        transfer_ = {};
    }
    if (failure_) {
        return handle_failure(*std::exchange(failure_, std::nullopt));
    }
    const bool has_recovered = std::exchange(has_progressed_, false) && !op_.problem.empty();
    if (has_recovered || (copied_bytes_ > op_.copied_bytes &&
                          wall_ >= WallTime{op_.modify_time} + kOperationProgressInterval)) {
        op_.problem = has_recovered ? "" : op_.problem;
        return store();
    }
    return next_of_phase();
}

void OperationMachine::finish_step(Result<Bytes> result) {
    if (std::exchange(is_storing_, false)) {
        // A write that has failed is derived again, after a pause.
        if (!result) {
            failure_ = Error{ErrorCode::Conflict, ""};
        }
    } else if (!result) {
        failure_ = std::move(result).error();
        transfer_ = {};
    } else {
        // Within a batch, calls may succeed and fail in turns without ever completing it.
        has_progressed_ |= transfer_.pass.empty() || pending_key_ != transfer_.pass;
        if (!pending_key_.empty()) {
            results_[pending_key_] = std::move(*result);
        }
    }
}

OperationStep OperationMachine::next_of_phase() {
    switch (phase_) {
        case Phase::Starting:
        case Phase::Copying:
        case Phase::Copied:
        case Phase::Verifying:
        case Phase::Verified:
        case Phase::Activating:
        case Phase::Switched:
            return next_of_move();
        case Phase::Checking:
            return check_backups();
        case Phase::Preparing:
        case Phase::Restoring:
            return next_of_restore();
        case Phase::Evacuating:
            return evacuate();
        case Phase::Draining:
            return await_drain();
        case Phase::RemovingVote:
            return remove_vote();
        case Phase::RotatingCa:
            return rotate_ca();
        case Phase::Revoking:
            return revoke_node();
    }
    NL_UNREACHABLE();
}

OperationStep OperationMachine::handle_failure(const Error& error) {
    if (error.code == ErrorCode::Conflict && error.message.empty()) {
        return step::Wait{kOperationPoll};
    }
    if (is_permanent_failure(error) && phase_ == Phase::RotatingCa) {
        note("Its certificate, if it has one, remains valid: " + error.message, true);
        return enter(Phase::Revoking);
    }
    return is_permanent_failure(error) && can_give_up() ? give_up(error.message)
                                                        : stall(error.message);
}

OperationStep OperationMachine::store() {
    is_storing_ = true;
    op_.copied_bytes = copied_bytes_;
    op_.problem_time = op_.problem.empty() ? 0 : op_.problem_time;
    return step::Store{op_};
}

OperationStep OperationMachine::enter(Phase phase) {
    const PhaseTraits& traits = traits_of(phase);
    NL_ASSERT(traits.type == op_.type || op_.type == model::kRemoveOperation);
    // A machine that is up never has its volumes replaced by backups, and a lost one has no data.
    NL_ASSERT(!op_.drain || traits.type != model::kRestoreOperation);
    NL_ASSERT(
        op_.drain || op_.type != model::kRemoveOperation || traits.type != model::kMoveOperation
    );
    op_.phase = traits.name;
    op_.problem.clear();
    op_.job_id.clear();
    return store();
}

OperationStep OperationMachine::finish(std::string_view status) {
    NL_ASSERT(status != model::operation_status::kFailed || !op_.error.empty());
    NL_ASSERT(
        status != model::operation_status::kComplete ||
        first_volume(model::operation_status::kRunning) == nullptr
    );
    op_.status = status;
    op_.phase.clear();
    op_.problem.clear();
    op_.job_id.clear();
    return store();
}

bool OperationMachine::has_waited(const std::string& subject, Duration duration) {
    return wall_ >= wait_starts_.try_emplace(subject, wall_).first->second + duration;
}

OperationStep OperationMachine::wait_for(const std::string& subject, Duration expected) {
    const std::string overdue = "it is still waiting for " + subject;
    // The stored problem tells a new leader that the time is up.
    if (op_.problem == overdue || has_waited(subject, expected)) {
        return stall(overdue);
    }
    if (op_.problem.empty()) {
        return step::Wait{kOperationPoll};
    }
    op_.problem.clear();
    return store();
}

OperationStep OperationMachine::stall(const std::string& problem) {
    const Duration limit =
        traits_of(phase_).keeps_jobs_stopped ? kStoppedJobsGiveUpAfter : kOperationGiveUpAfter;
    if (can_give_up() && has_stalled_for(limit)) {
        return give_up(fmt::format("it made no progress for {}: {}", to_string(limit), problem));
    }
    if (op_.problem.empty()) {
        op_.problem_time = wall_.unix_ns;
    } else if (op_.problem == problem ||
               wall_ < WallTime{op_.modify_time} + kOperationProgressInterval) {
        return step::Wait{kOperationRetry};
    }
    op_.problem = problem;
    return store();
}

OperationStep OperationMachine::give_up(std::string error) {
    op_.error = std::move(error);
    op_.problem.clear();
    return store();
}

bool OperationMachine::can_give_up() const {
    return !is_stopping() && traits_of(phase_).is_reversible;
}

bool OperationMachine::has_stalled_for(Duration duration) const {
    return !op_.problem.empty() && wall_ >= WallTime{op_.problem_time} + duration;
}

void OperationMachine::note(std::string text, bool is_warning) {
    add_operation_message(op_, {.text = std::move(text), .warning = is_warning});
}

OperationMachine::MaybeStep OperationMachine::tell(const std::string& text, bool is_warning) {
    if (std::ranges::count(op_.messages, text, &model::OperationMessage::text) > 0) {
        return std::nullopt;
    }
    note(text, is_warning);
    return store();
}

OperationMachine::MaybeStep OperationMachine::once(const std::string& key, OperationStep step) {
    if (results_.contains(key)) {
        return std::nullopt;
    }
    pending_key_ = key;
    return step;
}

OperationStep OperationMachine::write_rows(std::vector<model::HostVolume> rows) {
    state::commands::HostVolumeUpsert command{.rows = std::move(rows)};
    for (model::HostVolume& row : command.rows) {
        command.expected.push_back(row.modify_index);
        row.modify_time = wall_.unix_ns;
    }
    return propose(command);
}

OperationMachine::MaybeStep OperationMachine::evaluate_users(const model::HostVolume& row) {
    const std::string key = fmt::format("evaluate/{}@{}", row.id, row.modify_index);
    if (results_.contains(key)) {
        return std::nullopt;
    }
    const state::commands::EvalUpsert command{
        volume_evaluations(*snapshot_, row.namespace_, row.name, wall_, rng_)
    };
    return command.evals.empty() ? std::nullopt : once(key, propose(command));
}

std::string OperationMachine::node_problem(const std::string& id) const {
    const model::Node* node = node_with_id(*snapshot_, id);
    if (node == nullptr) {
        return fmt::format("node {} is no longer in the cluster", id);
    }
    return node->status == model::NodeStatus::Ready
               ? ""
               : fmt::format("node \"{}\" is {}", node->name, model::to_string(node->status));
}

OperationStep OperationMachine::call_node(const std::string& id, const protocol::VolumeCall& call) {
    step::CallNode out{.node = Uuid::parse(id).value_or(Uuid()), .request = {}};
    out.request.method = protocol::kVolumeCall;
    out.request.path = encode(call);
    return out;
}

const model::HostVolume* OperationMachine::row_of(const model::OperationVolume& volume) const {
    return snapshot_->host_volume(volume.original.namespace_, volume.original.id);
}

model::OperationVolume* OperationMachine::first_volume(std::string_view status) {
    const auto found = std::ranges::find(op_.volumes, status, &model::OperationVolume::status);
    return found == op_.volumes.end() ? nullptr : &*found;
}

}  // namespace nl::server
