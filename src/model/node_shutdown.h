#pragma once

namespace nl::model {

/// The attribute that a node adds just before its machine shuts down. It is stored, so that the
/// next leader knows it too, and the node's next registration removes it.
inline constexpr const char* kShuttingDownAttribute = "unique.shutting_down";

}  // namespace nl::model
