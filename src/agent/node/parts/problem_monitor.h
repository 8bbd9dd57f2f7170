#pragma once
// Repeats the machine checks of `doctor` on a running node, and restores the bridge network.
// It has its own thread, because it waits for the firewall tools.

#include "agent/config/config.h"
#include "drivers/diagnosis/machine_checks.h"
#include "io/loop.h"

#include <functional>
#include <vector>

namespace nl::agent {

/// Returns the checks for a node with this configuration. Errors: InvalidArgument.
Result<drivers::MachineCheckOptions> node_check_options(
    const ClientConfig& config, const std::string& data_dir
);

class ProblemMonitor {
public:
    /// The functions are called on the monitor's thread.
    struct Options {
        drivers::MachineCheckOptions checks;
        /// The block `plugin "devices"`.
        ValueMap devices;
        std::function<Result<void>()> repair_network;
        /// Returns what other parts of the node report.
        std::function<std::vector<model::NodeProblem>()> other_problems;
        std::function<StringMap()> docker_attributes;
        /// Receives the node attributes that describe the problems, whenever they change.
        std::function<void(StringMap)> on_change;
    };

    explicit ProblemMonitor(Options options) : options_(std::move(options)) {}

    /// Runs only the fast checks, for the node's first registration. Call before start().
    StringMap initial_attributes();
    void start();
    void stop() { loop_.stop(); }

private:
    std::vector<model::NodeProblem> fast_checks() const;
    void check();
    void remember(std::vector<model::NodeProblem> problems);

    Options options_;
    std::vector<model::NodeProblem> reported_;
    std::vector<model::NodeProblem> slow_results_;
    Instant slow_checks_due_;
    io::EventLoop loop_{{.name = "node-checks"}};
};

}  // namespace nl::agent
