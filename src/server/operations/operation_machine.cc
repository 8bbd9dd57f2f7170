#include "server/operations/operation_machine.h"

#include "server/operations/operation_list.h"
#include "server/volumes/volume_location.h"
#include "server/volumes/volume_users.h"
#include "state/commands/eval.h"
#include "state/commands/records.h"

#include <algorithm>
#include <array>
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
    copied_bytes_ = std::max(copied_bytes_, op_.copied_bytes);
    std::string scope = op_.phase;
    for (const model::OperationVolume& volume : op_.volumes) {
        scope += volume.status == model::operation_status::kRunning ? volume.original.id : "";
    }
    if (std::exchange(scope_, scope) != scope) {
        results_.clear();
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
    namespace phase = model::operation_phase;
    if (op_.phase == phase::kChecking) {
        return check_backups();
    }
    if (op_.phase == phase::kPreparing || op_.phase == phase::kRestoring) {
        model::OperationVolume* volume = first_volume(model::operation_status::kRunning);
        if (volume == nullptr) {
            return restore_next_volume();
        }
        return op_.phase == phase::kPreparing ? prepare_restore(*volume) : run_restore(*volume);
    }
    if (op_.phase == phase::kEvacuating) {
        return evacuate();
    }
    if (op_.phase == phase::kDraining) {
        return await_drain();
    }
    if (op_.phase == phase::kRemovingVote) {
        return remove_vote();
    }
    if (op_.phase == phase::kRotatingCa) {
        return rotate_ca();
    }
    return op_.phase == phase::kRevoking ? revoke_node() : next_of_move();
}

OperationStep OperationMachine::handle_failure(const Error& error) {
    if (error.code == ErrorCode::Conflict && error.message.empty()) {
        return step::Wait{kOperationPoll};
    }
    if (is_permanent_failure(error) && op_.phase == model::operation_phase::kRotatingCa) {
        note("Its certificate, if it has one, remains valid: " + error.message, true);
        return enter(model::operation_phase::kRevoking);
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

OperationStep OperationMachine::enter(std::string_view phase) {
    op_.phase = phase;
    op_.problem.clear();
    op_.job_id.clear();
    return store();
}

OperationStep OperationMachine::finish(std::string_view status) {
    op_.status = status;
    return enter("");
}

OperationStep OperationMachine::wait() {
    if (op_.problem.empty()) {
        return step::Wait{kOperationPoll};
    }
    op_.problem.clear();
    return store();
}

OperationStep OperationMachine::stall(const std::string& problem) {
    const bool keeps_jobs_stopped = op_.phase == model::operation_phase::kVerifying ||
                                    op_.phase == model::operation_phase::kVerified;
    const Duration limit = keeps_jobs_stopped ? kStoppedJobsGiveUpAfter : kOperationGiveUpAfter;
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
    namespace phase = model::operation_phase;
    constexpr std::array kIrreversible{
        phase::kActivating, phase::kSwitched, phase::kRotatingCa, phase::kRevoking
    };
    return !is_stopping() && std::ranges::count(kIrreversible, op_.phase) == 0;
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
