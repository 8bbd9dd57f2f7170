#include "cli/deploy/image_builder.h"

#include "agent/images/layer_files.h"
#include "agent/images/registry_frontend.h"
#include "base/strings.h"
#include "cli/deploy/deploy_output.h"
#include "cli/deploy/project_files.h"
#include "detect/startup_advice.h"
#include "drivers/processes/run_program.h"
#include "expr/capture_adapter.h"
#include "io/entropy.h"
#include "io/files.h"
#include "io/program_lookup.h"
#include "io/spawn.h"
#include "io/unique_fd.h"

#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <mutex>

namespace nl::cli {
namespace {

constexpr Duration kBuilderProbeTimeout = seconds(30);
constexpr const char* kKeptImagePrefix = "localhost/nomad-lite/";
constexpr std::size_t kBuildLinesShown = 40;
constexpr std::int64_t kBuildLogBytesRead = 64 << 10;

struct ImageBuilder {
    std::string name;
    /// The build command, including any environment variables that it needs.
    std::vector<std::string> build;
    std::vector<std::string> push;
};

/// Runs a command and returns why it failed, or an empty string on success.
std::string builder_problem(const std::vector<std::string>& args) {
    const auto ran = drivers::run_program(args, kBuilderProbeTimeout);
    return !ran                  ? ran.error().message
           : ran->exit_code == 0 ? ""
                                 : "(" + last_lines(ran->output, 1) + ")";
}

/// Returns true if Docker's legacy builder cannot run the build.
bool requires_buildkit(const compose::Build& build) {
    return std::ranges::any_of(
               build.flags,
               [](const std::string& flag) {
                   return flag.starts_with("--secret") || flag.starts_with("--ssh");
               }
           ) ||
           expr::contains_match(
               build.inline_dockerfile + io::read_user_text(build.dockerfile).value_or(""),
               R"((?i)^\s*(RUN[\s\\]+(--|<<)|(COPY|ADD)\s.*(--chmod|--link|<<)|FROM.*BUILDPLATFORM))"
           );
}

Result<ImageBuilder> find_builder(const Context& context, bool needs_buildkit) {
    // Only PATH is searched, so that users can choose a builder with it.
    const std::string path =
        context.env().variable("PATH").value_or(std::string(io::kSystemProgramPath));
    std::vector<std::string> problems;
    for (const std::string name : {"docker", "podman", "buildah"}) {
        const std::string program = io::find_program(name, path);
        const std::string problem =
            program.empty() ? "is not installed"
                            : builder_problem({program, name == "docker" ? "version" : "info"});
        if (!problem.empty()) {
            problems.push_back(name + " " + problem);
        } else if (name != "docker") {
            return ImageBuilder{
                name, {program, "build", "--layers"}, {program, "push", "--tls-verify=false"}
            };
        } else if (context.env().variable("DOCKER_BUILDKIT") != "0" &&
                   builder_problem({program, "buildx", "version"}).empty() &&
                   // Before version 23, `build` does not use the plugin even if it is installed.
                   builder_problem({program, "build", "--load", "--help"}).empty()) {
            // Build attestations would give the same image a different digest each time.
            return ImageBuilder{
                name,
                {"/usr/bin/env", "BUILDX_NO_DEFAULT_ATTESTATIONS=1", program, "build", "--load"},
                {program, "push"}
            };
        } else if (needs_buildkit) {
            // Clients before version 23 include BuildKit.
            if (builder_problem({"/usr/bin/env",
                                 "DOCKER_BUILDKIT=1",
                                 program,
                                 "build",
                                 "--secret=id=a",
                                 "--help"})
                    .empty()) {
                return ImageBuilder{
                    name, {"/usr/bin/env", "DOCKER_BUILDKIT=1", program, "build"}, {program, "push"}
                };
            }
            problems.emplace_back("docker lacks the buildx plugin, which this build requires");
        } else {
            return ImageBuilder{
                name,
                {"/usr/bin/env", "DOCKER_BUILDKIT=0", program, "build", "--force-rm"},
                {program, "push"}
            };
        }
    }
    return failure(
        "building a Dockerfile requires docker, podman or buildah on this machine, but none is "
        "usable: {}",
        fmt::join(problems, "; ")
    );
}

/// Runs a command with its output in `log`, and returns its exit code. The child stays in this
/// process group so that Ctrl-C also stops it.
Result<int> run_with_log(
    std::vector<std::string> args, const std::vector<std::string>& more, const std::string& log
) {
    args.insert(args.end(), more.begin(), more.end());
    const io::UniqueFd file(::open(log.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600));
    if (!file) {
        return failure("cannot write {}: {}", log, std::strerror(errno));
    }
    const auto child = io::spawn_process(
        args.front(),
        args,
        {.input = io::SpawnOptions::kDevNull, .output = file.get(), .errors = file.get()}
    );
    if (!child) {
        return failure("cannot start {}: {}", args.front(), std::strerror(child.error()));
    }
    return io::wait_for_child(*child);
}

std::string end_of_log(const std::string& log, std::size_t lines) {
    const std::int64_t from =
        std::max<std::int64_t>(agent::size_of_file(log).value_or(0) - kBuildLogBytesRead, 0);
    return last_lines(agent::read_file_part(log, from, kBuildLogBytesRead).value_or(""), lines);
}

/// A local registry for a single push. It acts with the user's token, so it serves only a secret
/// name prefix that other local users cannot guess.
class PushRelay {
public:
    PushRelay(const agent::ImageClient& client, const std::string& folder)
        : client_(client), front_(folder + "/uploads") {}

