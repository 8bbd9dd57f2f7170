#include "api/handling/body.h"
#include "api/handling/params.h"
#include "api/host_volumes/volume_moves.h"
#include "api/operations/operation_handlers.h"
#include "api/operations/operation_record.h"
#include "api/status.h"
#include "api/volumes/volume_nodes.h"
#include "server/volumes/volume_users.h"
#include "wire/value_json.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <utility>

namespace nl::api {
namespace {

/// How long a repeated request waits for progress, which keeps its client from spinning.
constexpr Duration kMoveProgressWait = seconds(1);
/// The phases of a move in order. The last is that of a finished one.
constexpr auto kMovePhases = std::to_array<std::string_view>(
    {model::operation_phase::kStarting,
     model::operation_phase::kCopying,
     model::operation_phase::kCopied,
     model::operation_phase::kVerifying,
     model::operation_phase::kVerified,
     model::operation_phase::kActivating,
     model::operation_phase::kSwitched,
     ""}
);

std::ptrdiff_t move_phase_rank(std::string_view phase) {
    return std::ranges::find(kMovePhases, phase) - kMovePhases.begin();
}

struct MoveRequest {
    /// Null for a cancellation.
    const model::Node* target{};
    bool force{};
    /// As in model::Operation.
    std::string until{};
    bool awaits_client{};
};
using AfterMoveStart = std::function<Outcome(const Context&, const std::string& operation)>;

Result<const model::HostVolume*> volume_to_move(
    const Request& request, const std::string& id, const Context& context
) {
    const model::HostVolume* volume = context.state.host_volume(namespace_of(request), id);
    if (volume == nullptr) {
        return fail(ErrorCode::NotFound, "volume not found");
    }
    return volume;
}

Result<const model::Node*> move_target(const Value& body, const Context& context) {
    const model::Node* target = node_by_id(context, text_member(body, "NodeID"));
    if (target == nullptr) {
        return fail(ErrorCode::InvalidArgument, "NodeID must be the full ID of a node");
    }
    return target;
}

/// Returns the volume's newest operation if it is a move, or null.
const model::Operation* last_move(const server::OperationList& list, const std::string& volume) {
    const model::Operation* last = list.last_of_volume(volume);
    return last != nullptr && last->type == model::kMoveOperation ? last : nullptr;
}

/// Lets a running move go further, or cancels it.
Outcome continue_move(
    const model::Operation& move,
    const MoveRequest& wanted,
    const Context& context,
    const AfterMoveStart& next
) {
    const bool cancels = wanted.target == nullptr;
    const bool goes_further = move_phase_rank(wanted.until) > move_phase_rank(move.until);
    if (cancels ? move.cancel_requested : !goes_further) {
        return next(context, move.id);
    }
    const auto change = [cancels, until = wanted.until](model::Operation& operation) {
        operation.cancel_requested = operation.cancel_requested || cancels;
        operation.until = until;
        operation.problem.clear();
    };
    return change_operation(move.id, context, change, [next, id = move.id](const Context& c) {
        return next(c, id);
    });
}

/// A volume may be in any phase without an operation, because an earlier release began its move or
/// the state was restored. The new operation continues from there.
Outcome begin_move(
    const model::HostVolume& volume,
    const MoveRequest& wanted,
    const Context& context,
    const AfterMoveStart& next
) {
    NL_TRY(const server::OperationList list, stored_operations(context));
    const model::Operation* last = last_move(list, volume.id);
    if (last != nullptr && server::is_running(*last) &&
        (wanted.target == nullptr || wanted.target->id.str() == last->target_id)) {
        return continue_move(*last, wanted, context, next);
    }
    const std::string target_id = wanted.target != nullptr      ? wanted.target->id.str()
                                  : volume.move_node_id.empty() ? volume.node_id
                                                                : volume.move_node_id;
    NL_TRY(
        model::Operation move,
        new_operation(
            model::kMoveOperation,
            model::operation_phase::kStarting,
            node_by_id(context, target_id),
            context
        )
    );
    move.target_id = target_id;
    move.target_name = move.target_name.empty() ? target_id : move.target_name;
    move.cancel_requested = wanted.target == nullptr;
    move.until = wanted.until;
    move.awaits_client = wanted.awaits_client;
    const auto volumes = server::volumes_moving_together(context.state, volume, target_id);
    for (const model::HostVolume* one : volumes) {
        move.volumes.push_back(
            {.original = *one, .status = std::string(model::operation_status::kRunning)}
        );
    }
    const AfterOperationWrite started = [next, id = move.id](const Context& c) {
        return next(c, id);
    };
    if (wanted.target == nullptr) {
        return add_operation(move, context, started);
    }
    for (std::string& warning : backup_warnings_for_move(volumes, *wanted.target, context)) {
        server::add_operation_message(move, {.text = std::move(warning), .warning = true});
    }
    // A conflict explains more than the checks of a volume that another operation is changing.
    NL_TRY_VOID(server::OperationList(list).add(move, context.wall));
    return check_volume_moves(
        volumes,
        *wanted.target,
        wanted.force,
        context,
        [move, started](const Context& c) { return add_operation(move, c, started); }
    );
}

// ---- the released routes

Response step_response(const model::Operation& move, bool is_done, std::int64_t copied_before) {
    const bool is_copied = move.phase == model::operation_phase::kCopied;
    const bool is_verifying = move.phase == model::operation_phase::kVerifying;
    const char* phase = move.phase == model::operation_phase::kCopying ? "copying"
                        : !move.job_id.empty() ? (is_copied ? "waiting" : "stopping")
                        : is_verifying         ? "verifying"
                                               : "";
    std::vector<std::string_view> warnings;
    for (const model::OperationMessage& message : move.messages) {
        if (message.warning && !server::is_running(move)) {
            warnings.push_back(message.text);
        }
    }
    return json_response(wire::write_json(Value(ValueMap{
        {"Done", is_done},
        {"Phase", phase},
        {"JobID", move.job_id},
        {"CopiedBytes", move.copied_bytes - copied_before},
        {"Warnings", fmt::format("{}", fmt::join(warnings, "\n"))},
    })));
}

/// Responds with the result of a finished move, once.
Outcome report_move_result(
    const model::Operation& move, bool cancels, std::int64_t copied_before, const Context& context
) {
    const Response response =
        cancels || move.status == model::operation_status::kComplete
            ? step_response(move, true, copied_before)
            : text_response(400, move.error.empty() ? "the move was cancelled" : move.error);
    return change_operation(
        move.id,
        context,
        [](model::Operation& operation) { operation.awaits_client = false; },
        [response](const Context&) -> Outcome { return response; }
    );
}

/// `copied_before` is set after the wait for a change.
Outcome report_move_progress(
    const std::string& id,
    const std::string& until,
    bool cancels,
    std::optional<std::int64_t> copied_before,
    const Context& context
) {
    NL_TRY(const server::OperationList list, stored_operations(context));
    const model::Operation* move = list.find(id);
    if (move == nullptr) {
        return text_response(503, "the move is no longer known: repeat the request");
    }
    const std::int64_t copied = copied_before.value_or(move->copied_bytes);
    if (!server::is_running(*move)) {
        return report_move_result(*move, cancels, copied, context);
    }
    // A rollback goes through the last phases too.
    const bool is_done = !cancels && !move->cancel_requested && move->error.empty() &&
                         move_phase_rank(move->phase) >= move_phase_rank(until);
    if (is_done || (copied_before && move->problem.empty())) {
        return step_response(*move, is_done, copied);
    }
    if (copied_before) {
        return text_response(503, move->problem);
    }
    Parked parked;
    parked.on =
        WaitChange{{watch_operations()}, context.state.index(), context.now + kMoveProgressWait};
    parked.resume = [id, until, cancels, copied](const Context& c, const WaitEnd&) {
        return report_move_progress(id, until, cancels, copied, c);
    };
    return parked;
}

Result<std::string> parse_move_goal(const std::string& text) {
    if (text.empty() || text == "moved") {
        return "";
    }
    if (text == "planned" || text == model::operation_phase::kCopied ||
        text == model::operation_phase::kVerified || text == model::operation_phase::kSwitched) {
        return text;
    }
    return fail(
        ErrorCode::InvalidArgument,
        "Until must be planned, copied, verified, switched or moved, not \"{}\"",
        text
    );
}

Outcome step_move(
    const model::HostVolume& volume, const MoveRequest& wanted, const Context& context
) {
    const bool cancels = wanted.target == nullptr;
    NL_TRY(const server::OperationList list, stored_operations(context));
    const model::Operation* last = last_move(list, volume.id);
    if (last == nullptr || !server::is_running(*last)) {
        if (last != nullptr && last->awaits_client &&
            (cancels ? last->cancel_requested
                     : !last->cancel_requested && last->target_id == wanted.target->id.str())) {
            return report_move_result(*last, cancels, last->copied_bytes, context);
        }
        if (volume.move_node_id.empty() && volume.stale_node_id.empty() &&
            (cancels || volume.node_id == wanted.target->id.str())) {
            return step_response({}, true, 0);
        }
    }
    return begin_move(
        volume,
        wanted,
        context,
        [until = wanted.until, cancels](const Context& c, const std::string& id) {
            return report_move_progress(id, until, cancels, std::nullopt, c);
        }
    );
}

}  // namespace

Outcome start_volume_move(const Request& request, const PathValues&, const Context& context) {
    NL_TRY(const Value body, body_object(request));
    NL_TRY(const auto* volume, volume_to_move(request, text_member(body, "VolumeID"), context));
    MoveRequest wanted{.force = bool_member(body, "Force")};
    if (!bool_member(body, "Cancel")) {
        NL_TRY(wanted.target, move_target(body, context));
    } else if (volume->move_node_id.empty() && volume->stale_node_id.empty()) {
        NL_TRY(const server::OperationList list, stored_operations(context));
        if (const auto* last = last_move(list, volume->id);
            last == nullptr || !server::is_running(*last)) {
            return fail(
                ErrorCode::InvalidArgument, "volume \"{}\" is not being moved", volume->name
            );
        }
    }
    return begin_move(*volume, wanted, context, [](const Context& c, const std::string& id) {
        return respond_with_operation(id)(c);
    });
}

Outcome advance_volume_move(
    const Request& request, const PathValues& path, const Context& context
) {
    NL_TRY(const model::HostVolume* volume, volume_to_move(request, path[0], context));
    NL_TRY(const Value body, body_object(request));
    NL_TRY(const std::string until, parse_move_goal(text_member(body, "Until")));
    NL_TRY(const model::Node* target, move_target(body, context));
    if (until != "planned") {
        return step_move(*volume, {target, bool_member(body, "Force"), until, true}, context);
    }
    Value::List volumes;
    for (const auto* one :
         server::volumes_moving_together(context.state, *volume, target->id.str())) {
        volumes.emplace_back(ValueMap{{"ID", one->id}, {"Name", one->name}});
    }
    return json_response(
        wire::write_json(Value(ValueMap{{"Done", true}, {"Volumes", std::move(volumes)}}))
    );
}

Outcome cancel_volume_move(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(const model::HostVolume* volume, volume_to_move(request, path[0], context));
    NL_TRY_VOID(parse_move_goal(text_param(request, "until")));
    return step_move(*volume, {.awaits_client = true}, context);
}

}  // namespace nl::api
