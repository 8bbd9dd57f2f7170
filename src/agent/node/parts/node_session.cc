#include "agent/node/parts/node_session.h"

#include "agent/config/node_introduction.h"
#include "io/clock.h"
#include "io/log.h"
#include "protocol/server_list.h"
#include "telemetry/traces/alloc_trace.h"

#include <algorithm>
#include <future>
#include <utility>

namespace nl::agent {
namespace {

/// How often a connected node refreshes its list of servers.
constexpr Duration kServerListInterval = seconds(30);

void log_unreadable_frame(const Error& error) {
    io::log_warn("client", "failed to decode a frame from the server: {}", error.message);
}

}  // namespace

void NodeSession::open() {
    intro_token_ = introduction_token(setup_->options.config, setup_->state_dir);
}

Result<void> NodeSession::start(std::function<void()> on_lost) {
    on_lost_ = std::move(on_lost);
    // Create the client on the loop, because events may arrive before start() returns.
    std::promise<Result<void>> started;
    loop_->post([this, &started] {
        configured_servers_ = setup_->options.servers;
        auto client = io::NodeClient::start(
            {.servers = setup_->options.servers, .tls = setup_->options.tls},
            {.on_connect = [this](const std::string& server) { connected(server); },
             .on_frame = [this](const io::Frame& frame) { received(frame); },
             .on_disconnect = [this](
                                  const std::string& server, const Error& error
                              ) { disconnected(server, error); }}
        );
        if (!client) {
            started.set_value(std::unexpected(client.error()));
            return;
        }
        const std::lock_guard lock(client_mutex_);
        client_ = std::move(*client);
        started.set_value({});
    });
    return started.get_future().get();
}

void NodeSession::stop() {
    // Detach the client on the loop, but destroy it here because its callbacks may be slow.
    std::promise<std::unique_ptr<io::NodeClient>> taken;
    loop_->post([this, &taken] {
        const std::lock_guard lock(client_mutex_);
        taken.set_value(std::move(client_));
    });
    taken.get_future().get().reset();
}

void NodeSession::send(const protocol::NodeToServer& frame) {
    std::uint64_t id = 0;
    if (frame.hello || frame.heartbeat) {
        const std::lock_guard lock(status_mutex_);
        if (frame.hello || io::now() - servers_asked_at_ >= kServerListInterval) {
            servers_asked_at_ = io::now();
            id = protocol::kAsksForServers;
        }
    }
    if (frame.hello && !intro_token_.empty()) {
        send_frame({.kind = "intro", .id = std::exchange(id, 0), .data = intro_token_});
    }
    send_frame({.kind = "node", .id = id, .data = encode(frame)});
}

void NodeSession::send(const protocol::NodeMore& frame) {
    send_frame({.kind = "more", .id = 0, .data = encode(frame)});
}

void NodeSession::send_frame(io::Frame frame) {
    const std::shared_lock lock(client_mutex_);
    if (client_) {
        static_cast<void>(client_->send(std::move(frame)));
    }
}

void NodeSession::set_servers(std::vector<std::string> servers) {
    loop_->post([this, known = std::move(servers)]() mutable {
        configured_servers_ = std::move(known);
        apply_servers();
    });
}

void NodeSession::apply_servers() {
    // Configured addresses come first, because the advertised ones may be unreachable from here.
    std::vector<std::string> all = configured_servers_;
    for (const std::string& address : learned_servers_) {
        if (std::ranges::find(all, address) == all.end()) {
            all.push_back(address);
        }
    }
    if (client_) {
        client_->set_servers(std::move(all));
    }
}

void NodeSession::learn_servers(const Bytes& data) {
    auto list = decode<protocol::ServerList>(data);
    if (!list) {
        log_unreadable_frame(list.error());
        return;
    }
    loop_->post([this, addresses = std::move(list->addresses)]() mutable {
        if (addresses != learned_servers_) {
            learned_servers_ = std::move(addresses);
            apply_servers();
        }
    });
}

NodeSession::Status NodeSession::status() const {
    const std::lock_guard lock(status_mutex_);
    return status_;
}

void NodeSession::connected(const std::string& server) {
    {
        const std::lock_guard lock(status_mutex_);
        status_.server = server;
    }
    loop_->feed(client::SessionUp{});
    if (setup_->options.on_session_change) {
        setup_->options.on_session_change();
    }
}

void NodeSession::received(const io::Frame& frame) {
    if (frame.kind == protocol::kServerListFrame) {
        learn_servers(frame.data);
        return;
    }
    if (frame.kind == "more") {
        auto more = decode<protocol::ServerMore>(frame.data);
        if (!more) {
            log_unreadable_frame(more.error());
            return;
        }
        loop_->feed(client::FromServerMore{std::move(*more)});
        return;
    }
    auto decoded = decode<protocol::ServerToNode>(frame.data);
    if (!decoded) {
        log_unreadable_frame(decoded.error());
        return;
    }
    if (decoded->registered || decoded->heartbeat_ack) {
        const std::lock_guard lock(status_mutex_);
        status_.problem = {};
        status_.heartbeat_at = io::now();
        status_.heartbeat_ttl = decoded->registered ? decoded->registered->heartbeat_ttl
                                                    : decoded->heartbeat_ack->heartbeat_ttl;
    }
    if (decoded->allocs && telemetry::Tracer::active() != nullptr) {
        telemetry::learn_traces(frame.data, *traces_);
    }
    loop_->feed(client::FromServer{std::move(*decoded)});
}

void NodeSession::disconnected(const std::string& server, const Error& error) {
    bool was_up = false;
    {
        const std::lock_guard lock(status_mutex_);
        was_up = !status_.server.empty();
        status_.server.clear();
        // Do not log leader redirects or repeated errors.
        if (error.code != ErrorCode::NotLeader && status_.problem.message != error.message) {
            status_.problem = error;
            io::log_warn(
                "client",
                "{} {}: {}",
                was_up ? "lost the connection to" : "failed to connect to",
                server,
                error.message
            );
        }
    }
    if (was_up) {
        on_lost_();
    }
    loop_->feed(client::SessionDown{error.message});
    if (was_up && setup_->options.on_session_change) {
        setup_->options.on_session_change();
    }
}

}  // namespace nl::agent