    /// Starts the relay and returns the prefix for the names of pushed images.
    Result<std::string> open() {
        const std::string secret = hex_encode(io::random_bytes(16));
        io::http::ServerOptions options;
        options.addresses = {"127.0.0.1:0"};
        options.limits.body_sink_for =
            std::bind_front(&agent::RegistryFrontend::body_sink, &front_);
        const auto serve = [this,
                            secret](api::Request request, std::shared_ptr<io::http::Responder> to) {
            if (request.path == "/v2/" || request.path.starts_with("/v2/" + secret + "/")) {
                front_.serve(
                    std::move(request),
                    std::move(to),
                    {std::bind_front(&PushRelay::forward_request, this)}
                );
            } else {
                to->respond({404, {}, {}});
            }
        };
        NL_TRY(server_, io::http::HttpServer::start(std::move(options), serve));
        return fmt::format("{}/{}/", server_->addresses().front(), secret);
    }
    /// Stops the relay. The members below may be read only afterwards.
    void close() {
        server_.reset();
        front_.stop();
    }

    /// Uploaded bytes, by digest.
    Map<std::int64_t> sent;
    /// The servers' most recent error message.
    std::string last_error;
    /// Digest of the last manifest pushed, which describes the complete image.
    std::string digest;
    std::vector<std::string> layers;

private:
    Result<api::Response> forward_request(api::Request request) {
        const std::scoped_lock lock(mutex_);
        for (api::NameValue& parameter : request.query) {
            parameter.value = parameter.name == "namespace" ? client_.namespace_ : parameter.value;
        }
        const bool writes = request.method == "PUT";
        const bool is_manifest = request.path.contains("/manifest/");
        // Docker's containerd image store skips a manifest that the registry already has, and the
        // relay would not learn the image's digest.
        if (is_manifest && !writes) {
            return api::Response{404, {}, "manifest not found"};
        }
        const std::string manifest = is_manifest ? request.body : "";
        const std::string last = request.path.substr(request.path.rfind('/') + 1);
        const std::int64_t size = std::ssize(request.body);
        auto response = client_.ask(std::move(request));
        if (!response || (writes && response->status != 200)) {
            last_error = response ? response->body : response.error().message;
        } else if (const auto parsed = api::parse_manifest(manifest)) {
            digest = api::digest_of(manifest);
            for (std::size_t i = 1; i < parsed->layers.size(); ++i) {
                layers.push_back(parsed->layers[i].digest);
            }
        } else if (writes) {
            sent[last] += size;
        }
        return response;
    }

