// Handles API calls to a node and its allocations, either directly or through Effects::reads.
#include "client/lifecycle/signals.h"
#include "client/node.h"
#include "model/allocation/task_event_words.h"
#include "model/answers/node_answers.h"
#include "protocol/access_log_calls.h"
#include "protocol/engine_calls.h"
#include "protocol/node_session.h"
#include "protocol/output_calls.h"
#include "protocol/usage_calls.h"
#include "protocol/volume_calls.h"
#include "request/remote_errors.h"

#include <fmt/format.h>

#include <utility>

namespace nl::client {
namespace {

/// Recovery can take a long time if the engine is unreachable, and a late signal is useless.
constexpr Duration kCallAwaitsRecovery = seconds(20);

}  // namespace

void Node::end_call(std::uint64_t call, const Result<void>& result, Effects& out) {
    protocol::NodeToServer frame;
    frame.call_end.ensure().call = call;
    if (!result) {
        frame.call_end->error = static_cast<std::uint64_t>(result.error().code) + 1;
        frame.call_end->message = result.error().message;
        frame.call_end->reason = request::reason_name(result.error().reason);
    }
    out.send.push_back(std::move(frame));
}

void Node::answer(std::uint64_t call, Bytes item, Effects& out) {
    protocol::NodeToServer frame;
    frame.call_data.ensure().call = call;
    frame.call_data->data = std::move(item);
    out.send.push_back(std::move(frame));
}

Result<void> Node::check_call(const protocol::CallRequest& request) {
    if (protocol::is_output_store_call(request.method) || request.method == protocol::kVolumeCall ||
        request.method == protocol::kAccessLog || request.method == protocol::kEngineCall ||
        request.method == protocol::kUsageCall) {
        return {};
    }
    using enum protocol::CallMethod;
    switch (request.method) {
        case VolumeCreate:
        case VolumeRegister:
        case VolumeDelete:
        case UsageHistory:
        case KeptLogs:
        case HostStats:
        case Metadata:
        case SetMetadata:
        case AgentLog:
        case AgentHost:
        case Profile:
            return {};
        case Gc:
            if (request.alloc_id.is_nil()) {
                return {};
            }
            break;
        case FsList:
        case FsStat:
        case FsReadAt:
        case FsStream:
        case FsCat:
        case Logs:
        case AllocStats:
        case Restart:
        case Signal:
        case Pause:
        case Exec:
        case Checks:
            break;
    }
    const AllocRunner* r = runner(request.alloc_id);
    if (r == nullptr && request.method == Logs) {
        // The logs may have been retained.
        return {};
    }
    if (r == nullptr) {
        return fail(
            ErrorReason::UnknownAllocation,
            ErrorCode::NotFound,
            "Unknown allocation \"{}\"",
            request.alloc_id
        );
    }
    if (request.method == Logs || request.method == Exec) {
        if (!r->has_task(request.task)) {
            return fail(ErrorCode::InvalidArgument, "unknown task name \"{}\"", request.task);
        }
    }
    if (request.method == Logs) {
        if (!r->task_started(request.task)) {
            const std::string why = model::failure_reason(r->status().task_states.at(request.task));
            return fail(
                ErrorCode::NotFound,
                "task \"{}\" not started yet. No logs available{}",
                request.task,
                why.empty() ? "" : ": " + why
            );
        }
    }
    return {};
}

bool Node::awaits_recovery(const protocol::CallRequest& request) {
    using enum protocol::CallMethod;
    const AllocRunner* r = runner(request.alloc_id);
    return (request.method == Signal || request.method == Pause || request.method == AllocStats) &&
           r != nullptr && r->recovers();
}

void Node::serve_or_defer(const protocol::Call& call, Effects& out) {
    if (awaits_recovery(call.request) && deferred_calls_.size() < protocol::kMaxOpenCalls) {
        deferred_calls_.push_back({call, now_.instant + kCallAwaitsRecovery});
    } else {
        serve(call, out);
    }
}

void Node::serve_deferred(Effects& out) {
    for (DeferredCall& one : std::exchange(deferred_calls_, {})) {
        if (now_.instant < one.until && awaits_recovery(one.call.request)) {
            deferred_calls_.push_back(std::move(one));
        } else {
            serve(one.call, out);
        }
    }
}

void Node::serve(const protocol::Call& call, Effects& out) {
    const protocol::CallRequest& request = call.request;
    if (request.method == protocol::kCsiCall) {
        serve_csi(call, out);
        return;
    }
    if (auto ok = check_call(request); !ok) {
        end_call(call.call, ok, out);
        return;
    }
    if (request.method == protocol::CallMethod::Checks) {
        for (const model::CheckQueryResult& result : runner(request.alloc_id)->check_results()) {
            answer(call.call, encode(result), out);
        }
        end_call(call.call, {}, out);
        return;
    }
    RunnerContext c = context(out);
    using enum protocol::CallMethod;
    switch (request.method) {
        case Metadata:
        case SetMetadata:
            serve_meta(call, out);
            return;
        case Restart:
            serve_restart(call, out);
            return;
        case Signal: {
            AllocRunner& r = *runner(request.alloc_id);
            const auto number =
                parse_targeted_signal(request.signal.empty() ? "SIGTERM" : request.signal);
            end_call(
                call.call,
                number ? r.signal(c, request.task, *number) : std::unexpected(number.error()),
                out
            );
            after(r, out);
            return;
        }
        case Pause: {
            AllocRunner& r = *runner(request.alloc_id);
            end_call(call.call, r.pause(c, request.task, request.schedule_state), out);
            after(r, out);
            return;
        }
        case Gc:
            end_call(call.call, collect(request.alloc_id, out), out);
            return;
        case FsList:
        case FsStat:
        case FsReadAt:
        case FsStream:
        case Logs:
        case AllocStats:
        case HostStats:
        case FsCat:
        case Exec:
        case Checks:
        case AgentLog:
        case AgentHost:
        case Profile:
        case VolumeCreate:
        case VolumeRegister:
        case VolumeDelete:
        case UsageHistory:
        case KeptLogs:
            break;
    }
    open_read(call, out);
}

void Node::serve_restart(const protocol::Call& call, Effects& out) {
    const protocol::CallRequest& request = call.request;
    AllocRunner& r = *runner(request.alloc_id);
    RunnerContext c = context(out);
    const std::uint64_t id = ++last_restart_id_;
    const auto accepted =
        r.request_restart(c, {id, {request.task, request.all_tasks, request.no_shutdown_delay}});
    if (accepted) {
        restart_calls_.emplace(id, call.call);
    } else {
        end_call(call.call, accepted, out);
    }
    after(r, out);
}

void Node::answer_restarts(AllocRunner& r, Effects& out) {
    for (const RestartResult& one : r.take_restart_results()) {
        if (const auto waiting = restart_calls_.extract(one.id); !waiting.empty()) {
            end_call(waiting.mapped(), one.result, out);
        }
    }
}

Result<void> Node::collect(const Uuid& alloc, Effects& out) {
    if (alloc.is_nil()) {
        collect_garbage(0, out);
    } else if (runner(alloc)->settled() && runner(alloc)->keeps_disk() &&
               !runner(alloc)->has_superseded_disk()) {
        return fail(
            ErrorCode::FailedPrecondition,
            "allocation \"{}\" has a sticky disk that its job still needs",
            alloc
        );
    } else if (runner(alloc)->settled()) {
        remove_now(alloc, out);
        release_held(alloc, out);
    } else {
        return fail(ErrorCode::FailedPrecondition, "allocation \"{}\" is still running", alloc);
    }
    return {};
}

void Node::open_read(const protocol::Call& call, Effects& out) {
    const protocol::CallRequest& request = call.request;
    if (open_calls_.size() >= protocol::kMaxOpenCalls) {
        end_call(
            call.call,
            fail(
                ErrorCode::ResourceExhausted,
                "too many concurrent requests to this node (limit {})",
                protocol::kMaxOpenCalls
            ),
            out
        );
        return;
    }
    open_calls_.insert(call.call);
    out.reads.push_back(
        {call.call,
         request,
         request.method == protocol::CallMethod::AllocStats ? running_tasks(request.alloc_id)
                                                            : std::vector<TaskId>{}}
    );
}

void Node::handle(const ReadEnded& event, Effects& out) {
    if (open_calls_.erase(event.call) > 0) {
        end_call(event.call, event.result, out);
    }
}

void Node::serve_meta(const protocol::Call& call, Effects& out) {
    const protocol::CallRequest& request = call.request;
    if (request.method == protocol::CallMethod::SetMetadata) {
        auto& dynamic = options_.dynamic_meta;
        if (dynamic.size() + request.set.size() + request.unset.size() > kDynamicMetaMax) {
            end_call(
                call.call,
                fail(
                    ErrorCode::InvalidArgument,
                    "a node's dynamic metadata may have at most {} keys",
                    kDynamicMetaMax
                ),
                out
            );
            return;
        }
        for (const auto& [key, value] : request.set) {
            dynamic.insert_or_assign(key, value);
        }
        for (const std::string& key : request.unset) {
            // A configured key is masked, and a purely dynamic key is deleted.
            if (options_.node.meta.contains(key)) {
                dynamic.insert_or_assign(key, std::nullopt);
            } else {
                dynamic.erase(key);
            }
        }
        out.state.push_back(
            {std::string(kMetaKey), encode(MetaRecord{dynamic}), env::Durability::Power}
        );
        lay_meta();
        say_hello(out);
    }
    model::NodeMetaResponse response;
    response.meta = node_.meta;
    response.dynamic = options_.dynamic_meta;
    response.static_ = options_.node.meta;
    protocol::NodeToServer frame;
    frame.call_data = protocol::CallData{.call = call.call, .data = encode(response)};
    out.send.push_back(std::move(frame));
    end_call(call.call, {}, out);
}

}  // namespace nl::client
