#pragma once
// A preview writes no job file that would keep its flags, so the cluster keeps them. Without them,
// its next deployment would lose its volumes, or read production's env files.

#include "cli/context.h"
#include "detect/application.h"

#include <string>

namespace nl::cli {

/// Returns false for a command that stops a preview, which needs no values of its own.
bool starts_preview(const Context& context);

/// The `meta` key of a preview that has its flags.
inline constexpr const char* kPreviewFlags = "preview_flags";

/// Copies the flags of the preview `id` to a variable, which exists before the job and outlives it.
/// For a token that may not write it, only the job has them.
void store_preview_flags(Api& api, const std::string& id, const std::string& flags);

/// Returns the flags of the preview of `job`; empty if there are none, or without -preview.
Result<std::string> stored_preview_flags(
    const Context& context, Api& api, const std::string& directory, const std::string& job
);

/// Adds the flags that the preview of `job` has kept to `options`, which already has those of this
/// command. Returns the new value of kPreviewFlags; empty if there is none, or without -preview.
Result<std::string> recall_preview_flags(
    const Context& context,
    Api& api,
    const std::string& directory,
    const std::string& job,
    detect::DeployOptions& options
);

}  // namespace nl::cli
