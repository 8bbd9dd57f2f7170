#pragma once
// What the kernel knows of this process, under the names that Prometheus' own libraries give it and
// its users' dashboards ask for.

#include "api/cluster/metrics.h"

namespace nl::telemetry {

void add_process_metrics(api::Metrics& metrics);

}  // namespace nl::telemetry
