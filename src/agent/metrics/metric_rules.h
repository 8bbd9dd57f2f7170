#pragma once
// What the telemetry block says of all metrics alike: which leave this agent, and how its host is
// named in them.

#include "api/cluster/metrics.h"
#include "base/value.h"

#include <string>
#include <vector>

namespace nl::agent {

class MetricRules {
public:
    /// `node`: the agent's name, for use_node_name.
    MetricRules(const ValueMap& telemetry, std::string node);
    /// Leaves itself in `metrics.rules`, for what is added later.
    void apply(api::Metrics& metrics) const;

private:
    void clean(api::Metrics& metrics) const;
    bool passes(const std::string& name, const StringMap& labels) const;
    api::Labels shown_labels(const api::Labels& labels) const;

    /// Beginnings of names that a switch of the block turns off.
    std::vector<std::string> off_;
    bool shows_dispatched_{true};
    /// With '+' or '-' before them.
    std::vector<std::string> prefixes_;
    bool others_pass_{true};
    bool shows_host_{true};
    /// Instead of the machine's; empty to keep that.
    std::string host_;
};

}  // namespace nl::agent
