#pragma once
// Finds out whether a server's own firewall blocks the port to which other machines connect.

#include "agent/config/config.h"
#include "api/context.h"
#include "model/node_problems.h"

#include <functional>
#include <string>
#include <vector>

namespace nl::agent {

/// Use it on one thread, which may wait for the firewall tools.
class ClusterPortCheck {
public:
    /// `name` is the agent's, and `read_cluster` returns its server's current view.
    ClusterPortCheck(
        const Config& config, std::string name, std::function<api::Context()> read_cluster
    );

    /// Returns an error while the port is blocked and the cluster has another machine. The result
    /// may be half a minute old.
    std::vector<model::NodeProblem> problems(Instant now);

private:
    std::int64_t port_;
    bool is_ignored_{};
    std::string name_;
    std::function<api::Context()> read_cluster_;
    std::vector<model::NodeProblem> found_;
    Instant due_;
};

}  // namespace nl::agent
