#include "agent/server/server_backend.h"

#include "agent/http/rpc_sink.h"
#include "agent/log_file.h"
#include "agent/server/download.h"
#include "agent/sessions/node_calls.h"

#include <utility>

namespace nl::agent {
namespace {

std::function<void(Result<Outcome>)> adapt_applied_callback(
    std::function<void(Result<api::Applied>)> done
) {
    return [callback = std::move(done)](Result<Outcome> outcome) {
        if (!outcome) {
            callback(std::unexpected(outcome.error()));
            return;
        }
        callback(api::Applied{
            .index = outcome->index,
            .result = outcome->result,
            .conflict_index = outcome->conflict_index,
            .state_after = std::move(outcome->state_after)
        });
    };
}

}  // namespace

void ServerBackend::propose(
    const state::Command& command, std::function<void(Result<api::Applied>)> done
) {
    parts_.consensus.propose(encode(command), true, adapt_applied_callback(std::move(done)));
}

void ServerBackend::propose_or_reject(
    const state::Command& command, std::function<void(Result<api::Applied>)> done
) {
    parts_.consensus.propose(encode(command), false, adapt_applied_callback(std::move(done)));
}

std::function<void()> ServerBackend::watch(
    std::vector<state::WatchKey> keys, Index seen, std::function<void()> woken
) {
    return parts_.consensus.watch(std::move(keys), seen, std::move(woken));
}

void ServerBackend::confirm_read(std::function<void(Result<Instant>)> done) {
    parts_.consensus.confirm_read(std::move(done));
}

std::shared_ptr<Running> ServerBackend::open(
    const api::StreamSource& source, SourceHandlers handlers
) {
    if (const auto* node = std::get_if<api::NodeSource>(&source)) {
        return parts_.leading.duties().nodes().call(*node, std::move(handlers));
    }
    if (const auto* several = std::get_if<api::NodeSources>(&source)) {
        return open_all(*this, *several, std::move(handlers));
    }
    if (std::holds_alternative<api::LogSource>(source) ||
        std::holds_alternative<api::LogHistory>(source)) {
        return open_own_log(source, std::move(handlers));
    }
    if (const auto* download = std::get_if<api::DownloadSource>(&source)) {
        return open_download(*download, std::move(handlers));
    }
    return parts_.events.subscribe(std::get<api::EventSource>(source).from, std::move(handlers));
}

void ServerBackend::server_call(api::WaitServer call, ServerReply done) {
    parts_.calls.answer(std::move(call), std::move(done));
}

std::function<void()> ServerBackend::forward(
    const std::string& address, const api::Request& request, ForwardHandlers handlers
) {
    if (stopping_) {
        // Prevent retries during shutdown.
        handlers.on_done(fail(ErrorCode::Cancelled, "the server is stopping"));
        return [] {};
    }
    return forward_request(
        parts_.peers,
        address,
        request,
        std::move(handlers),
        server_name(parts_.regions.region_of(address))
    );
}

void ServerBackend::control(
    const std::string& address,
    const ForwardControl& control,
    std::function<void(Result<void>)> done
) {
    send_control(
        parts_.peers,
        address,
        control,
        std::move(done),
        server_name(parts_.regions.region_of(address))
    );
}

std::vector<std::string> ServerBackend::region_servers(const std::string& region) {
    return parts_.regions.servers(region);
}

void ServerBackend::note_region_server(const std::string& address, bool reached) {
    parts_.regions.note_server(address, reached);
}

}  // namespace nl::agent
