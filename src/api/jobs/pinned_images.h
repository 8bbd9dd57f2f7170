#pragma once
// Keeps a job from starting another image than the one that `deploy` released. A node that lacks a
// pinned image runs whatever its tag names now. The command line makes the same check before it
// sends a request, and also pulls the images that a digest names.

#include "api/context.h"
#include "api/outcome.h"
#include "model/job/job.h"

#include <functional>
#include <string>

namespace nl::api {

using AfterImageCheck = std::function<Outcome(const Context&)>;

/// Each of these calls `next` unless the nodes say that none of them has a needed image. A node
/// that does not answer may have it.
Outcome check_images_for_revert(
    const model::Job& target,
    const model::Job& current,
    const Context& context,
    AfterImageCheck next
);
/// `stopped` is the version that is registered.
Outcome check_images_for_start(
    const model::Job& job, const model::Job& stopped, const Context& context, AfterImageCheck next
);
Outcome check_images_for_more_instances(
    const model::Job& job, const std::string& group, const Context& context, AfterImageCheck next
);

}  // namespace nl::api
