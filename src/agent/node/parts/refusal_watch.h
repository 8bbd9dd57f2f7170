#pragma once
// Keeps the node's list of what its defaults would refuse (agent/config/refusals.h) up to date.

#include "agent/config/refusals.h"
#include "agent/node/parts/node_setup.h"

#include <memory>
#include <mutex>
#include <optional>
#include <vector>

namespace nl::agent {

class RefusalWatch {
public:
    /// `setup` must outlive this object.
    explicit RefusalWatch(const NodeSetup& setup) : setup_(&setup) {}

    /// Returns the list for the servers' last response, and asks them again without waiting. Call
    /// it from one thread.
    std::vector<model::NodeProblem> problems();

private:
    /// A response may arrive after this object is gone.
    struct Inbox {
        std::mutex mutex;
        std::optional<api::Response> response;
    };
    void request_needs();

    const NodeSetup* setup_;
    std::shared_ptr<Inbox> inbox_{std::make_shared<Inbox>()};
    std::vector<model::NodeProblem> problems_;
    Instant next_request_{};
};

}  // namespace nl::agent
