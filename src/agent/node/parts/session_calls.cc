#include "agent/node/parts/session_calls.h"

#include "agent/publishing/access_log.h"
#include "agent/publishing/balancer_process.h"
#include "drivers/engine/driver.h"
#include "io/clock.h"
#include "protocol/engine_calls.h"
#include "wire/value_json.h"

#include <utility>

namespace nl::agent {
namespace {

Result<void> check_remote_exec(const NodeSetup& setup) {
    if (setup.options.config.disable_remote_exec.value_or(false)) {
        return fail(
            ErrorCode::PermissionDenied,
            "Permission denied: remote exec is disabled on this node (client.disable_remote_exec)"
        );
    }
    return {};
}

}  // namespace

void SessionCalls::open() {
    const auto on_item = [this](std::uint64_t call, Bytes item) {
        send_item(call, std::move(item));
    };
    const auto on_end = [this](std::uint64_t call, const Result<void>& result) {
        end_call(call, result);
    };
    agent_calls_ = std::make_unique<AgentCalls>(
        needs_.loop->event_loop(),
        AgentCalls::Options{
            .data_dir = needs_.setup->options.data_dir, .on_item = on_item, .on_end = on_end
        }
    );
    reads_ = std::make_unique<drivers::Reads>(drivers::Reads::Options{
        .alloc_root = needs_.setup->alloc_dir,
        .on_item = on_item,
        .on_end = on_end,
        .task_is_dead = [this](
                            const Uuid& alloc, const std::string& task
                        ) { return needs_.tasks->is_dead(alloc, task); },
        .alloc_usage = [this](
                           const Uuid& alloc, const std::string& task
                       ) { return needs_.usage->of(alloc, task); },
        .usage_history = [this](
                             const auto& ids, const auto& each
                         ) { needs_.usage->for_each_history(ids, each); },
        .exec = [this](
                    const Uuid& alloc,
                    const std::string& task,
                    const client::ExecSpec& spec,
                    client::ExecHandlers handlers
                ) -> Result<std::unique_ptr<client::ExecProcess>> {
            NL_TRY_VOID(check_remote_exec(*needs_.setup));
            return needs_.programs->exec(alloc, task, spec, std::move(handlers));
        },
        .wall = [] { return io::wall_now(); },
        .outputs =
            [this](const auto& request, const auto& send) { return serve_outputs(request, send); },
        .kept_logs = [this](const Uuid& alloc
                     ) { return needs_.storage->logs().retained_dir(alloc); },
        .were_logs_deleted = [this](const Uuid& alloc
                             ) { return needs_.storage->logs().deleted().contains(alloc); },
        .find_kept = [this](const protocol::CallRequest& asked
                     ) { return needs_.storage->logs().find(asked); },
        .listening = std::bind_front(&TaskUsage::listening, needs_.usage),
        .recorded_usage = std::bind_front(&UsageRecorder::query, needs_.history),
        .open_stream = [this](const protocol::CallRequest& request, client::ExecHandlers handlers)
            -> Result<std::unique_ptr<client::ExecProcess>> {
            NL_TRY_VOID(check_remote_exec(*needs_.setup));
            return needs_.programs->open_stream(request, std::move(handlers));
        }
    });
}

void SessionCalls::cancel_reads() {
    if (reads_) {
        reads_->cancel_all();
    }
}

void SessionCalls::session_lost() {
    reads_->cancel_all();
    needs_.loop->post([this] { agent_calls_->cancel_all(); });
}

void SessionCalls::serve(const client::ReadCall& read) {
    if (read.request.method == protocol::kAccessLog) {
        send_item(
            read.call,
            encode(read_access_log(needs_.setup->state_dir + kBalancerDirectory, read.request))
        );
        end_call(read.call, {});
        return;
    }
    if (read.request.method == protocol::kEngineCall) {
        serve_engine(read);
        return;
    }
    if (!serve_volume(read) && !agent_calls_->serve(read.call, read.request)) {
        reads_->open(read.call, read.request);
    }
}

void SessionCalls::cancel(const protocol::CallCancel& cancel) {
    reads_->cancel(cancel.call);
    agent_calls_->cancel(cancel.call);
}

void SessionCalls::credit(const protocol::Credit& credit) {
    reads_->credit(credit.call, credit.bytes);
    agent_calls_->credit(credit.call, credit.bytes);
}

void SessionCalls::input(protocol::CallInput input) {
    reads_->input(input.call, std::move(input.data));
}

bool SessionCalls::serve_volume(const client::ReadCall& read) {
    const protocol::CallMethod method = read.request.method;
    if (method == protocol::kVolumeCall) {
        const auto reply = [this, call = read.call](Result<protocol::VolumeReply> result) {
            if (result) {
                send_item(call, encode(*result));
            }
            end_call(call, result ? Result<void>{} : std::unexpected(result.error()));
        };
        if (auto step = decode<protocol::VolumeCall>(read.request.path)) {
            needs_.storage->volumes().serve(std::move(*step), reply);
        } else {
            reply(std::unexpected(step.error()));
        }
        return true;
    }
    if (method != protocol::CallMethod::VolumeCreate &&
        method != protocol::CallMethod::VolumeRegister &&
        method != protocol::CallMethod::VolumeDelete) {
        return false;
    }
    auto volume = decode<model::HostVolume>(read.request.path);
    if (!volume) {
        end_call(read.call, std::unexpected(volume.error()));
        return true;
    }
    const auto done = [this, call = read.call](Result<protocol::VolumeAnswer> response) {
        if (response) {
            send_item(call, encode(*response));
        }
        end_call(call, response ? Result<void>{} : std::unexpected(response.error()));
    };
    drivers::HostVolumes& volumes = needs_.storage->volumes();
    if (method == protocol::CallMethod::VolumeCreate) {
        volumes.create(std::move(*volume), done);
    } else if (method == protocol::CallMethod::VolumeRegister) {
        volumes.register_one(std::move(*volume), done);
    } else {
        volumes.remove(std::move(*volume), done);
    }
    return true;
}

void SessionCalls::serve_engine(const client::ReadCall& read) {
    auto* docker = dynamic_cast<drivers::EngineDriver*>(needs_.drivers->registry().find("docker"));
    if (docker == nullptr) {
        end_call(read.call, fail(ErrorCode::NotFound, "the node has no docker driver"));
        return;
    }
    docker->inspector().inspect(
        wire::parse_json(read.request.path).value_or(Value()),
        [this, call = read.call](const Result<Value>& answer) {
            if (answer) {
                send_item(call, wire::write_json(*answer));
            }
            end_call(call, answer ? Result<void>{} : std::unexpected(answer.error()));
        }
    );
}

Result<void> SessionCalls::serve_outputs(
    const protocol::CallRequest& request, const std::function<bool(Bytes)>& send
) const {
    drivers::Outputs& outputs = needs_.storage->outputs();
    if (request.method != protocol::kOutputKeep) {
        return outputs.serve(request, send);
    }
    const std::string directory = fmt::format("{}/{}", needs_.setup->alloc_dir, request.alloc_id);
    NL_TRY(std::string kept, outputs.retry_upload(request.alloc_id, directory));
    send(std::move(kept));
    return {};
}

void SessionCalls::send_item(std::uint64_t call, Bytes item) const {
    protocol::NodeToServer frame;
    frame.call_data = protocol::CallData{.call = call, .data = std::move(item)};
    needs_.session->send(frame);
}

void SessionCalls::end_call(std::uint64_t call, const Result<void>& result) const {
    // The state machine tracks open calls, and sends CallEnd after the preceding data.
    needs_.loop->feed(client::ReadEnded{call, result});
}

}  // namespace nl::agent
