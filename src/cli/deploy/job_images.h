#pragma once
// Produces the values of a job file's `image` and `image_SERVICE` variables. An image used as an
// artifact is packed from the directory's files; a container image is built.

#include "agent/images/image_client.h"
#include "cli/context.h"
#include "cli/deploy/deploy_output.h"
#include "compose/import.h"
#include "detect/dockerfile.h"
#include "detect/source_tree.h"

#include <set>
#include <string>
#include <vector>

namespace nl::cli {

/// Returns a client for the images of the namespace that `api` uses. It refers to `api`.
agent::ImageClient image_client(Api& api);

/// Returns true if -image or -local-image replaces the build.
bool is_image_given(const Context& context);

/// Maps each image variable that the file declares to a placeholder that marks where it is used.
StringMap image_placeholders(const JobFile& file);

/// Imports the directory's compose project with the settings that `deploy` uses.
Result<compose::Import> import_for_deploy(
    const Context& context,
    const std::string& directory,
    compose::Request request,
    const std::string& environment = ""
);

/// Returns the Dockerfile that -dockerfile, the job or the directory selects; empty if there is
/// none.
std::string dockerfile_of(const Context& context, const detect::SourceTree& tree, Doc job);
/// Validates -build-arg and -build-secret, and converts them to the builder's flags.
Result<std::vector<std::string>> build_flags_of(const Context& context);
/// These read an image on the servers, given by its full name.
Result<agent::ManifestResponse> read_image_manifest(Api& api, const std::string& image);
Result<Value> read_image_config(Api& api, const std::string& image);
/// Unpacks an image's files into the new directory `name` of the scratch directory `base`.
Result<void> extract_image(
    const agent::ImageClient& client,
    const agent::ManifestResponse& image,
    const std::string& base,
    const std::string& name
);
/// Returns the port and the volumes of an uploaded image; neither if it has no such settings.
Result<detect::DockerfileInfo> inspect_image(Api& api, const std::string& image);

/// Returns true if -no-build or -from reuses images that run already.
bool reuses_images(const Context& context);

struct ImageSources {
    std::string directory{};
    /// Must have been parsed with the placeholders of its images.
    Doc job{};
    /// Null unless the compose project is converted.
    const compose::Import* project{};
    std::string environment{};
    /// Null for a new job.
    Doc registered{};
};

/// Builds the images, uploads them as `name` and returns the variables' values.
Result<StringMap> make_images(
    const Context& context,
    Api& api,
    const ImageSources& sources,
    const std::string& name,
    const StringMap& placeholders
);
/// Returns the tasks of `job` that use any of the variables' images.
std::set<std::string> tasks_using_images(Doc job, const StringMap& images);
/// Returns the record of the arguments (release/environments.h) with which make_images() would
/// build the image of `variable`.
Result<std::string> build_arguments_of(
    const Context& context, const ImageSources& sources, const std::string& variable
);
/// Returns the images that the registered job `running` uses where `job` has placeholders. An
/// error names `flag`.
Result<StringMap> running_images(
    Doc running, Doc job, const StringMap& placeholders, std::string_view flag
);

}  // namespace nl::cli
