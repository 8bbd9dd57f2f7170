#pragma once
// How a node reports that a task runs another image than its version was deployed with.

namespace nl::model {

/// Ends the driver's message, unless the node has merely built its own copy of the same release.
inline constexpr const char* kUnreleasedImagePhrase = ", which was not released";

}  // namespace nl::model
