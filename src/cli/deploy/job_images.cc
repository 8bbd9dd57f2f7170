#include "cli/deploy/job_images.h"

#include "base/strings.h"
#include "cli/deploy/image_builder.h"
#include "cli/deploy/image_packer.h"
#include "cli/job/job_import_compose.h"
#include "detect/application.h"
#include "detect/label.h"
#include "drivers/artifacts/extract.h"
#include "expr/capture_adapter.h"
#include "io/files.h"
#include "release/environments.h"
#include "release/job_outline.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <ranges>
#include <set>

namespace nl::cli {
namespace {

/// A reference to an image in a job.
struct ImageUse {
    Doc group;
    Doc task;
    /// Null for the image of a container.
    Doc artifact;
    std::string image;
};

std::vector<ImageUse> image_uses(Doc job) {
    std::vector<ImageUse> out;
    for (const Value& group : job["TaskGroups"].list()) {
        for (const Value& task : Doc(group)["Tasks"].list()) {
            out.push_back({group, task, {}, Doc(task)["Config"]["image"].text()});
            for (const Value& artifact : Doc(task)["Artifacts"].list()) {
                const std::string source = Doc(artifact)["GetterSource"].text();
                if (source.starts_with(api::kImageSource)) {
                    out.push_back({group, task, artifact, source.substr(api::kImageSource.size())});
                }
            }
        }
    }
    return out;
}

std::optional<ImageUse> use_of_image(Doc job, const std::string& image) {
    const auto uses = image_uses(job);
    const auto at = std::ranges::find(uses, image, &ImageUse::image);
    return at == uses.end() ? std::nullopt : std::optional(*at);
}

/// Returns the layers of the image that the registered job has in the place of `use`, as
/// pack_and_send() takes them.
Value::Map registered_layers(Api& api, Doc registered, const ImageUse& use) {
    Value::Map out;
    for (const ImageUse& old : image_uses(registered)) {
        if (old.artifact.is_null() || old.task["Name"].text() != use.task["Name"].text()) {
            continue;
        }
        const Value manifest =
            for_display(parse_json(for_display(read_image_manifest(api, old.image)).text));
        const Value config = for_display(read_image_config(api, old.image));
        for (const auto& [digest, layer] : std::views::zip(
                 Doc(config)["rootfs"]["diff_ids"].list(), Doc(manifest)["layers"].list()
             )) {
            out[Doc(digest).text()] = layer;
        }
    }
    return out;
}

/// Packs and uploads the directory. For a static site, only the served subdirectory is included.
Result<agent::ManifestResponse> upload_directory(
    const Context& context,
    const std::string& directory,
    const ImageUse& use,
    const std::string& name,
    const agent::ImageClient& client,
    const Value::Map& known_layers
) {
    const bool is_site = use.task["Driver"].text() == "static";
    const std::string root = strings::clean_path(use.task["Config"]["root"].text());
    const std::string place =
        strings::clean_path(use.artifact["RelativeDest"].text_or("local")) + "/";
    const std::string below = is_site && root.starts_with(place) ? root.substr(place.size()) : "";
    NL_TRY(IgnoreRules rules, read_ignore_rules({directory + "/.dockerignore"}));
    if (!below.empty() && rules.ignores(below)) {
        // Build output is usually in .dockerignore, but here it is the content to serve.
        rules = IgnoreRules();
    }
    NL_TRY(const ProjectListing listing, list_project_files(directory, below, rules, is_site));
    for (const std::string& note : listing.notes) {
        context.ui().warn(note);
    }
    NL_TRY(
        SentImage sent,
        pack_and_send(directory, listing.entries, !is_site, name, client, {}, known_layers)
    );
    print_progress(context, sent.words);
    return std::move(sent.manifest);
}

/// Repacks the files of a built site like a directory, which frees it from the builder's CPU
/// architecture and applies the checks for secrets to the build's output.
Result<agent::ManifestResponse> repack_site(
    const Context& context,
    const agent::ManifestResponse& built,
    const ImageUse& use,
    const std::string& name,
    const agent::ImageClient& client,
    const Value::Map& known_layers
) {
    NL_TRY(const ScratchDirectory scratch, ScratchDirectory::make());
    NL_TRY_VOID(extract_image(client, built, scratch.path(), "site"));
    if (!io::exists(scratch.path() + "/site/index.html")) {
        return failure(
            "the build produced no index.html: correct the output directory in the last line of "
            "the Dockerfile. If this is a server, deploy with -command"
        );
    }
    return upload_directory(context, scratch.path() + "/site", use, name, client, known_layers);
}

/// Returns the builder's flags for the arguments in .env files and in the job file.
Result<std::vector<std::string>> stored_build_flags(
    const detect::SourceTree& tree,
    const std::string& dockerfile,
    Doc job,
    const std::string& environment
) {
    NL_TRY(StringMap arguments, detect::public_build_variables(tree, environment));
    const std::string text = tree.text(dockerfile);
    std::erase_if(arguments, [&](const auto& entry) {
        return !text.contains("ARG " + entry.first + "\n");
    });
    for (const auto& [key, value] : job["Meta"].map()) {
        if (key.starts_with(detect::kBuildArgumentMetaPrefix)) {
            arguments[key.substr(detect::kBuildArgumentMetaPrefix.size())] = Doc(value).text();
        }
    }
    std::vector<std::string> out;
    for (const auto& [name, value] : arguments) {
        out.push_back(fmt::format("--build-arg={}={}", name, value));
    }
    return out;
}

/// Returns the build for an image variable, with absolute paths.
Result<compose::Build> build_for(
    const Context& context, const ImageSources& sources, const std::string& variable
) {
    const std::string& directory = sources.directory;
    const Doc job = sources.job;
    const detect::SourceTree tree = source_tree_of(directory);
    if (const std::string dockerfile = dockerfile_of(context, tree, job);
        variable == "image" && !dockerfile.empty() && !context.on("compose")) {
        if (!tree.has(dockerfile)) {
            return failure(
                "cannot build the image: {} does not exist in the directory", dockerfile
            );
        }
        NL_TRY(
            std::vector<std::string> flags,
            stored_build_flags(tree, dockerfile, job, sources.environment)
        );
        return compose::Build{
            .context = directory,
            .dockerfile =
                strings::clean_path((std::filesystem::path(directory) / dockerfile).string()),
            .flags = std::move(flags)
        };
    }
    std::vector<compose::Build> builds;
    if (sources.project != nullptr) {
        builds = sources.project->builds;
    } else if (!detect::compose_file_in(tree).empty()) {
        NL_TRY(
            compose::Import project, import_for_deploy(context, directory, {}, sources.environment)
        );
        builds = std::move(project.builds);
    }
    for (compose::Build& build : builds) {
        if (build.variable != variable && (variable != "image" || builds.size() > 1)) {
            continue;
        }
        if (!build.is_remote) {
            const std::filesystem::path base(directory);
            build.context = strings::clean_path((base / build.context).string());
            build.dockerfile = strings::clean_path((base / build.dockerfile).string());
        }
        return std::move(build);
    }
    return fail(
        ErrorCode::NotFound,
        "cannot build an image for the job variable {}: add a Dockerfile, or specify an image with "
        "-image",
        variable
    );
}

/// Checks that a node can run the image. If the token cannot read nodes, a mismatch shows up later
/// as a placement failure.
Result<void> check_architecture(
    Api& api, const ImageUse& use, const std::vector<std::string>& has
) {
    constexpr std::size_t kNodesCheckedMax = 50;
    const std::string driver = use.task["Driver"].text();
    NL_TRY(const Value nodes, has.empty() ? Value() : api.find_if_allowed({"nodes"}));
    std::set<std::string> others;
    std::size_t count = 0;
    for (const Value& stub : Doc(nodes).list()) {
        if (Doc(stub)["Status"].text() != "ready" ||
            !Doc(stub)["Drivers"][driver]["Healthy"].flag()) {
            continue;
        }
        NL_TRY(const Value node, api.find_if_allowed({"node", Doc(stub)["ID"].text()}));
        const std::string architecture = Doc(node)["Attributes"]["cpu.arch"].text();
        if (architecture.empty() || std::ranges::count(has, architecture) > 0 ||
            ++count > kNodesCheckedMax) {
            return {};
        }
        others.insert(architecture);
    }
    if (others.empty()) {
        return {};
    }
    return failure(
        "the {} is for {}, and all nodes with {} are {}: {}, or build on one of them",
        use.artifact.is_null() ? "image" : "program",
        fmt::join(has, " and "),
        driver,
        fmt::join(others, " or "),
        use.artifact.is_null() ? "docker build --platform linux/" + *others.begin()
                               : "compile it for " + *others.begin()
    );
}

}  // namespace

agent::ImageClient image_client(Api& api) {
    const auto ask = [&api](api::Request request) -> Result<api::Response> {
        Query query;
        for (api::NameValue& parameter : request.query) {
            query.emplace_back(std::move(parameter.name), std::move(parameter.value));
        }
        NL_TRY(
            HttpReply reply,
            request.method == "GET"
                ? api.read("GET", request.path, query, {})
                : api.exchange(
                      request.method, request.path, std::move(query), std::move(request.body)
                  )
        );
        return api::Response{reply.status, {}, std::move(reply.body)};
    };
    return {ask, "/v1", api.settings().namespace_.empty() ? "default" : api.settings().namespace_};
}

bool is_image_given(const Context& context) {
    return context.flags().given("image") || context.flags().given("local-image");
}

StringMap image_placeholders(const JobFile& file) {
    StringMap out;
    for (const std::string& name : release::outline_job_file(file.text).variables) {
        if (name == "image" || name.starts_with("image_")) {
            out[name] = api::ImageRef{"default", "not-built", api::digest_of(name)}.str();
        }
    }
    return out;
}

Result<compose::Import> import_for_deploy(
    const Context& context,
    const std::string& directory,
    compose::Request request,
    const std::string& environment
) {
    const ScopedWorkingDirectory working(directory);
    if (!request.deploy) {
        request.deploy.emplace();
    }
    compose::World world = compose_world(context.env());
    world.environment = environment;
    return compose::import_project(request, world);
}

std::string dockerfile_of(const Context& context, const detect::SourceTree& tree, Doc job) {
    return detect::first_nonempty(
        {context.text("dockerfile"),
         job["Meta"][detect::kDockerfileMeta].text(),
         detect::dockerfile_in(tree)}
    );
}

Result<std::vector<std::string>> build_flags_of(const Context& context) {
    std::vector<std::string> out;
    for (const std::string& argument : context.flags().list("build-arg")) {
        if (!expr::contains_match(argument, R"(\A\w+(=|\z))") ||
            (!argument.contains('=') && !context.env().variable(argument))) {
            return failure(
                "-build-arg must be NAME=VALUE, or the name of an environment variable that is set"
            );
        }
        out.push_back("--build-arg=" + argument);
    }
    for (const std::string& secret : context.flags().list("build-secret")) {
        if (!expr::contains_match(secret, R"(\Aid=[\w.-]+,(src|env)=[^,]+\z)")) {
            return failure("-build-secret must be id=NAME,src=FILE or id=NAME,env=VARIABLE");
        }
        const auto parts = strings::split(secret, ",src=", 2);
        std::error_code error;
        out.push_back(
            parts.size() == 1 ? "--secret=" + secret
                              : fmt::format(
                                    "--secret={},src={}",
                                    parts[0],
                                    std::filesystem::canonical(parts[1], error).string()
                                )
        );
        if (error) {
            return failure("-build-secret: cannot read {}: {}", parts[1], error.message());
        }
    }
    return out;
}

Result<agent::ManifestResponse> read_image_manifest(Api& api, const std::string& image) {
    return image_client(api).manifest(
        expr::first_capture(image, "([^/]+)@"), image.substr(image.find('@') + 1)
    );
}

Result<Value> read_image_config(Api& api, const std::string& image) {
    NL_TRY(const agent::ManifestResponse response, read_image_manifest(api, image));
    NL_TRY(const api::Manifest manifest, api::parse_manifest(response.text));
    if (manifest.layers.empty()) {
        return failure("{} is a list of images", image);
    }
    std::string text;
    NL_TRY_VOID(image_client(api).read_layer(
        manifest.layers[0].digest,
        0,
        manifest.layers[0].size,
        [&](BytesView chunk) {
            text += chunk;
            return Result<void>();
        }
    ));
    return parse_json(text);
}

Result<void> extract_image(
    const agent::ImageClient& client,
    const agent::ManifestResponse& image,
    const std::string& base,
    const std::string& name
) {
    constexpr std::uint64_t kImageFilesMax = 200'000;
    NL_TRY(const api::Manifest manifest, api::parse_manifest(image.text));
    const std::string archive = base + "/layer";
    for (std::size_t i = 1; i < manifest.layers.size(); ++i) {
        std::ofstream file(archive, std::ios::binary);
        NL_TRY_VOID(client.read_layer(
            manifest.layers[i].digest,
            0,
            manifest.layers[i].size,
            [&](BytesView chunk) {
                return file.write(chunk.data(), std::ssize(chunk)).flush()
                           ? Result<void>()
                           : failure("cannot write {}", archive);
            }
        ));
        NL_TRY_VOID(drivers::extract_archive(
            archive, "tar.gz", base, name, "", {.limits = {.max_files = kImageFilesMax}}
        ));
    }
    return {};
}

Result<detect::DockerfileInfo> inspect_image(Api& api, const std::string& image) {
    NL_TRY(const Value config, or_empty_if_rejected(read_image_config(api, image)));
    const Doc settings = Doc(config)["config"];
    detect::DockerfileInfo out;
    for (const auto& [name, unused] : settings["ExposedPorts"].map()) {
        // Of several ports, the lowest is usually the one for plain HTTP.
        const std::int64_t port =
            parse_integer(expr::first_capture(name, R"(^(\d+)/tcp)")).value_or(0);
        if (port >= 80 && port != 443 && (out.port == 0 || port < out.port)) {
            out.port = port;
        }
    }
    for (const Doc entry : settings["Env"].list()) {
        const std::string text = entry.text();
        out.environment[text.substr(0, text.find('='))] = text.substr(text.find('=') + 1);
    }
    out.working_directory = settings["WorkingDir"].text();
    for (const auto& [path, unused] : settings["Volumes"].map()) {
        out.volumes.push_back(strings::clean_path("/" + path));
    }
    return out;
}

bool reuses_images(const Context& context) {
    return context.on("no-build") || context.flags().given("from");
}

std::set<std::string> tasks_using_images(Doc job, const StringMap& images) {
    std::set<std::string> out;
    for (const ImageUse& use : image_uses(job)) {
        if (std::ranges::contains(images | std::views::values, use.image)) {
            out.insert(use.task["Name"].text());
        }
    }
    return out;
}

Result<std::string> build_arguments_of(
    const Context& context, const ImageSources& sources, const std::string& variable
) {
    // Files that are uploaded as they are have no build.
    NL_TRY(compose::Build build, or_empty_if_rejected(build_for(context, sources, variable)));
    for (const std::string& argument : context.flags().list("build-arg")) {
        const std::string value =
            argument.contains('=') ? "" : "=" + context.env().variable(argument).value_or("");
        build.flags.push_back(fmt::format("--build-arg={}{}", argument, value));
    }
    return release::describe_build_arguments(build.flags);
}

Result<StringMap> make_images(
    const Context& context,
    Api& api,
    const ImageSources& sources,
    const std::string& name,
    const StringMap& placeholders
) {
    const std::string& directory = sources.directory;
    const Doc job = sources.job;
    const agent::ImageClient client = agent::explaining_store_waits(
        image_client(api), [&context](const std::string& line) { context.error("{}", line); }
    );
    StringMap out;
    for (const auto& [variable, placeholder] : placeholders) {
        const auto use = use_of_image(job, placeholder);
        if (!use) {
            continue;
        }
        // Before a long build, check that the servers are reachable and accept images from this
        // token.
        NL_TRY_VOID_OR(client.begin_upload(), "cannot upload images to the servers");
        const std::string repository =
            detect::as_label(name + variable.substr(std::string_view("image").size()));
        agent::ManifestResponse manifest;
        NL_TRY(const std::vector<std::string> flags, build_flags_of(context));
        const bool is_built_site = use->task["Driver"].text() == "static" &&
                                   !job["Meta"][detect::kDockerfileMeta].text().empty();
        if (context.flags().given("local-image")) {
            NL_TRY(
                manifest, send_local_image(context, context.text("local-image"), repository, client)
            );
        } else if (use->artifact.is_null() || is_built_site) {
            NL_TRY(compose::Build build, build_for(context, sources, variable));
            build.flags.insert(build.flags.end(), flags.begin(), flags.end());
            const ScopedWorkingDirectory working(build.flags.empty() ? "." : directory);
            NL_TRY(manifest, build_and_send(context, build, repository, client));
            if (is_built_site) {
                NL_TRY(
                    manifest,
                    repack_site(
                        context,
                        manifest,
                        *use,
                        repository,
                        client,
                        registered_layers(api, sources.registered, *use)
                    )
                );
            }
        } else if (!flags.empty() || context.flags().given("dockerfile")) {
            return failure(
                "-dockerfile, -build-arg and -build-secret do not apply, because this job's files "
                "are uploaded without a build"
            );
        } else {
            NL_TRY(
                manifest,
                upload_directory(
                    context,
                    directory,
                    *use,
                    repository,
                    client,
                    registered_layers(api, sources.registered, *use)
                )
            );
        }
        NL_TRY_VOID(check_architecture(api, *use, manifest.architectures));
        out[variable] = api::ImageRef{client.namespace_, repository, manifest.digest}.str();
    }
    return out;
}

Result<StringMap> running_images(
    Doc running, Doc job, const StringMap& placeholders, std::string_view flag
) {
    const auto known = image_uses(running);
    StringMap out;
    for (const auto& [variable, placeholder] : placeholders) {
        const auto use = use_of_image(job, placeholder);
        if (!use) {
            continue;
        }
        std::set<std::string> of_task;
        std::set<std::string> of_job;
        for (const ImageUse& one : known) {
            if (!one.image.empty() && one.artifact.is_null() == use->artifact.is_null()) {
                of_job.insert(one.image);
                if (one.group["Name"].text() == use->group["Name"].text() &&
                    one.task["Name"].text() == use->task["Name"].text()) {
                    of_task.insert(one.image);
                }
            }
        }
        // The task may have been renamed.
        const auto& found = of_task.empty() ? of_job : of_task;
        if (found.size() != 1) {
            return failure(
                "{} reuses the running image, but task {} of {} has none yet; omit the flag",
                flag,
                use->task["Name"].text(),
                running["ID"].text_or(job["ID"].text())
            );
        }
        out[variable] = *found.begin();
    }
    return out;
}

}  // namespace nl::cli
