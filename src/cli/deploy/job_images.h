#pragma once
// The values of a job file's variables `image` and `image_SERVICE`. What the job does with one says
// how it is made: an artifact is the folder's files, a container's image is built.

#include "cli/context.h"
#include "cli/deploy/words.h"
#include "compose/import.h"

#include <string>
#include <vector>

namespace nl::cli {

/// Each of those that the file declares, with a value that marks where it is used.
StringMap image_placeholders(const JobFile& file);

/// The compose project in the folder, as `deploy` runs it.
Result<compose::Import> import_for_deploy(
    const Context& context, const std::string& folder, compose::Request request
);

/// Makes them and sends them to the servers, under `name`. `job` was read with the placeholders.
Result<StringMap> make_images(
    const Context& context,
    Api& api,
    const std::string& folder,
    const std::string& name,
    Doc job,
    const StringMap& placeholders
);
/// Those that the stored job `running` has in the same places.
Result<StringMap> images_that_run(Doc running, Doc job, const StringMap& placeholders);

}  // namespace nl::cli
