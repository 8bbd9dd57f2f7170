#include "agent/sessions/node_sessions.h"

#include "base/codec.h"
#include "io/clock.h"
#include "io/peer/gather_sends.h"
#include "protocol/server_list.h"
#include "telemetry/traces/alloc_trace.h"

#include <type_traits>
#include <utility>

namespace nl::agent {

/// The caller's handle for a node call.
class NodeSessions::Call final : public Running {
public:
    Call(NodeSessions& sessions, std::uint64_t call) : sessions_(sessions), call_(call) {}
    void credit(std::uint64_t bytes) override {
        sessions_.feed(server::CallGrant{.call = call_, .bytes = bytes});
    }
    void send(Bytes input) override {
        sessions_.feed(server::CallSend{.call = call_, .data = std::move(input)});
    }
    void cancel() override {
        sessions_.loop_.must_post([&sessions = sessions_, call = call_] {
            if (sessions.calls_.erase(call) > 0) {
                sessions.handle_(server::CallStop{.call = call});
            }
        });
    }

private:
    NodeSessions& sessions_;
    std::uint64_t call_;
};

/// Reads one connection's frames, one after another.
struct NodeSessions::Receiver {
    NodeSessions& sessions;
    std::shared_ptr<io::ServerSession> session;
    Admit admit;
    /// The node's introduction token.
    std::string token{};
    /// Set on the leader's loop before the first frame's closure runs there.
    server::SessionId id{};
    bool is_open = false;

    void take(const std::shared_ptr<Receiver>& self, io::Frame frame) {
        if (frame.id == protocol::kAsksForServers) {
            if (const auto list = sessions.server_list_.load()) {
                static_cast<void>(
                    session->send({.kind = protocol::kServerListFrame, .id = 0, .data = *list})
                );
            }
        }
        // A follower closes the session when it opens, so the list has to be sent first.
        if (!std::exchange(is_open, true)) {
            sessions.loop_.run_or_post([self] {
                self->id = server::SessionId(self->sessions.next_session_++);
                self->sessions.sessions_.emplace(self->id, self->session);
                self->sessions.handle_(server::NodeOpened{self->id});
            });
        }
        if (frame.kind == "intro") {
            token = std::move(frame.data);
            return;
        }
        if (frame.kind == "more") {
            if (auto more = decode<protocol::NodeMore>(frame.data)) {
                pass_on<server::NodeMoreFrame>(self, std::move(*more));
            } else {
                session->close(std::unexpected(more.error()));
            }
            return;
        }
        auto decoded = decode<protocol::NodeToServer>(frame.data);
        if (!decoded) {
            session->close(std::unexpected(decoded.error()));
            return;
        }
        if (decoded->hello) {
            if (const auto admitted = admit(decoded->hello->node, token); !admitted) {
                session->close(std::unexpected(admitted.error()));
                return;
            }
        }
        pass_on<server::NodeFrame>(self, std::move(*decoded));
    }

private:
    template <class Event, class Frame>
    void pass_on(const std::shared_ptr<Receiver>& self, Frame frame) {
        sessions.loop_.run_or_post([self, f = std::move(frame)]() mutable {
            if (self->sessions.sessions_.contains(self->id)) {
                if constexpr (std::is_same_v<Frame, protocol::NodeToServer>) {
                    self->sessions.times_.asked(self->id, f, io::now());
                }
                self->sessions.handle_(Event{.session = self->id, .frame = std::move(f)});
            }
        });
    }
};

io::SessionHandlers NodeSessions::open(std::shared_ptr<io::ServerSession> session, Admit admit) {
    auto receiver = std::make_shared<Receiver>(*this, session, std::move(admit));
    return {
        .on_frame = [receiver](io::Frame frame) { receiver->take(receiver, std::move(frame)); },
        .on_end =
            [this, receiver] {
                loop_.run_or_post([this, receiver] {
                    times_.closed(receiver->id);
                    if (sessions_.erase(receiver->id) > 0) {
                        handle_(server::NodeClosed{receiver->id});
                    }
                });
            }
    };
}

void NodeSessions::set_servers(std::vector<std::string> addresses) {
    server_list_ =
        std::make_shared<const Bytes>(encode(protocol::ServerList{std::move(addresses)}));
}

std::shared_ptr<Running> NodeSessions::call(
    const api::NodeSource& source, SourceHandlers handlers
) {
    const std::uint64_t call = next_call_++;
    loop_.must_post([this, call, target = source, h = std::move(handlers)]() mutable {
        calls_.emplace(call, std::move(h));
        handle_(server::CallOpen{
            .call = call,
            .node = target.node,
            .request = target.request,
            .patience = target.patience
        });
    });
    return std::make_shared<Call>(*this, call);
}

void NodeSessions::feed(server::LeaderEvent event) {
    loop_.must_post([this, e = std::move(event)]() mutable { handle_(std::move(e)); });
}

void NodeSessions::carry_out(server::LeaderEffects& effects) {
    loop_.assert_owner();
    // Send a registering node its response and its allocations in one write.
    const io::peer::GatherSends gather;
    const auto send = [this](server::SessionId to, const char* kind, Bytes data) {
        if (const auto found = sessions_.find(to); found != sessions_.end()) {
            static_cast<void>(found->second->send({.kind = kind, .id = 0, .data = std::move(data)})
            );
        }
    };
    for (const server::NodeSend& one : effects.send) {
        times_.answered(one.session, one.frame, io::now());
        Bytes frame = encode(one.frame);
        if (one.frame.allocs) {
            telemetry::mark_allocs(frame, *one.frame.allocs);
        }
        send(one.session, "node", std::move(frame));
    }
    for (const server::NodeSendMore& one : effects.send_more) {
        send(one.session, "more", encode(one.frame));
    }
    for (server::NodeRefuse& refuse : effects.refuse) {
        times_.closed(refuse.session);
        if (auto node = sessions_.extract(refuse.session); !node.empty()) {
            node.mapped()->close(std::unexpected(std::move(refuse.reason)));
        }
    }
    for (server::CallOutput& output : effects.call_output) {
        if (const auto found = calls_.find(output.call); found != calls_.end()) {
            found->second.on_input(api::Item{std::move(output.data)});
        }
    }
    for (server::CallFinished& finished : effects.call_finished) {
        if (auto node = calls_.extract(finished.call); !node.empty()) {
            node.mapped().on_input(api::SourceEnded{std::move(finished.result)});
        }
    }
}

void NodeSessions::clear() {
    loop_.assert_owner();
    sessions_.clear();
    times_.clear();
    calls_.clear();
}

}  // namespace nl::agent
