#pragma once
// Converts a service's requests for GPUs, and adds a note for each part that has no effect.

#include "compose/draft.h"
#include "compose/hcl_text.h"

#include <optional>
#include <string>

namespace nl::compose {

/// Adds the device block for `gpus`, or for the devices under `deploy`.
void add_gpu_request(Draft& draft, const Node& service, HclBody& resources);

/// Records a request by `runtime: nvidia`. `visible` is the value of NVIDIA_VISIBLE_DEVICES.
void read_gpu_environment(
    Draft& draft, const Node& service, const std::optional<std::string>& visible
);

}  // namespace nl::compose
