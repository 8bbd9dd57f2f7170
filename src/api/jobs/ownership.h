#pragma once
// What a token for one namespace cannot take from the cluster or from another namespace: the
// directory of the store, and host names. A management token passes every check.

#include "api/context.h"
#include "model/job/job.h"

#include <string>

namespace nl::api {

/// Checks that the caller may register the job. Errors: PermissionDenied, Unavailable.
Result<void> check_ownership(const model::Job& job, const Context& context);
/// Checks that the caller may back up or restore the host volume. Errors: as above.
Result<void> check_store_access(const std::string& volume, const Context& context);
/// Checks that only jobs of management tokens mount a host volume that is to become the store.
/// Errors: InvalidArgument.
Result<void> check_new_store(const std::string& volume, const Context& context);

}  // namespace nl::api