    const agent::ImageClient& client_;
    std::mutex mutex_;
    agent::RegistryFrontend front_;
    std::unique_ptr<io::http::HttpServer> server_;
};

/// Copies the build context, because no builder can exclude files beyond those in .dockerignore.
Result<std::string> build_context(
    const Context& context, const compose::Build& build, const std::string& scratch
) {
    if (build.is_remote) {
        return build.context;
    }
    NL_TRY(
        const IgnoreRules rules,
        read_ignore_rules(
            {build.dockerfile + ".dockerignore",
             build.context + "/.containerignore",
             build.context + "/.dockerignore"}
        )
    );
    NL_TRY(ProjectListing listing, list_project_files(build.context, "", rules));
    for (const std::string& note : listing.notes) {
        context.ui().warn(note);
    }
    // `COPY . .` must not put the file of a build secret into the image.
    for (const std::string& flag : build.flags) {
        std::erase_if(listing.entries, [&](const ProjectEntry& entry) {
            return flag.ends_with(",src=" + build.context + "/" + entry.path);
        });
    }
    const std::string copy = scratch + "/context";
    NL_TRY_VOID(io::make_directories(copy, 0755));
    NL_TRY_VOID(copy_entries(build.context, listing.entries, copy));
    return copy;
}

/// Returns the arguments that follow "build", except for tags.
Result<std::vector<std::string>> build_arguments(
    const Context& context, const compose::Build& build, const std::string& scratch
) {
    NL_TRY(const std::string directory, build_context(context, build, scratch));
    std::string dockerfile = build.dockerfile;
    if (!build.inline_dockerfile.empty()) {
        dockerfile = scratch + "/Dockerfile";
        NL_TRY_VOID(io::write_file_atomic(dockerfile, build.inline_dockerfile));
    } else if (const std::string inside =
                   directory + dockerfile.substr(std::min(build.context.size(), dockerfile.size()));
               dockerfile.starts_with(build.context + "/") && io::exists(inside)) {
        // A Dockerfile outside the context is added under a new name each time, which would affect
        // `COPY . .`.
        dockerfile = inside;
    }
    std::vector<std::string> args = build.flags;
    args.insert(args.end(), {"-f", dockerfile, directory});
    return args;
}

std::string upload_summary(const PushRelay& relay) {
    std::int64_t bytes = 0;
    for (const auto& [digest, size] : relay.sent) {
        bytes += size;
    }
    const auto count = std::ranges::count_if(relay.layers, [&](const std::string& digest) {
        return relay.sent.contains(digest);
    });
    return fmt::format(
        "Sent {} of {} layers, {}.", count, relay.layers.size(), format_rounded_size(bytes)
    );
}

void run_quietly(const ImageBuilder& builder, const std::vector<std::string>& args) {
    static_cast<void>(run_with_log({builder.push.front()}, args, "/dev/null"));
}

/// Docker's legacy builder leaves an untagged image for each stage but the last. Tagging it keeps
/// the cache, and lets the next build remove it.
void tag_earlier_stages(
    const ImageBuilder& builder,
    const std::string& log,
    const std::string& kept,
    const std::string& spare
) {
    const std::string output = io::read_file(log).value_or("");
    int number = 0;
    for (const std::string& image :
         expr::all_captures(output, R"(^ ---> ([0-9a-f]{12})\nStep \d+/\d+ : (?i:FROM) )")) {
        const std::string tag = fmt::format("{}:stage-{}", kept, ++number);
        run_quietly(builder, {"tag", tag, spare});
        run_quietly(builder, {"tag", image, tag});
        run_quietly(builder, {"rmi", spare});
    }
}

Result<void> push_to_relay(
    const Context& context,
    const ImageBuilder& builder,
    PushRelay& relay,
    const std::string& tag,
    const std::string& log
) {
    NL_TRY(const int pushed, run_with_log(builder.push, {tag}, log));
    run_quietly(builder, {"rmi", tag});
    relay.close();
    if (pushed != 0 || relay.digest.empty()) {
        print_progress(context, "");
        if (!relay.last_error.empty()) {
            return failure("{}", relay.last_error);
        }
        if (end_of_log(log, 1).contains("507 Insufficient Storage")) {
            return failure(
                "{} has no space for the image's layers: set TMPDIR to a directory with more",
                std::filesystem::path(log).parent_path().parent_path().string()
            );
        }
        if (end_of_log(log, 1).contains("HTTP response to HTTPS client")) {
            return failure(
                "{} refuses plain HTTP to this command's temporary registry: add \"127.0.0.0/8\" "
                "to insecure-registries in /etc/docker/daemon.json, and reload Docker",
                builder.name
            );
        }
        return failure(
            "{} could not push the image to this command's temporary registry, which it must reach "
            "at 127.0.0.1: {}",
            builder.name,
            end_of_log(log, 1)
        );
    }
    print_progress(context, " " + upload_summary(relay));
    return {};
}

}  // namespace

Result<agent::ManifestResponse> build_and_send(
    const Context& context,
    const compose::Build& build,
    const std::string& name,
    const agent::ImageClient& client
) {
    NL_TRY(const ScratchDirectory scratch, ScratchDirectory::make());
    NL_TRY(std::vector<std::string> arguments, build_arguments(context, build, scratch.path()));
    NL_TRY(const ImageBuilder builder, find_builder(context, requires_buildkit(build)));
    PushRelay relay(client, scratch.path());
    NL_TRY(const std::string registry, relay.open());
    const std::string tag = registry + name;
    // The second tag is retained to preserve the builder's cache for the next build.
    const std::string kept = kKeptImagePrefix + name;
    arguments.insert(arguments.begin(), {"-t", tag, "-t", kept});
    // Removing this tag later deletes the previous image, unless it has other tags.
    run_quietly(builder, {"tag", kept, tag + ":before"});

    const std::string log = scratch.path() + "/log";
    const WallTime started = context.env().now();
    context.env().err(fmt::format(
        "Building {} ...", build.service.empty() ? "with " + builder.name : build.service
    ));
    NL_TRY(const int built, run_with_log(builder.build, arguments, log));
    run_quietly(builder, {"rmi", tag + ":before"});
    tag_earlier_stages(builder, log, kept, tag + ":before");
    if (built != 0) {
        const std::string output = end_of_log(log, kBuildLinesShown);
        print_progress(context, "\n" + output);
        if (const std::string advice = detect::build_advice(output); !advice.empty()) {
            print_progress(context, advice);
        }
        return failure("the build failed (exit code {})", built);
    }
    context.env().err(fmt::format(" {:.0f} s.", (context.env().now() - started).seconds()));
    NL_TRY_VOID(push_to_relay(context, builder, relay, tag, log));
    return client.manifest(name, relay.digest);
}

Result<agent::ManifestResponse> send_local_image(
    const Context& context,
    const std::string& image,
    const std::string& name,
    const agent::ImageClient& client
) {
    NL_TRY(const ScratchDirectory scratch, ScratchDirectory::make());
    NL_TRY(const ImageBuilder builder, find_builder(context, false));
    PushRelay relay(client, scratch.path());
    NL_TRY(const std::string registry, relay.open());
    const std::string tag = registry + name;
    const std::string log = scratch.path() + "/log";
    NL_TRY(const int tagged, run_with_log({builder.push.front()}, {"tag", "--", image, tag}, log));
    if (tagged != 0) {
        return failure(
            "-local-image: {} has no image {}: {}", builder.name, image, end_of_log(log, 1)
        );
    }
    // Removing the last tag of an image would delete it.
    run_quietly(builder, {"tag", tag, kKeptImagePrefix + name});
    context.env().err(fmt::format("Uploading {} ...", image));
    NL_TRY_VOID(push_to_relay(context, builder, relay, tag, log));
    return client.manifest(name, relay.digest);
}

}  // namespace nl::cli
