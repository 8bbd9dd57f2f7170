#include "agent/cluster_port_check.h"

#include "agent/config/addresses/addresses.h"
#include "base/strings.h"
#include "drivers/diagnosis/machine_checks.h"

#include <algorithm>
#include <utility>

namespace nl::agent {
namespace {

constexpr Duration kClusterPortCheckInterval = seconds(30);
constexpr const char* kClosedPortsProblem = "firewall-ports";
constexpr const char* kClusterPortProblem = "firewall-cluster-port";

std::string_view without_port(std::string_view address) {
    return address.substr(0, address.rfind(':'));
}

/// A machine that is down counts too, because the firewall may be what keeps it away.
bool has_other_machine(const api::Context& context, const std::string& name) {
    const api::Peer* self = context.cluster.peer(context.cluster.self);
    const std::string_view host = self != nullptr ? without_port(self->address) : "";
    if (host.empty() || host.starts_with("127.") || host == "[::1]") {
        return false;
    }
    for (const model::Node& node : context.state.nodes()) {
        if (node.name != name && without_port(node.http_addr) != host) {
            return true;
        }
    }
    return std::ranges::any_of(context.cluster.peers, [&](const api::Peer& peer) {
        return without_port(peer.address) != host;
    });
}

}  // namespace

ClusterPortCheck::ClusterPortCheck(
    const Config& config, std::string name, std::function<api::Context()> read_cluster
)
    : port_(port_of(config, &PortsConfig::rpc, kRpcPort)),
      name_(std::move(name)),
      read_cluster_(std::move(read_cluster)) {
    if (config.client && config.client->options.contains("doctor.ignore")) {
        for (const std::string_view ignored :
             strings::split(config.client->options.at("doctor.ignore"), ",")) {
            is_ignored_ = is_ignored_ || strings::trim(ignored) == kClosedPortsProblem ||
                          strings::trim(ignored) == kClusterPortProblem;
        }
    }
}

std::vector<model::NodeProblem> ClusterPortCheck::problems(Instant now) {
    if (is_ignored_ || port_ == 0 || now < due_) {
        return found_;
    }
    due_ = now + kClusterPortCheckInterval;
    found_.clear();
    if (!has_other_machine(read_cluster_(), name_)) {
        return found_;
    }
    drivers::MachineCheckOptions options;
    options.ports = {{port_, port_, "tcp", "nodes and servers"}};
    options.ports.front().needs_certainty = true;
    options.bridge_name = "nomad";
    for (model::NodeProblem& problem : drivers::check_machine(options)) {
        if (problem.name == kClosedPortsProblem) {
            problem.name = kClusterPortProblem;
            problem.is_error = true;
            found_.push_back(std::move(problem));
        }
    }
    return found_;
}

}  // namespace nl::agent
