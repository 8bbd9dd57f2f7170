#pragma once
// `deploy -from` releases the images that another environment runs, without a build.

#include "cli/context.h"

#include <set>
#include <string>

namespace nl::cli {

/// Returns the version of the environment -from of `project` that runs now. Errors: it does not
/// run, or it is `own_job`.
Result<Value> find_promoted_version(
    const Context& context, Api& api, const std::string& project, const std::string& own_job
);

/// Gives each task with a built image the commit and build arguments of the task of that name in
/// `source`, and returns warnings. `build_arguments` has the record of those with which each image
/// would be built here.
std::vector<std::string> take_promoted_labels(
    Value& job, Doc source, const StringMap& build_arguments
);
/// Gives the `tasks` the images that they have in `source`.
void take_images(Value& job, Doc source, const std::set<std::string>& tasks);

/// Records the build arguments in the tasks that use the images. Without an entry for its image, a
/// task keeps its record from `registered`.
void label_with_build_arguments(Value& job, const StringMap& build_arguments, Doc registered);

}  // namespace nl::cli
