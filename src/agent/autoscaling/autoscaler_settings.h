#pragma once
// The block `autoscaler` of the configuration: whether the servers carry out scaling policies, and
// the programs they ask for measurements. The inner blocks are those of Nomad Autoscaler's own
// configuration, so that they can be taken over.

#include "base/error.h"
#include "base/value.h"
#include "server/autoscaling/autoscaler_look.h"

#include <cstddef>
#include <string>
#include <vector>

namespace nl::agent {

/// An `apm` block whose driver is prometheus.
struct PrometheusSettings {
    std::string name;
    /// "http://host:port", maybe with a path.
    std::string address;
    /// Sent with every query. May hold secrets.
    StringMap headers;
    std::string user;
    std::string password;
    std::string password_file;
    /// "": the system's.
    std::string ca_file;
    bool verifies = true;
    Duration timeout = seconds(10);
};

inline constexpr std::size_t kScalingSourcesMax = 16;

struct AutoscalerSettings {
    /// Without zones: those are the agent's.
    server::AutoscalerOptions options;
    std::vector<PrometheusSettings> sources;
};

/// Errors: InvalidArgument, naming the block and the setting.
Result<AutoscalerSettings> autoscaler_settings(const ValueMap& block);

}  // namespace nl::agent
