#pragma once
// Limits on the parts of a job whose cost grows faster than the job's size. They are far above what
// real jobs need, and keep one job from exhausting a server or a node.

#include "base/error.h"
#include "model/job/job.h"

#include <cstddef>

namespace nl::jobspec {

/// Each group gets its own copy of the job's placement rules, each task of the metadata and ports
/// above it, and every block of the names and defaults above it. This limits the total.
inline constexpr std::size_t kInheritedBytesMax = std::size_t{256} << 20U;
/// The leader searches each expression for its next launch.
inline constexpr std::size_t kJobCronsMax = 1000;
/// Distinct patterns. Compiling one can take milliseconds and a megabyte.
inline constexpr std::size_t kJobRegexpsMax = 1000;
/// In the worst case, matching takes the product of the lengths of the attribute and the pattern.
inline constexpr std::size_t kRegexpAttributeBytesMax = 1024;
/// A node visits all templates and checks of an allocation whenever one of them changes.
inline constexpr std::size_t kGroupTemplatesMax = 10'000;
inline constexpr std::size_t kGroupChecksMax = 10'000;
/// The leader signs each identity.
inline constexpr std::size_t kGroupIdentitiesMax = 1000;

/// Call this before `canonicalize` or `to_job`, which make the copies. Errors: InvalidArgument,
/// for the first limit that the job exceeds.
Result<void> check_size_limits(const model::JobSpec& job);

}  // namespace nl::jobspec
