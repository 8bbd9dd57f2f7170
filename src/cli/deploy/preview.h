#pragma once
// Converts a job to a branch preview: a job that expires, and shares no name, traffic, ports, data
// or secrets with the original. Performs no I/O.

#include "base/error.h"
#include "base/time.h"
#include "base/value.h"

#include <string>

namespace nl::cli {

/// The `meta` key that records which job a preview was derived from.
inline constexpr const char* kPreviewOf = "preview_of";
/// The key with the ID of its project, if its job file has one.
inline constexpr const char* kPreviewProject = "preview_project";

/// Returns the preview's job ID, "NAME-BRANCH".
std::string preview_id(std::string_view job, std::string_view branch);

/// Returns the preview of `job`, in API format. If `domain` is empty, the preview is not published.
/// Fails if a writable volume cannot be replaced with a separate one.
Result<Value> preview_job(
    Value job, const std::string& id, const std::string& domain, Duration ttl
);

}  // namespace nl::cli
