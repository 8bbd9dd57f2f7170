#pragma once
// Measures the load and the memory of NVIDIA's GPUs.

#include "protocol/usage_calls.h"

#include <functional>
#include <string>

namespace nl::drivers {

/// Measures the card with this UUID. It blocks. A partition of a card reports no load.
using GpuReader = std::function<protocol::CardStatus(const std::string& id)>;

/// Loads NVML, which can take seconds. Until the reader is destroyed, NVIDIA's driver cannot be
/// unloaded and its cards cannot be reset. Without the library, every value is unmeasured.
GpuReader open_nvidia_reader();

}  // namespace nl::drivers
