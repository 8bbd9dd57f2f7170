#pragma once
// How `job submit` marks a `max_parallel` that its user gave, and that equals the default.

namespace nl::model {

/// The key in the meta of the scaling event that has kExplicitParallelMessage (submitted.h).
/// Releases up to 0.4.0 write and read only that message.
inline constexpr const char* kExplicitParallelMeta = "nomad_lite_explicit_parallel";

}  // namespace nl::model
