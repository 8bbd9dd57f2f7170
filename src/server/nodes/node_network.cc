// Connects the private network's controller to the sessions of the nodes.

#include "server/network/controller.h"
#include "server/nodes/node_streams.h"
#include "state/commands/eval.h"
#include "state/queries/network.h"

namespace nl::server {

void NodeStreams::network_message(SessionId id, const Bytes& message, const Now&) {
    if (!network_) {
        network_ = std::make_shared<NetworkController>();
    }
    if (auto decoded = decode<overlay::NodeMessage>(message)) {
        network_->receive(sessions_.at(id).node, std::move(*decoded));
    }
}

void NodeStreams::advance_network(const Now& at) {
    if (!network_) {
        if (!state::has_private_network(at.snapshot)) {
            return;
        }
        network_ = std::make_shared<NetworkController>();
    }
    NetworkController::Output output = network_->advance(at.snapshot, at.now, at.wall);
    if (output.invite) {
        for (const auto& [node, session] : by_node_) {
            output.send.emplace_back(node, encode(overlay::Update{.resync = true}));
        }
    }
    for (auto& [node, message] : output.send) {
        if (const auto session = by_node_.find(node);
            session != by_node_.end() && sessions_.at(session->second).stage == Stage::Live) {
            protocol::ServerMore frame;
            frame.network = std::move(message);
            send_more(session->second, std::move(frame));
        }
    }
    if (output.write) {
        network_tag_ = next_tag_++;
        out_.commands.emplace_back(
            network_tag_, state::make_command(*output.write, at.wall, at.rng.next())
        );
    }
    if (const state::commands::EvalUpsert restarts{
            network_->take_restarts(at.snapshot, at.now, at.wall, at.rng)
        };
        !restarts.evals.empty()) {
        out_.commands.emplace_back(
            next_tag_++, state::make_command(restarts, at.wall, at.rng.next())
        );
    }
}

}  // namespace nl::server
