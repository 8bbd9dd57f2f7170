// What runs for the API until somebody ends it: calls on nodes, which go through the leader's loop,
// the agent's own log and the event stream.
#include "agent/leader/node_calls.h"
#include "agent/log_file.h"
#include "agent/server/server_host.h"

#include <utility>

namespace nl::agent {

std::shared_ptr<Running> ServerHost::open(
    const api::StreamSource& source, SourceHandlers handlers
) {
    if (const auto* node = std::get_if<api::NodeSource>(&source)) {
        return duties_->nodes().call(*node, std::move(handlers));
    }
    if (const auto* several = std::get_if<api::NodeSources>(&source)) {
        return open_all(*this, *several, std::move(handlers));
    }
    if (std::holds_alternative<api::LogSource>(source) ||
        std::holds_alternative<api::LogHistory>(source)) {
        return open_own_log(source, std::move(handlers));
    }
    return events_.subscribe(std::get<api::EventSource>(source).from, std::move(handlers));
}

}  // namespace nl::agent
