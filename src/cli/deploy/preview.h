#pragma once
// A job as the preview of a branch: one that ends by itself, and shares neither name, requests,
// ports, data nor secrets with the job that it is made of. Pure.

#include "base/error.h"
#include "base/time.h"
#include "base/value.h"

#include <string>

namespace nl::cli {

/// The key of `meta` by which a preview names its job.
inline constexpr const char* kPreviewOf = "preview_of";

/// "NAME-BRANCH".
std::string preview_id(std::string_view job, std::string_view branch);

/// `job` as the API takes it. Without a `domain` the preview is not published. Errors: a volume
/// that it cannot have one of its own for.
Result<Value> preview_job(
    Value job, const std::string& id, const std::string& domain, Duration ttl
);

}  // namespace nl::cli
